package served

import (
	"context"
	"maps"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/test/seed"
)

// countingKernel has one real server in each virtual service.
type countingKernel struct {
	table.Kernel
	counters map[table.Pair]table.Counters
}

func (k countingKernel) Read(_ context.Context, only ...table.ServiceKey) (table.Have, error) {
	have := table.Have{State: table.State{}, Reals: maps.Clone(k.counters)}
	for p := range k.counters {
		if len(only) > 0 && !slices.Contains(only, p.Service) {
			delete(have.Reals, p)
			continue
		}
		have.State[p.Service] = table.Entry{Reals: map[netip.AddrPort]table.Real{p.Real: {Addr: p.Real, Forward: table.DR, Weight: 1}}}
	}
	return have, nil
}

// One judge reads all counters in each round, and the other only those that it wants.
func TestRestingServicesChangeNoVerdict(t *testing.T) {
	partial, failures := 0, 0
	for seed := range seed.Series(25) {
		rng := rand.New(rand.NewPCG(seed, 0))
		kernel := countingKernel{counters: map[table.Pair]table.Counters{}}
		var services []Service
		for port := range uint16(10) {
			services = append(services, serviceAt(table.ByAddr(table.TCP, netip.AddrPortFrom(webAddr.Addr(), 80+port)), ""))
			kernel.counters[table.Pair{Service: services[port].Key, Real: realServer(0)}] = table.Counters{}
		}
		var sim simulation
		watchers := []*Watcher{{Kernel: kernel}, {Kernel: kernel}}
		full, sparing := &watchers[0].judge, &watchers[1].judge
		kinds := []rune("o---") // of the clients of the first services; see simulation
		for n := range 60 {
			if rng.IntN(3) == 0 {
				kinds[1+rng.IntN(3)] = []rune("oqqxyd-----")[rng.IntN(11)]
			}
			var packets []segment
			found := map[flow]connection{}
			for i, kind := range kinds {
				pair := table.Pair{Service: services[i].Key, Real: realServer(0)}
				c := kernel.counters[pair]
				if kind == '-' {
					c.Active, c.Inactive = c.Active/2, c.Inactive/2
				} else {
					sent, state := sim.connect(kind, &c)
					sent[0].to = pair.Service.Addr
					packets = append(packets, sent...)
					if state != "" {
						found[flow{sent[0].from, sent[0].to}] = connection{real: pair.Real, state: state}
					}
				}
				kernel.counters[pair] = c
			}
			full.allRead = time.Time{}
			for _, w := range watchers {
				j := &w.judge
				r := round{now: time.Unix(0, 0).Add(time.Duration(n) * interval), services: services, arrivals: sortArrivals(packets, false)}
				if err := w.readCounters(t.Context(), &r, true, nil); err != nil {
					t.Fatal(err)
				}
				if j.readsTable(r, time.Time{}) {
					r.table = lookup{found, true}
				}
				j.update(r)
				if len(r.have.State) < len(services) {
					partial++
				}
			}
			if !maps.Equal(sparing.counters, full.counters) {
				t.Fatalf("seed %d, round %d: counters %v, want %v", seed, n, sparing.counters, full.counters)
			}
			if got, want := sparing.failures(), full.failures(); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d, round %d: got %v, want %v", seed, n, got, want)
			}
			failures += len(full.failures())
		}
	}
	if partial < 200 || failures < 200 {
		t.Errorf("only %d partial readings and %d failures", partial, failures)
	}
}
