package mirror

import (
	"maps"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/test/seed"
)

func TestStoreIsLikeAMap(t *testing.T) {
	r := rand.New(rand.NewPCG(seed.Or(1), 1))
	s, model := newStore(), map[uint64]entry{}
	for step := range uint32(100_000) {
		hash := r.Uint64N(12_000) * 0x9e3779b97f4a7c15
		got, known := s.get(hash)
		if want, ok := model[hash]; got != want || known != ok {
			t.Fatalf("step %d: got %v, %v; want %v, %v", step, got, known, want, ok)
		}
		if r.IntN(3) == 0 {
			s.remove(hash)
			delete(model, hash)
		} else {
			model[hash] = entry{generation: Generation(step + 1)}
			s.put(hash, model[hash])
		}
	}
	if s.len != len(model) {
		t.Errorf("%d entries, want %d", s.len, len(model))
	}
	if !maps.Equal(maps.Collect(s.all), model) {
		t.Error("the walk yields other entries than the map has")
	}
	if slots := len(s.blocks) * blockSize; slots > s.len+2*blockSize {
		t.Errorf("%d slots for %d entries: unused ones are not reused", slots, s.len)
	}
}

func TestStoreChangesDuringWalk(t *testing.T) {
	const n = 5000
	for _, c := range []struct{ removals, puts int }{{1, 0}, {20, 0}, {2, 2}, {0, 3}} {
		r := rand.New(rand.NewPCG(1, 1))
		s, awaited := newStore(), map[uint64]bool{}
		for hash := range uint64(n) {
			s.put(hash, entry{})
			awaited[hash] = true
		}
		for hash, e := range s.all {
			if now, ok := s.get(hash); !ok || now != e {
				t.Fatalf("%+v: the walk yields an outdated entry for %d", c, hash)
			}
			delete(awaited, hash)
			for range c.removals {
				gone := r.Uint64N(2 * n)
				s.remove(gone)
				delete(awaited, gone)
			}
			for range c.puts {
				s.put(r.Uint64N(3*n), entry{generation: Generation(r.Uint32())})
			}
			if hash%100 == 0 {
				s.resize()
			}
		}
		if len(awaited) > 0 {
			t.Errorf("%+v: the walk has missed %d entries", c, len(awaited))
		}
	}
}

func TestSweepCountsEachEntryOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mirror, _ := newTable()
		addMany(mirror, 3000, 900)
		addMany(mirror, 2000, 1)
		time.Sleep(time.Minute)
		if living := mirror.sweep(); living != 1000 || mirror.entries.len != 1000 {
			t.Errorf("%d of %d entries live, want 1000 of 1000", living, mirror.entries.len)
		}
	})
}

// docs/connection-table.md states these sizes.
func TestBytesPerConnection(t *testing.T) {
	for address, limit := range map[string]int{"192.0.2.1:80": 70, "[2001:db8::1]:80": 180} {
		e := tcp(1, at(address))
		e.Client, e.Virtual = e.Real, e.Real
		c, _ := records.ConnOf(e)
		mirror, _ := newTable()
		before := heap()
		for n := 1; n <= 70_000; n++ {
			c.Client = netip.AddrPortFrom(c.Client.Addr().Next(), 1)
			mirror.Add(c.Ending())
			if n < 30_000 || n%3000 != 0 { // the samples span a doubling of each table
				continue
			}
			if got := (heap() - before) / n; got > limit {
				t.Errorf("%s: each of %d connections takes %d bytes, want at most %d", address, n, got, limit)
			}
		}
		runtime.KeepAlive(mirror)
	}
}
