package director_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/expfmt"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/reload/preview"
	"github.com/ipvsd/ipvsd/director/round/pool"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/test/seed"
)

var seeds = flag.Int("seeds", 40, "number of random runs of TestOneDecision")

var metricsWriter = api.NewMetrics("")

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func randomReal(r *rand.Rand) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 168, 0, byte(101 + r.IntN(4))}), 80)
}

func randomConfig(r *rand.Rand) *config.Config {
	cfg := webConfig(r.IntN(2) == 0)
	cfg.Director.RemovalGrace = oneOf(r, 0, time.Minute)
	v := &cfg.Virtuals[0]
	v.Service.Scheduler, v.Fallback, v.Reals = oneOf(r, "rr", "wlc", "sh", "mh"), oneOf(r, nil, v.Fallback), nil
	v.HeldByAll = v.Service.Hashes() && r.IntN(2) == 0
	v.Pool = pool.Policy{
		MinUp: oneOf(r, 0, 0, 2), SlowStart: oneOf(r, 0, 20*time.Second),
		FailOpen: oneOf(r, pool.FailOpen{}, pool.FailOpen{Percent: 50, Within: time.Minute, Hold: time.Minute}),
		Damping:  oneOf(r, pool.Damping{}, pool.Damping{MaxFailures: 1, Within: time.Minute, StableTime: time.Minute}),
	}
	for range 5 {
		real := table.Real{Addr: randomReal(r), Forward: table.DR, Weight: oneOf[uint32](r, 0, 1, 4, 4, 100)}
		if !slices.ContainsFunc(v.Reals, func(o config.Real) bool { return o.Addr == real.Addr }) {
			v.Reals = append(v.Reals, config.Real{Real: real, Tier: oneOf(r, 1, 1, 2), Check: &checker.Spec{Type: checker.Agent}})
		}
	}
	return cfg
}

// disturb changes one fact at random.
func (b *bench) disturb(r *rand.Rand) {
	reals := b.d.Config().Virtuals[0].Reals
	p := pair(oneOf(r, reals...).Addr)
	switch r.IntN(8) {
	case 0, 1, 2:
		b.checks.say(p, checker.Up, "status 200")
	case 3:
		b.checks.say(p, checker.Down, oneOf(r, "status 503", "connection refused"))
	case 4:
		b.checks.ask(p, oneOf[uint16](r, 0, 50, 100))
	case 5:
		b.d.Override(context.Background(), override.Request{Wish: oneOf(r, override.Drain, override.Disable, override.Enable), Real: p.Real.String()})
	case 6:
		if _, ok := b.weights()[p.Real.String()]; ok {
			b.kernel.Count(p, table.Counters{Active: oneOf[uint32](r, 0, 3)})
		}
	}
	time.Sleep(oneOf(r, 3*time.Second, 11*time.Second) + 7*time.Millisecond)
	synctest.Wait()
}

// forgetOthers drops the results of real servers that are no longer checked, as the checker does.
func (f *fakeChecks) forgetOthers() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id := range f.status {
		if !slices.ContainsFunc(f.watched, func(w checker.Watch) bool { return w.ID == id }) {
			delete(f.status, id)
		}
	}
}

// TestOneDecision gives a director random files and facts. The plan must be the steps of the reload, and each
// output must agree with the kernel on whether a new client is served.
func TestOneDecision(t *testing.T) {
	for seed := range seed.Series(*seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := rand.New(rand.NewPCG(seed, 38))
				b := runBench(t, ipvstest.New(), randomConfig(r))
				for range 4 {
					for range 8 {
						b.disturb(r)
						b.checks.forgetOthers()
						b.checkOutputsAgree()
					}
					b.checkPlanIsReload(randomConfig(r))
					b.checks.forgetOthers()
				}
			})
		})
	}
}

func (b *bench) checkPlanIsReload(next *config.Config) {
	b.t.Helper()
	facts, err := b.d.Facts(b.t.Context())
	if err != nil {
		b.t.Fatal(err)
	}
	synctest.Wait()
	planned, _, err := preview.Reload(next, have(b.t, b.kernel), facts, nil)
	if err != nil {
		b.t.Fatal(err)
	}
	var plan, done []string
	for _, p := range planned {
		plan = append(plan, p.String())
	}
	b.kernel.FailStep(func(s table.Step) error { done = append(done, s.String()); return nil })
	b.d.Reload(b.t.Context(), next, "SIGHUP")
	synctest.Wait()
	b.kernel.FailStep(nil)
	if diff := cmp.Diff(plan, done); diff != "" {
		b.t.Errorf("-plan +reload:\n%s", diff)
	}
}

func (b *bench) checkOutputsAgree() {
	b.t.Helper()
	entry := have(b.t, b.kernel).State[webKey]
	serves, fallback := entry.Live() > 0, entry.Reals[sorry].Weight > 0 && b.d.Config().Virtuals[0].Fallback != nil
	st := b.d.Status(b.t.Context())
	v := st.Virtuals[0]
	if v.Serving != serves || v.Fallback != fallback {
		b.t.Errorf("the status has serving %v and fallback %v, and the kernel %v", v.Serving, v.Fallback, weights(entry))
	}
	var metrics bytes.Buffer
	if err := metricsWriter.Write(&metrics, expfmt.NewFormat(expfmt.TypeTextPlain), st); err != nil {
		b.t.Fatal(err)
	}
	if strings.Contains(metrics.String(), `ipvsd_virtual_serving{virtual="web"} 1`) != serves {
		b.t.Errorf("the metric differs from the kernel's %v", weights(entry))
	}
	if slices.ContainsFunc(v.Reals, func(r status.Real) bool { return r.Verdict == status.StateUnknown }) {
		return // nothing is reported before the first verdicts
	}
	if slices.ContainsFunc(st.Problems, func(p status.Problem) bool { return p.Code == "not_serving" }) == serves {
		b.t.Errorf("the problems are %v, and the kernel has %v", st.Problems, weights(entry))
	}
	up := true // the journal has the changes for which hooks run
	for _, e := range b.journal.Since(0, 0) {
		if e.Kind == event.Virtual && e.Before != "" {
			up = e.After == "up"
		}
	}
	if up != (serves && !fallback) {
		b.t.Errorf("hooks were last told up = %v, and the kernel has %v", up, weights(entry))
	}
}

// A real server that left the file is checked until it is gone, also if it left while no director ran.
func TestLeavingIsChecked(t *testing.T) {
	for _, restart := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			file := func(reals string) *config.Config {
				text := "[director]\nstate_dir = \"" + t.TempDir() + "\"\n[[virtual]]\naddress = \"192.168.0.105:80\"\nreal = [" + reals + "]\n"
				cfg, _, err := config.Parse("ipvsd.toml", []byte(text))
				if err != nil {
					t.Fatal(err)
				}
				return cfg
			}
			const first = `{ address = "192.168.0.101" }`
			kernel := ipvstest.New()
			b := runBench(t, kernel, file(first+`, { address = "192.168.0.102" }`))
			b.bothUp()
			kernel.Count(pair(web2), table.Counters{Active: 1})
			if restart {
				_ = b.stop()
				b = runBench(t, kernel, file(first))
			} else {
				b.d.Reload(t.Context(), file(first), "SIGHUP")
			}
			b.want("leaving", map[string]uint32{"192.168.0.101:80": 1, "192.168.0.102:80": 0})
			watched := func() int { b.checks.mu.Lock(); defer b.checks.mu.Unlock(); return len(b.checks.watched) }
			if n := watched(); n != 2 {
				t.Errorf("restart %v: %d checks while it leaves, want 2", restart, n)
			}
			b.checks.say(pair(web2), checker.Down, "no answer")
			time.Sleep(time.Second)
			b.want("failed", map[string]uint32{"192.168.0.101:80": 1})
			if n := watched(); n != 1 {
				t.Errorf("restart %v: %d checks after it has left, want 1", restart, n)
			}
		})
	}
}
