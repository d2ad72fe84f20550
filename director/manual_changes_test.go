package director_test

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/table"
)

// ipvsadm sets a weight as another program does.
func (b *bench) ipvsadm(addr netip.AddrPort, weight uint32) {
	b.kernel.Do(b.t.Context(), []table.Step{{
		Op: table.EditReal, Service: table.Service{ServiceKey: webKey}, Real: table.Real{Addr: addr, Forward: table.DR, Weight: weight},
	}})
}

func runWithManualZeros(t *testing.T) *bench {
	b := runBench(t, ipvstest.New(), webConfig(true), func(o *director.Options) { o.KeepZeroWeights = true })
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
		"the configuration was reloaded": func(b *bench) { b.d.Reload(b.t.Context(), webConfig(true), "SIGHUP") },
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
