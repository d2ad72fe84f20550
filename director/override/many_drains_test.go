package override

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// linkedDirector has the overrides of one director of a pair. They are not written to disk.
type linkedDirector struct {
	*Replicator
	loop      sync.Mutex // stands for the director's loop
	other     *linkedDirector
	roundTrip time.Duration
	requests  atomic.Int64
}

func (*linkedDirector) Peers() []Peer { return []Peer{{Name: "other", Alive: true}} }

func (*linkedDirector) HandleRequests(byte, func(context.Context, []byte) []byte) {}

func (d *linkedDirector) Request(ctx context.Context, _ string, question []byte) ([]byte, error) {
	d.requests.Add(1)
	time.Sleep(d.roundTrip)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return d.other.answer(ctx, question), nil
}

func (d *linkedDirector) store(_ context.Context, records []Override) error {
	d.loop.Lock()
	defer d.loop.Unlock()
	d.manager.Merge(records)
	return nil
}

func linkedPair(tb testing.TB, roundTrip time.Duration) (active, standby *linkedDirector) {
	active, standby = new(linkedDirector), new(linkedDirector)
	active.other, standby.other = standby, active
	for _, d := range []*linkedDirector{active, standby} {
		log := slog.New(slog.DiscardHandler)
		m := NewManager(&config.Config{}, log)
		go m.Run(tb.Context())
		m.Load(tb.Context())
		d.Replicator = NewReplicator(d, m, d.store, log)
		d.roundTrip = roundTrip
	}
	return active, standby
}

// pastDrains returns so many drains, each with the results of four virtual services.
func pastDrains(n int) (records []Override) {
	for i := range n {
		addr := netip.AddrFrom4([4]byte{10, 8, byte(i >> 8), byte(i)})
		records = append(records, mark(machine(netip.AddrPortFrom(addr, 0)), int64(1+i), "lb1", Drain))
		for port := uint16(80); port < 84; port++ {
			service := table.ByAddr(table.TCP, netip.AddrPortFrom(web.Addr.Addr(), port))
			records = append(records, done(table.Pair{Service: service, Real: netip.AddrPortFrom(addr, port)}, int64(1+i), "lb1"))
		}
	}
	return records
}

func pairAfterDrains(tb testing.TB, drains int, roundTrip time.Duration) (active, standby *linkedDirector) {
	active, standby = linkedPair(tb, roundTrip)
	active.manager.Merge(pastDrains(drains))
	standby.manager.Merge(pastDrains(drains))
	active.compareAll(tb)
	active.requests.Store(0)
	return active, standby
}

func (d *linkedDirector) compareAll(tb testing.TB) {
	if err := d.syncWith(tb.Context(), "other"); err != nil {
		tb.Fatal(err)
	}
}

func (d *linkedDirector) drain(tb testing.TB) {
	d.manager.Add(Request{Wish: Drain}, machine(node), "lb1")
	if got := d.Push(tb.Context())[0]; !got.Knows {
		tb.Fatalf("got %+v, want that the standby has the drain", got)
	}
	if !d.other.manager.Published().holds(table.Pair{Service: web, Real: node}) {
		tb.Fatal("the standby lacks the drain")
	}
}

func TestDrainAfterManyOverSlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		active, standby := pairAfterDrains(t, 1000, 200*time.Millisecond)
		standby.manager.Add(Request{Wish: Disable}, machine(other), "lb2") // so the digests differ afterwards, too
		active.drain(t)
		active.compareAll(t)
		if got, want := active.manager.Published().Digest(), standby.manager.Published().Digest(); got != want {
			t.Errorf("got the digest %x, want %x", got, want)
		}
		if got := active.requests.Load(); got > 6 {
			t.Errorf("got %d requests, want at most 6", got)
		}
	})
}

func TestNewDirectorOverSlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		active, standby := linkedPair(t, 20*time.Millisecond)
		active.manager.Merge(pastDrains(1000))
		go standby.Run(t.Context())
		time.Sleep(50 * time.Second)
		if got, want := standby.manager.Published().Len(), active.manager.Published().Len(); got != want {
			t.Errorf("got %d records, want %d", got, want)
		}
	})
}

// BenchmarkDrainAfterMany measures the work of both directors for one drain, and for the comparison that follows it.
func BenchmarkDrainAfterMany(b *testing.B) {
	for _, roundTrip := range []time.Duration{0, 20 * time.Millisecond} {
		for _, drains := range []int{125, 250, 500, 1000} {
			b.Run(fmt.Sprintf("rtt=%v/drains=%d", roundTrip, drains), func(b *testing.B) {
				active, _ := pairAfterDrains(b, drains, roundTrip)
				for b.Loop() {
					active.drain(b)
					active.compareAll(b)
				}
				b.ReportMetric(float64(active.requests.Load())/float64(b.N), "requests/op")
			})
		}
	}
}
