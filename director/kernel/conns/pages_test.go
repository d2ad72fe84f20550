package conns

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/ipvsd/ipvsd/test/seed"
)

// changingList is the kernel's table. Entries with odd numbers come and go.
type changingList struct {
	entries []int // sorted
	change  func()
	reads   int
}

func (l *changingList) line(i int) string {
	if e := l.entries[i]; e%3 == 0 {
		return fmt.Sprintf("TCP fd00:0000:0000:0000:0000:0000:0000:%04x D431 fd00::105 0050 fd00::101 0050 ESTABLISHED     897\n", e)
	}
	return fmt.Sprintf("TCP %08X D431 C0A80069 0050 C0A80065 0050 ESTABLISHED     897\n", l.entries[i])
}

func (l *changingList) open() (io.ReadSeekCloser, error) { return &listFile{changingList: l}, nil }

// listFile continues at the number of an entry, as the kernel does.
type listFile struct {
	*changingList
	next int
	rest []byte // of the last page
}

func (f *listFile) Close() error { return nil }

func (f *listFile) Seek(offset int64, _ int) (int64, error) {
	f.next, f.rest = 0, nil
	for left := int(offset); left > 0 && f.next < len(f.entries); f.next++ {
		line := f.line(f.next)
		f.rest = []byte(line[min(left, len(line)):])
		left -= len(line)
	}
	return offset, nil
}

func (f *listFile) Read(b []byte) (int, error) {
	f.change()
	f.reads++
	for ; f.next < len(f.entries) && len(f.rest) < len(b); f.next++ {
		f.rest = append(f.rest, f.line(f.next)...)
	}
	n := copy(b, f.rest)
	if f.rest = f.rest[n:]; n == 0 {
		return 0, io.EOF
	}
	return n, nil
}

func TestPages(t *testing.T) {
	for seed := range seed.Series(40) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			lasting, churn := r.IntN(1500), int(seed%4)*10
			l := &changingList{}
			for i := range lasting {
				l.entries = append(l.entries, 2*i)
			}
			l.change = func() {
				if r.IntN(8) == 0 { // timers expire together
					l.entries = slices.DeleteFunc(l.entries, func(e int) bool { return e%2 == 1 })
				}
				for range churn {
					e := 2*r.IntN(lasting+1) + 1
					if i, found := slices.BinarySearch(l.entries, e); !found {
						l.entries = slices.Insert(l.entries, i, e)
					}
				}
			}
			got := map[netip.Addr]bool{}
			for page, err := range readPages(t.Context(), l.open, func() string { return "4096" }) {
				if err != nil {
					t.Fatal(err)
				}
				for _, e := range page {
					if a := e.Client.Addr(); a.As16()[15]%2 == 0 {
						got[a] = true
					}
				}
			}
			if len(got) != lasting || churn == 0 && l.reads > 3+lasting/20 {
				t.Errorf("seed %d: %d of %d entries in %d reads", seed, len(got), lasting, l.reads)
			}
		})
	}
}

func TestPagesDuringResize(t *testing.T) {
	const entries = 1000
	for seed := range seed.Series(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		l, size, at := &changingList{entries: r.Perm(entries)}, "256", 2+r.IntN(20)
		l.change = func() {
			if l.reads == at {
				l.entries, size = r.Perm(entries), "1024"
			}
		}
		got := 0
		for page, err := range readPages(t.Context(), l.open, func() string { return size }) {
			if err != nil {
				t.Fatal(err)
			}
			got += len(page)
		}
		if got != entries {
			t.Errorf("seed %d: got %d entries, want %d", seed, got, entries)
		}
	}
}
