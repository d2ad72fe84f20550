package addresses

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// noneFails sends requests for a while. None may fail, and exactly these machines
// answer.
func noneFails(c *farm.Cluster, when string, machines ...string) {
	c.T.Helper()
	load := c.Client.Load("http://192.168.0.105/")
	time.Sleep(2 * time.Second)
	r := load.Stop()
	c.T.Logf("%s: %v", when, r)
	scenario.NoneFailed(c.T, r)
	if len(r.Servers) != len(machines) {
		c.T.Errorf("%s: %d machines answered, want %v", when, len(r.Servers), machines)
	}
	for _, m := range machines {
		if r.Servers[m].Count == 0 {
			c.T.Errorf("%s: %s did not answer", when, m)
		}
	}
}

// TestTwoMachines: no request fails in normal operation, after one machine was cut
// off and after it came back, and a planned failover breaks no connection.
func TestTwoMachines(t *testing.T) {
	c, _ := scenario.NewTwoMachines(t)
	noneFails(c, "normal operation", "web1", "web2")

	var holds []*lab.Hold
	for range 100 {
		holds = append(holds, c.Client.Hold("tcp", "192.168.0.105:7"))
	}
	load := c.Client.Load("http://192.168.0.105/")
	scenario.MoveTo(c, "web2")
	time.Sleep(time.Second)
	r := load.Stop()
	t.Logf("failover: %v", r)
	scenario.NoneFailed(t, r)
	held := map[string]int{}
	for _, h := range holds {
		r := h.Stop()
		held[r.Server]++
		if r.Broken != nil {
			t.Errorf("held connection: %v", r)
		}
	}
	if len(held) != 2 {
		t.Errorf("held connections by machine: %v, want both", held)
	}
	noneFails(c, "after the failover", "web1", "web2")

	load = c.Client.Load("http://192.168.0.105/")
	time.Sleep(500 * time.Millisecond)
	c.Directors[1].Host.Cut()
	lab.Eventually(t, "web1 holds the address", c.Directors[0].HoldsVIP)
	taken := time.Now()
	time.Sleep(2 * time.Second)
	healed := time.Now()
	c.Directors[1].Host.Heal()
	c.AwaitHolder("web1")
	time.Sleep(time.Second)
	t.Logf("cut off and back: %v", load.Stop())
	// A request that was sent before the takeover has failed one second later.
	scenario.NoneFailed(t, load.Between(taken.Add(1100*time.Millisecond), healed))
	scenario.NoneFailed(t, load.Between(healed, time.Now()))
	noneFails(c, "after it came back", "web1", "web2")

	// The standby explains its weights, and nothing is wrong with either machine.
	standby := c.Directors[1]
	scenario.Says(t, standby.WantExit(0, "plan", "-c", standby.Config()), "# This director is a standby")
	if r := farm.FindReal(standby.Status(), "web", "192.168.0.101:80"); r.Weight != 0 || r.State != "up" || !strings.HasPrefix(r.WeightReason, "standby: ") {
		t.Errorf("status on the standby: %+v", r)
	}
	for _, l := range c.Directors {
		if out, code := farm.TryOn(t, l.Host, "realserver", "setup", "--vip", farm.VIP4); code != 0 {
			t.Errorf("%s: realserver setup again: exit %d\n%s", l.Name, code, out)
		}
		for _, f := range scenario.ExamineDirector(l).Findings {
			if f.Severity != "note" && f.Check != "clock" { // nothing sets the lab's clock
				t.Errorf("%s: doctor: %+v", l.Name, f)
			}
		}
	}
}

// TestTwoMachinesWithoutDirector stops the directors in every way while the web
// servers go on. The kernel's table that a director leaves must not balance what
// the other machine sends.
func TestTwoMachinesWithoutDirector(t *testing.T) {
	c, webs := scenario.NewTwoMachines(t)
	c.Directors[0].Proc.Kill()
	lab.Eventually(t, "web2 holds the address", c.Directors[1].HoldsVIP)
	time.Sleep(time.Second)
	noneFails(c, "the active director was killed", "web2")
	c.Directors[0].Start(scenario.TwoMachinesFile(c, 0))
	c.AwaitHolder("web2")
	time.Sleep(3 * time.Second)
	noneFails(c, "it runs again", "web1", "web2")

	c.Directors[1].Stop()
	lab.Eventually(t, "web1 holds the address", c.Directors[0].HoldsVIP)
	noneFails(c, "the active director was stopped", "web1", "web2")
	c.Directors[1].Start(scenario.TwoMachinesFile(c, 1))
	c.AwaitHolder("web1")
	time.Sleep(6 * time.Second) // it refuses a handover in its first seconds
	noneFails(c, "it was started again", "web1", "web2")

	webs[1].Close()
	time.Sleep(8 * time.Second)
	load := c.Client.Load("http://192.168.0.105/", lab.Every(2*time.Millisecond))
	time.Sleep(200 * time.Millisecond)
	scenario.MoveTo(c, "web2")
	time.Sleep(200 * time.Millisecond)
	// Until its kernel has the new weights, such a machine refuses connections.
	if r := load.Stop(); r.Outage.Duration() > 100*time.Millisecond {
		t.Errorf("failover to a machine whose web server is down: %v", r)
	}
	noneFails(c, "the active machine's web server is down", "web1")
	webs[1].Reopen()
	time.Sleep(8 * time.Second)
	noneFails(c, "both web servers are up", "web1", "web2")
}
