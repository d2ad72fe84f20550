package director_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/member/ability"
	"github.com/ipvsd/ipvsd/director/round/decide"
)

// interruptingCluster calls its functions during a round and after it.
type interruptingCluster struct {
	fakeCluster
	during func(member.HealthSummary)
	after  func(ability.Input)
}

func (c *interruptingCluster) PublishSummary(s member.HealthSummary) { c.during(s) }
func (c *interruptingCluster) SetDecision(in ability.Input)          { c.after(in) }

// A director that learned of a verdict before its kernel would attract clients, and refuse them.
func TestVerdictDuringRoundWaitsForTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := webConfig(true)
		cfg.Cluster = &config.Cluster{Name: "lb1"}
		checks := newFakeChecks()
		lateVerdict := sync.OnceFunc(func() { checks.say(pair(web2), checker.Up, "status 200") })
		var reported atomic.Bool
		cluster := &interruptingCluster{
			during: func(s member.HealthSummary) {
				if s.Up == 1 {
					lateVerdict()
				}
			},
			after: func(in ability.Input) {
				reported.Store(in.Verdict(pair(web2)) == checker.Up)
				if reported.Load() && in.Decision.Reason(pair(web2)).Rule == decide.NoVerdict {
					t.Error("the cluster got a verdict that the kernel's table doesn't follow yet")
				}
			},
		}
		runBench(t, ipvstest.New(), cfg, func(o *director.Options) { o.Checks, o.Cluster = checks, cluster })

		checks.say(pair(web1), checker.Up, "status 200")
		synctest.Wait()
		if !reported.Load() {
			t.Error("the cluster never got the late verdict")
		}
	})
}
