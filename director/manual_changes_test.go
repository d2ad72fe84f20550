package director_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// ipvsadm sets a weight as another program does.
func (b *bench) ipvsadm(addr netip.AddrPort, weight uint32) {
	b.kernel.Do(b.t.Context(), []table.Step{{
		Op: table.EditReal, Service: table.Service{ServiceKey: webKey}, Real: table.Real{Addr: addr, Forward: table.DR, Weight: weight},
	}})
}

func keepingManualChanges(cfg *config.Config) *config.Config {
	cfg.Traits.KeepsManualChanges = true
	return cfg
}

func runWithManualZeros(t *testing.T) *bench {
	b := runBench(t, ipvstest.New(), keepingManualChanges(webConfig(true)))
	b.checks.say(pair(web1), checker.Up, "status 200")
	b.checks.say(pair(web2), checker.Up, "status 200")
	synctest.Wait()
	return b
}

var (
	bothServe  = map[string]uint32{"192.168.0.101:80": 3, "192.168.0.102:80": 5}
	web2Serves = map[string]uint32{"192.168.0.101:80": 0, "192.168.0.102:80": 5}
)

func TestManualZeroStays(t *testing.T) {
	ends := map[string]func(*bench){
		"ipvsd enable": func(b *bench) {
			b.d.Override(b.t.Context(), override.Request{Wish: override.Enable, Real: web1.String()})
		},
		"the configuration was reloaded": func(b *bench) { b.d.Reload(b.t.Context(), keepingManualChanges(webConfig(true)), "SIGHUP") },
		"its check result changed": func(b *bench) {
			b.checks.say(pair(web1), checker.Down, "status 503")
			time.Sleep(time.Second)
			b.checks.say(pair(web1), checker.Up, "status 200")
		},
		"another program changed it again": func(b *bench) { b.ipvsadm(web1, 3) },
	}
	for why, end := range ends {
		t.Run(why, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := runWithManualZeros(t)
				b.ipvsadm(web1, 0)
				b.checks.say(pair(web2), checker.Down, "status 503") // a round for this service only
				b.want("the other one is down", map[string]uint32{"192.168.0.101:80": 0, "192.168.0.102:80": 0})
				b.checks.say(pair(web2), checker.Up, "status 200")
				time.Sleep(time.Minute)
				b.want("a minute later", web2Serves)
				if r := b.virtual().Reals[0]; r.State != "up" || !strings.Contains(r.WeightReason, `ipvsadm, set weight 0; "ipvsd enable"`) {
					t.Errorf("status: %+v", r)
				}

				end(b)
				time.Sleep(5 * time.Second)
				b.want("after its end", bothServe)
				if s := b.d.Status(t.Context()); s.Virtuals[0].Reals[0].WeightReason != "" || len(s.Kernel.Drifts) > 0 {
					t.Errorf("status: %+v", s)
				}
				log := b.log.String()
				if strings.Count(log, `msg="keeping another program's change`) != 1 || !strings.Contains(log, `reason="`+why) {
					t.Errorf("the log lacks the start or the end:\n%s", log)
				}
			})
		})
	}
}

func TestManualZeroEndsBeforeItWasSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := runWithManualZeros(t)
		b.ipvsadm(web1, 0)
		b.ipvsadm(web2, 0)
		b.d.Override(t.Context(), override.Request{Wish: override.Enable, Real: web2.String()})
		b.want("one is enabled", web2Serves)
	})
}

func TestManualWeightAndRemovalStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := runWithManualZeros(t)
		b.ipvsadm(web1, 99)
		b.kernel.Do(t.Context(), []table.Step{{Op: table.DeleteReal, Service: table.Service{ServiceKey: webKey}, Real: table.Real{Addr: web2}}})
		time.Sleep(time.Minute)
		b.want("a minute later", map[string]uint32{"192.168.0.101:80": 99})
		b.checks.say(pair(web2), checker.Down, "status 503")
		b.want("the removed one is down", map[string]uint32{"192.168.0.101:80": 99, "192.168.0.102:80": 0})
		b.checks.say(pair(web2), checker.Up, "status 200")
		b.want("and up", map[string]uint32{"192.168.0.101:80": 99, "192.168.0.102:80": 5})
		b.d.Override(t.Context(), override.Request{Wish: override.Disable, Real: web1.String()})
		time.Sleep(5 * time.Second)
		if r := b.virtual().Reals[0]; r.Weight != 0 {
			t.Errorf("a disabled real server has the weight %d", r.Weight)
		}
		b.d.Override(t.Context(), override.Request{Wish: override.Enable, Real: web1.String()})
		b.want("enabled", bothServe)
	})
}

func TestManualZeroIsRepairedWithoutTheOption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := runBench(t, ipvstest.New(), webConfig(true))
		b.checks.say(pair(web1), checker.Up, "status 200")
		b.checks.say(pair(web2), checker.Up, "status 200")
		synctest.Wait()
		b.ipvsadm(web1, 0)
		time.Sleep(5 * time.Second)
		b.want("0 without the option", bothServe)
	})
}

// runOnFallback returns a director whose real servers are down.
func runOnFallback(t *testing.T) *bench {
	b := runBench(t, ipvstest.New(), keepingManualChanges(webConfig(false)))
	b.checks.say(pair(web1), checker.Down, "status 503")
	b.checks.say(pair(web2), checker.Down, "status 503")
	synctest.Wait()
	return b
}

func (b *bench) byHand(op table.Op, addr netip.AddrPort) {
	real := table.Real{Addr: addr, Forward: table.DR, Weight: 1}
	b.kernel.Do(b.t.Context(), []table.Step{{Op: op, Service: table.Service{ServiceKey: webKey}, Real: real}})
	time.Sleep(time.Minute)
}

func (b *bench) wantProblem(text string) {
	b.t.Helper()
	problems := b.d.Status(b.t.Context()).Problems
	if !slices.ContainsFunc(problems, func(p status.Problem) bool { return strings.Contains(p.Text, text) }) {
		b.t.Errorf("got %+v, want a problem with %q", problems, text)
	}
}

func TestDeletedFallbackStaysAway(t *testing.T) {
	ends := map[string]func(*bench){
		"a reload":       func(b *bench) { b.d.Reload(b.t.Context(), keepingManualChanges(webConfig(false)), "SIGHUP") },
		"ipvsadm undoes": func(b *bench) { b.byHand(table.AddReal, sorry) },
		"the next outage": func(b *bench) {
			b.checks.say(pair(web2), checker.Up, "status 200")
			time.Sleep(time.Second)
			b.checks.say(pair(web2), checker.Down, "status 503")
		},
	}
	for name, end := range ends {
		synctest.Test(t, func(t *testing.T) {
			b := runOnFallback(t)
			b.byHand(table.AddReal, web1)
			b.wantProblem("the fallback has a part of the traffic")
			b.byHand(table.DeleteReal, sorry)
			b.want("the fallback was deleted", map[string]uint32{web1.String(): 1})
			b.byHand(table.DeleteReal, web1)
			b.wantProblem("the fallback is out: another program, such as ipvsadm, removed it")
			end(b)
			b.want(name, map[string]uint32{sorry.String(): 1})
			b.wantProblem("the fallback has the traffic")
		})
	}
}

func TestChangedFallbackGoesWhenARealServerIsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := runOnFallback(t)
		b.ipvsadm(sorry, 7)
		time.Sleep(time.Minute)
		b.want("changed", map[string]uint32{sorry.String(): 7})
		b.ipvsadm(sorry, 8) // no round sees it before the verdict
		b.checks.say(pair(web1), checker.Up, "status 200")
		b.want("one is up", map[string]uint32{web1.String(): 3})
		b.byHand(table.AddReal, sorry)
		b.want("added without need", map[string]uint32{web1.String(): 3})
	})
}
