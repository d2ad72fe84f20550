package mirror

const blockSize = 1024

// store is a hash table with chaining, in less than half the memory of a map. Its links are slot numbers, which the garbage
// collector needn't follow. The slots from 1 to len are in use, and 0 ends a chain.
type store struct {
	buckets []uint32
	blocks  []*[blockSize]slot
	len     int
}

type slot struct {
	hash  uint64
	next  uint32
	entry entry
}

func newStore() *store { return &store{buckets: []uint32{0}, blocks: []*[blockSize]slot{{}}} }

func (s *store) slot(n uint32) *slot { return &s.blocks[n/blockSize][n%blockSize] }

// find returns the link to the slot with a hash, or else the end of its chain.
func (s *store) find(hash uint64) *uint32 {
	link := &s.buckets[hash%uint64(len(s.buckets))]
	for *link != 0 && s.slot(*link).hash != hash {
		link = &s.slot(*link).next
	}
	return link
}

func (s *store) get(hash uint64) (entry, bool) {
	n := *s.find(hash)
	return s.slot(n).entry, n != 0
}

func (s *store) put(hash uint64, e entry) {
	link := s.find(hash)
	if *link != 0 {
		s.slot(*link).entry = e
		return
	}
	if s.len++; s.len == len(s.blocks)*blockSize {
		s.blocks = append(s.blocks, new([blockSize]slot))
	}
	*link = uint32(s.len)
	*s.slot(*link) = slot{hash: hash, entry: e}
	if s.len > len(s.buckets) {
		s.resize()
	}
}

// remove fills the gap with the last slot.
func (s *store) remove(hash uint64) {
	link, last := s.find(hash), s.slot(uint32(s.len))
	if gap := *link; gap != 0 {
		*link = s.slot(gap).next
		if s.len--; last.hash != hash {
			*s.find(last.hash) = gap
			*s.slot(gap) = *last
		}
	}
}

// resize fits the memory to the number of entries. It moves none of them.
func (s *store) resize() {
	s.blocks = append([]*[blockSize]slot{}, s.blocks[:s.len/blockSize+1]...)
	s.buckets = make([]uint32, 2*s.len+1)
	for n := uint32(s.len); n > 0; n-- {
		first := &s.buckets[s.slot(n).hash%uint64(len(s.buckets))]
		s.slot(n).next, *first = *first, n
	}
}

// all walks backward, so it misses no entry that remove moves meanwhile. It may repeat one if remove gets an entry that is still to come.
func (s *store) all(yield func(uint64, entry) bool) {
	for n := uint32(s.len); n > 0 && yield(s.slot(n).hash, s.slot(n).entry); {
		n = min(n-1, uint32(s.len))
	}
}
