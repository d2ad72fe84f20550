package director_test

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/table"
)

// TestSameHashTable gives three directors different histories: one that runs for
// long, one whose process restarts, and one whose machine reboots while a real
// server is down. Their hash tables must be equal, and become equal after a reload.
func TestSameHashTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web := func(n int) netip.AddrPort { return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(n)}), 80) }
		file := func(reals ...int) *config.Config {
			v := config.Virtual{Name: "web", Service: table.Service{ServiceKey: webKey, Scheduler: "mh", Flags: table.Sched1 | table.Sched2}, Quiescent: true, HeldByAll: true}
			for _, n := range reals {
				v.Reals = append(v.Reals, config.Real{Real: table.Real{Addr: web(n), Forward: table.DR, Weight: uint32(n)}, Check: new(checker.Spec), Rise: 1, Fall: 1})
			}
			return &config.Config{Virtuals: []config.Virtual{v}}
		}
		verdicts := func(b *bench, down int, reals ...int) {
			for _, n := range reals {
				state := checker.Up
				if n == down {
					state = checker.Down
				}
				b.checks.say(table.Pair{Service: webKey, Real: web(n)}, state, "")
			}
			time.Sleep(10 * time.Second)
		}
		before := []int{3, 2, 5, 4}
		var kernels []*ipvstest.Fake
		for range 3 {
			kernels = append(kernels, ipvstest.New())
		}
		steady := runBench(t, kernels[0], file(before...))
		verdicts(steady, 0, before...)
		verdicts(steady, 4, before...)
		first := runBench(t, kernels[1], file(before...))
		verdicts(first, 0, before...)
		verdicts(first, 4, before...)
		_ = first.stop()
		restarted := runBench(t, kernels[1], file(before...))
		verdicts(restarted, 4, before...)
		rebooted := runBench(t, kernels[2], file(before...))
		verdicts(rebooted, 4, before...)

		same := func(when string, reals ...int) {
			t.Helper()
			var want []table.Hashed
			for _, n := range slices.Sorted(slices.Values(reals)) {
				want = append(want, table.Hashed{Addr: web(n), Weight: uint32(n)})
			}
			for i, k := range kernels {
				if d := cmp.Diff(want, k.Hashed(webKey), cmp.Comparer(func(a, b netip.AddrPort) bool { return a == b })); d != "" {
					t.Errorf("%s, director %d (-want +got):\n%s", when, i+1, d)
				}
				if w := kernelWeight(k, web(4)); w != 0 {
					t.Errorf("%s, director %d: the real server that is down has weight %d", when, i+1, w)
				}
			}
		}
		same("one is down", before...)
		after := []int{6, 5, 4, 2, 1} // 3 left, 1 and 6 are new
		for _, b := range []*bench{steady, restarted, rebooted} {
			b.d.Reload(context.Background(), file(after...), "SIGHUP")
			verdicts(b, 4, after...)
		}
		same("after a reload", after...)
		steps := kernels[0].Steps()
		time.Sleep(time.Minute)
		if n := kernels[0].Steps() - steps; n > 0 {
			t.Errorf("%d more steps", n)
		}
	})
}

func kernelWeight(k *ipvstest.Fake, a netip.AddrPort) uint32 {
	return k.State()[webKey].Reals[a].Weight
}

// TestRefusedRealServer: the kernel refuses one real server for good, while another is down
// and a third finishes its connections. That must not change these again and again.
func TestRefusedRealServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web := func(n int) netip.AddrPort { return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(n)}), 80) }
		file := func(reals ...int) *config.Config {
			v := config.Virtual{Name: "web", Service: table.Service{ServiceKey: webKey, Scheduler: "mh", Flags: table.Sched1 | table.Sched2}, Quiescent: true, HeldByAll: true}
			for _, n := range reals {
				v.Reals = append(v.Reals, config.Real{Real: table.Real{Addr: web(n), Forward: table.DR, Weight: 1}, Check: new(checker.Spec), Rise: 1, Fall: 1})
			}
			return &config.Config{Director: config.Director{RemovalGrace: time.Hour}, Virtuals: []config.Virtual{v}}
		}
		for _, refused := range []int{1, 3, 6} {
			k := ipvstest.New()
			k.FailStep(func(s table.Step) error {
				if s.Op == table.AddReal && s.Real.Addr == web(refused) {
					return table.ErrInvalid
				}
				return nil
			})
			b := runBench(t, k, file(1, 2, 3, 4, 5, 6))
			for n := 6; n >= 1; n-- {
				state := checker.Up
				if n == 2 {
					state = checker.Down
				}
				b.checks.say(table.Pair{Service: webKey, Real: web(n)}, state, "")
				time.Sleep(3 * time.Second)
			}
			k.Count(table.Pair{Service: webKey, Real: web(5)}, table.Counters{Active: 1})
			b.d.Reload(t.Context(), file(1, 2, 3, 4, 6), "SIGHUP")
			time.Sleep(10 * time.Second)
			before := k.Steps()
			time.Sleep(time.Minute)
			if n := k.Steps() - before; n > 0 {
				t.Errorf("%d is refused: %d more steps in a minute", refused, n)
			}
			_ = b.stop()
		}
	})
}
