package mirror

import "github.com/ipvsd/ipvsd/director/connsync/records"

// Generation tells later records from earlier ones. Each entry has the generation in which its last record came.
type Generation uint32

// NextGeneration begins the generation of the records from now on.
func (t *Table) NextGeneration() Generation {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.nextGeneration()
}

func (t *Table) nextGeneration() Generation {
	t.generation++
	return t.generation
}

// entry has no pointers, so a million of them cost the garbage collector nothing.
type entry struct {
	head       [36]byte // all of a record for IPv4
	generation Generation
	stamp      stamp
}

func (e *entry) isCopy() bool { return e.stamp.origin() == copied }

func (e *entry) age(now uint32) uint32 { return now - e.stamp.second() }

func (e *entry) left(now uint32) int { return int(records.Left(e.head[:])) - int(e.age(now)) }

// origin says where the last record of an entry came from.
type origin uint32

const (
	local  origin = iota // this kernel
	copied               // another director
	origins
)

// stamp has the second in which a record came, and its origin. Two fields would take 8 more bytes for each entry.
type stamp uint32

func stampOf(second uint32, o origin) stamp { return stamp(second*uint32(origins) + uint32(o)) }

func (s stamp) second() uint32 { return uint32(s) / uint32(origins) }

func (s stamp) origin() origin { return origin(s) % origins }
