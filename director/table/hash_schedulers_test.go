package table_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/test/seed"
)

var mhKey = table.ByAddr(table.TCP, netip.MustParseAddrPort("192.0.2.10:80"))

// genHashed is a virtual service whose hash table matters. Some real servers are
// down, and some may have left the configuration, which Hashed lacks.
func genHashed(scheduler string) *rapid.Generator[table.State] {
	return rapid.Custom(func(t *rapid.T) table.State {
		s := table.Service{ServiceKey: mhKey, Scheduler: scheduler}
		e := table.Entry{Service: s, Reals: map[netip.AddrPort]table.Real{}, Hashed: []table.Hashed{}}
		for i := range 6 {
			r := table.Real{Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 80), Forward: table.DR}
			last := rapid.SampledFrom([]uint32{1, 1, 1, 5}).Draw(t, "weight")
			switch rapid.SampledFrom([]string{"up", "up", "down", "leaving", "absent"}).Draw(t, "state") {
			case "up":
				r.Weight = last
			case "leaving":
				last = 0
			case "absent":
				continue
			}
			e.Reals[r.Addr] = r
			if scheduler != "mh" {
				e.Hashed = append(e.Hashed, table.Hashed{Addr: r.Addr, Weight: r.Weight})
			} else if last > 0 {
				e.Hashed = append(e.Hashed, table.Hashed{Addr: r.Addr, Weight: last})
			}
		}
		return table.State{mhKey: e}
	})
}

// TestHashTable changes a virtual service again and again, by reloads, failures and
// restarts of the director. The kernel's hash table must always become the one that
// a fresh start leads to, while at least one real server serves.
func TestHashTable(t *testing.T) {
	seed.Rapid(1)
	rapid.Check(t, func(t *rapid.T) {
		k := ipvstest.New()
		known := table.State{}
		slow := rapid.Bool().Draw(t, "slow kernel")
		for range rapid.IntRange(1, 5).Draw(t, "changes") {
			scheduler := rapid.SampledFrom([]string{"mh", "mh", "sh", "sh", "dh"}).Draw(t, "scheduler")
			want := genHashed(scheduler).Draw(t, "want")
			if rapid.IntRange(0, 3).Draw(t, "restart") == 0 {
				known = table.State{}
			}
			var steps []table.Step
			for round := 0; ; round++ {
				before := k.State()
				have, _ := k.ReadState(context.Background())
				recalled := table.RecallWeights(have, known)
				steps = table.Plan(onKernel(recalled, slow), want, every)
				if len(steps) == 0 {
					break
				}
				if round == 3 {
					t.Fatalf("no end of steps: %v", steps)
				}
				done, failed := table.Execute(context.Background(), have, steps, func(ctx context.Context, batch []table.Step) []error {
					errs := make([]error, len(batch))
					for i := range batch {
						errs[i] = k.Do(ctx, batch[i:i+1])[0]
						if _, starved := starved(before, k.State(), want); starved {
							t.Fatalf("no real server serves after %s of %v", batch[i], steps)
						}
					}
					return errs
				})
				if len(failed) > 0 {
					t.Fatal(failed[0].Err)
				}
				table.RecordWeights(known, recalled, want, done)
			}
			if d := ipvstest.Diff(normal(want), k.State()); d != "" {
				t.Fatalf("(-want +got):\n%s", d)
			}
			e := want[mhKey]
			got := slices.DeleteFunc(k.Hashed(mhKey), func(h table.Hashed) bool { return h.Weight == 0 })
			if scheduler != "mh" {
				have, _ := k.ReadState(context.Background())
				got = have[mhKey].Hashed
			}
			if e.Live() == 1 { // it gets all clients, whatever the order is
				slices.SortFunc(got, func(a, b table.Hashed) int { return a.Addr.Compare(b.Addr) })
			}
			if !slices.Equal(got, e.Hashed) {
				t.Fatalf("the kernel hashes %v, want %v", got, e.Hashed)
			}
		}
	})
}

// firstIsNew returns a table with n real servers, and one that has another before them.
func firstIsNew(scheduler string, n int, weight uint32) (have, want table.State) {
	e := table.Entry{Service: table.Service{ServiceKey: mhKey, Scheduler: scheduler}, Reals: map[netip.AddrPort]table.Real{}}
	for i := n; i >= 0; i-- {
		r := table.Real{Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 80), Forward: table.DR, Weight: 1}
		if i == 0 {
			have = table.State{mhKey: e}.Clone()
			r.Weight = weight
		}
		e.Reals[r.Addr] = r
		e.Hashed = slices.Insert(e.Hashed, 0, table.Hashed{Addr: r.Addr, Weight: 1})
	}
	return have, table.State{mhKey: e}
}

func onKernel(have table.State, slow bool) table.State {
	have = have.Clone()
	for key, e := range have {
		e.SlowReadd = slow
		have[key] = e
	}
	return have
}

// TestOneMovesAtATime: where the kernel doesn't wait, a real server is absent only between two steps.
func TestOneMovesAtATime(t *testing.T) {
	for _, scheduler := range []string{"sh", "dh", "mh"} {
		have, want := firstIsNew(scheduler, 5, 1)
		steps := table.Plan(have, want, every)
		moved := 0
		for i, s := range steps {
			if s.Op == table.DeleteReal && steps[i+1].Real.Addr == s.Real.Addr {
				moved++
			}
		}
		if moved != 5 {
			t.Errorf("%s: %d of 5 real servers return at once: %v", scheduler, moved, steps)
		}
	}
}

// TestGracePeriods counts how often Linux 7 waits: when it adds a real server that was deleted after its last wait.
func TestGracePeriods(t *testing.T) {
	for _, c := range []struct {
		scheduler string
		weight    uint32
		waits     int
	}{{"sh", 1, 1}, {"dh", 1, 1}, {"sh", 0, 2}, {"mh", 1, 5}, {"mh", 0, 5}} {
		t.Run(fmt.Sprint(c.scheduler, " with weight ", c.weight), func(t *testing.T) {
			have, want := firstIsNew(c.scheduler, 39, c.weight)
			deleted := map[netip.AddrPort]bool{}
			waits := 0
			for _, s := range table.Plan(onKernel(have, true), want, every) {
				if s.Op == table.DeleteReal {
					deleted[s.Real.Addr] = true
				} else if deleted[s.Real.Addr] {
					waits++
					clear(deleted)
				}
			}
			if waits != c.waits {
				t.Errorf("the kernel waits %d times, want %d", waits, c.waits)
			}
		})
	}
}

// TestStopWhileServersMove ends the context at the first deletion. No real server may stay deleted.
func TestStopWhileServersMove(t *testing.T) {
	have, want := firstIsNew("sh", 5, 1)
	k := ipvstest.New()
	k.Do(t.Context(), table.Plan(nil, have, every))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	table.Execute(ctx, have, table.Plan(onKernel(have, true), want, every), func(ctx context.Context, batch []table.Step) (errs []error) {
		for i, s := range batch {
			errs = append(errs, k.Do(ctx, batch[i:i+1])...)
			if s.Op == table.DeleteReal {
				stop()
			}
		}
		return errs
	})
	if d := ipvstest.Diff(normal(want), k.State()); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}
