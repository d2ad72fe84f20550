package conns

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"testing"
	"testing/synctest"
)

// changingList continues at the number of an entry, as the kernel does. Entries with odd numbers come and go.
type changingList struct {
	entries []int // sorted
	change  func()
	next    int
	rest    []byte // of the last page
	passes  int
}

func (l *changingList) open() (io.ReadCloser, error) {
	l.next, l.rest, l.passes = 0, nil, l.passes+1
	return io.NopCloser(l), nil
}

func (l *changingList) Read(b []byte) (int, error) {
	l.change()
	var page []byte
	for ; l.next < len(l.entries) && len(l.rest)+len(page) < len(b); l.next++ {
		line := fmt.Sprintf("TCP %08X D431 C0A80069 0050 C0A80065 0050 ESTABLISHED     897\n", l.entries[l.next])
		if len(page)+len(line) > os.Getpagesize() {
			break
		}
		page = append(page, line...)
	}
	l.rest = append(l.rest, page...)
	n := copy(b, l.rest)
	if l.rest = l.rest[n:]; n == 0 {
		return 0, io.EOF
	}
	return n, nil
}

func TestWhole(t *testing.T) {
	for seed := range uint64(40) {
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
			for page, err := range whole(t.Context(), l.open) {
				if err != nil {
					t.Fatal(err)
				}
				for _, e := range page {
					if a := e.Client.Addr(); a.As4()[3]%2 == 0 {
						got[a] = true
					}
				}
			}
			if len(got) != lasting || churn == 0 && l.passes > 2 {
				t.Errorf("seed %d: %d of %d entries in %d passes", seed, len(got), lasting, l.passes)
			}
		})
	}
}
