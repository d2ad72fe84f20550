package table_test

import (
	"context"
	"net/netip"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/ipvsd/ipvsd/director/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/table"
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
	rapid.Check(t, func(t *rapid.T) {
		k := ipvstest.New()
		known := table.State{}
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
				steps = table.Plan(recalled, want, every)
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
