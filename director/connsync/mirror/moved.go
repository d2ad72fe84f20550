package mirror

import (
	"context"
	"errors"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/connsync/records"
)

const endingTime = 1500 * time.Millisecond // until the kernel has forgotten an entry that it should forget in a second

// pair parses an entry and a record with the same key, if they are a template or a UDP flow. It needs t.mu.
func (t *Table) pair(hash uint64, record []byte) (kept, other records.Conn, ok bool) {
	if !records.MayMove(record) {
		return kept, other, false
	}
	e, known := t.entries.get(hash)
	if known {
		kept, _ = t.parse(hash, e)
		other, _ = records.Parse(record)
	}
	return kept, other, known
}

// noteMove remembers the kernel's template or UDP flow if a record names another real server, because the kernel
// ignores such a record. noteMove needs t.mu.
func (t *Table) noteMove(hash uint64, own, sent records.Conn) {
	moved := own.Real != sent.Real
	if own.Template {
		moved = own.Real.Addr() != sent.Real.Addr() // that of a firewall mark may lack the port
	}
	if moved && !t.isMoving(hash) {
		t.moved[hash] = own
	}
}

// isMoving reports whether the kernel's entry waits to be replaced. It needs t.mu.
func (t *Table) isMoving(hash uint64) bool {
	_, noted := t.moved[hash]
	return noted || t.withheld[hash]
}

// replaceMoved ends the entries that have another real server by now, and writes them again.
func (t *Table) replaceMoved(ctx context.Context, scope Scope) error {
	var hashes []uint64
	err := t.writeLocked(func() (endings []byte) {
		for hash, own := range t.moved {
			if !scope.foreign(own) {
				endings, hashes = append(endings, own.Ending()...), append(hashes, hash)
				t.withheld[hash] = true
				delete(t.moved, hash)
			}
		}
		return endings
	})
	if len(hashes) == 0 {
		return err
	}
	worker.Sleep(ctx, endingTime)
	return errors.Join(err, t.writeLocked(func() (list []byte) {
		for _, hash := range hashes {
			delete(t.withheld, hash)
			if e, ok := t.entries.get(hash); ok {
				list = t.appendRecord(list, hash, e)
			}
		}
		return list
	}))
}
