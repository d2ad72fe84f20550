package mirror

import (
	"context"
	"errors"
	"iter"
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/director/connsync/compare"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/kernel/counters"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

var errLongList = errors.New("the kernel's list of connections is too long")

// machine is what the mirror reads beside the IPVS table.
type machine interface {
	list(ctx context.Context) iter.Seq2[[]conns.Entry, error]
	countEntries(ctx context.Context) (int, error) // leaves out those without a real server
	isCrowded() bool                               // the entries take much of the memory, as in a flood
	availableMemory() uint64                       // in bytes
	addresses() (map[netip.Addr]bool, error)
}

type linux struct{ kernel table.Kernel }

func (linux) list(ctx context.Context) iter.Seq2[[]conns.Entry, error] { return conns.Pages(ctx) }

func (linux) isCrowded() bool { return conns.ReadPressure(host.ProcSys) != conns.Normal }

func (linux) addresses() (map[netip.Addr]bool, error) { return host.Addresses() }

func (linux) availableMemory() uint64 {
	memory, _ := conns.ReadMemory("/proc") // the guard against floods reports the error; none counts as available
	return memory.Available
}

func (l linux) countEntries(ctx context.Context) (int, error) {
	size, err := counters.ReadSize(ctx, l.kernel)
	return int(size.Entries), err
}

// everything is the scope of all groups.
func (t *Table) everything() Scope { return Scope{VIPs: t.Scope(nil).Others} }

// readShortList is like readList, but fails with errLongList for a large table.
func (t *Table) readShortList(ctx context.Context, scope Scope, f func(records []byte) error) error {
	entries, err := t.machine.countEntries(ctx)
	if err != nil {
		return err
	}
	t.mu.Lock()
	wasLong := time.Now().Before(t.longUntil)
	t.mu.Unlock()
	if entries >= compare.LargeTable || wasLong || t.machine.isCrowded() {
		return errLongList
	}
	err = t.readList(ctx, scope, 2*compare.LargeTable, f)
	if errors.Is(err, errLongList) { // it has grown meanwhile, or the counts leave out much of it
		t.mu.Lock()
		t.longUntil = time.Now().Add(restTime)
		t.mu.Unlock()
	}
	return err
}

// readList passes the kernel's entries for a scope to f, in parts. It needs memory for each entry that it has read, and
// under load the list may never end. So it fails with errLongList after limit entries, and in a flood.
func (t *Table) readList(ctx context.Context, scope Scope, limit int, f func(records []byte) error) error {
	return records.WithFilter(ctx, t.Kernel, scope.VIPs, scope.Others, func(pick *records.Filter) error {
		read := 0
		for page, err := range t.machine.list(ctx) {
			if err != nil {
				return err
			}
			if read += len(page); read > limit || t.machine.isCrowded() {
				return errLongList
			}
			var part []byte
			for _, e := range page {
				part = pick.Append(part, e)
			}
			if err := f(part); err != nil {
				return err
			}
		}
		return nil
	})
}
