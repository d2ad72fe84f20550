package cluster

import (
	"fmt"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// tracked is what the directors of TestClusterTracks watch, and what they run
// when their role changes. The verbs are a file of the director and its hook.
const tracked = `
[[cluster.track]]
command = ["/usr/bin/test", "-e", %q]

[[cluster.track]]
gateway = "192.168.0.9"

[[cluster.track]]
interface = "eth1"

[cluster.hooks]
active = ["/bin/sh", %[2]q, "active"]
standby = ["/bin/sh", %[2]q, "standby"]
fault = ["/bin/sh", %[2]q, "fault"]
`

// hook writes down what it is told.
const hook = `echo "$1 $IPVSD_ROLE of $IPVSD_GROUP on $IPVSD_NAME, was $IPVSD_PREVIOUS, holder $IPVSD_HOLDER, term $IPVSD_TERM: $IPVSD_REASON" >> %q
`

// TestClusterTracks has a command, a gateway and an interface fail on the active
// director: each time it hands over, planned and with the reason, and doesn't
// get the address back when all is well again. The hooks are told.
func TestClusterTracks(t *testing.T) {
	c := farm.NewCluster(t, 2)
	tr := scenario.NewTrial(c)
	c.Net.Host("gateway", "192.168.0.9/24")
	one, two := c.Directors[0], c.Directors[1]
	for i, l := range c.Directors {
		l.Host.Attach("outside", "eth1", fmt.Sprintf("10.1.0.%d/24", 1+i))
		farm.WriteFile(t, scenario.WatchedFile(l), "", 0o644)
		farm.WriteFile(t, scenario.HookFile(l), fmt.Sprintf(hook, toldFile(l)), 0o644)
	}
	// One after the other: where an operator put the address, it stays through
	// soft faults, and StartWith may be that operator.
	for i, l := range c.Directors {
		l.Start(c.File(i, scenario.Relaxed+fmt.Sprintf(tracked, scenario.WatchedFile(l), scenario.HookFile(l))))
		tr.Whole(l.Name+" starts", "loadb1")
	}
	tr.TutorialTraffic()

	if err := os.Remove(scenario.WatchedFile(one)); err != nil {
		t.Fatal(err)
	}
	tr.Whole("the command fails", "loadb2", planned...)
	tr.Logged(one, "to=releasing", "code="+string(core.Degraded), "command /usr/bin/test fails; loadb2 is healthier")
	priority(tr, "loadb1", 80)
	farm.WriteFile(t, scenario.WatchedFile(one), "", 0o644)
	priority(tr, "loadb1", 100)
	tr.Steady("the command is well again", func() { time.Sleep(2 * time.Second) })

	two.Host.Run("iptables", "-I", "INPUT", "-s", "192.168.0.9", "-j", "DROP")
	tr.Whole("the gateway is silent", "loadb1", planned...)
	tr.Logged(two, "to=releasing", "code="+string(core.Degraded), "gateway 192.168.0.9 doesn't answer")
	two.Host.Run("iptables", "-F", "INPUT")
	priority(tr, "loadb2", 90)

	one.Host.Cut("eth1")
	tr.AwaitMove("loadb2")
	tr.Logged(one, "to=releasing", "code="+string(core.HardFault), "eth1 is down")
	tr.Await("loadb1 has let go, and shows its fault", func() bool { return one.Group("default").State == core.Faulty.String() })
	one.Host.Heal("eth1")
	tr.Whole("the interface failed and is back", "loadb2", planned...)
	tr.Steady("the interface is back", func() { time.Sleep(2 * time.Second) })
	tr.End()

	// Who lets go may not know yet who has taken it.
	toldHooks(tr, one, "active active of default on loadb1, was standby, holder loadb1")
	toldHooks(tr, one, "fault fault of default on loadb1, was active, holder (loadb2)?")
	toldHooks(tr, one, "standby standby of default on loadb1, was fault, holder (loadb2)?")
	toldHooks(tr, two, "active active of default on loadb2, was standby, holder loadb2")
	toldHooks(tr, two, "standby standby of default on loadb2, was active, holder (loadb1)?")
}
func toldFile(l *farm.Director) string { return l.Path("told") }

// priority waits until every living director knows another's priority, faults
// taken off.
func priority(tr *scenario.Trial, name string, want int) {
	tr.T.Helper()
	tr.Await(fmt.Sprintf("%s has the priority %d", name, want), func() bool {
		for _, l := range tr.Directors {
			s := l.Status()
			if s.Cluster == nil {
				return false
			}
			for _, m := range s.Cluster.Members {
				if m.Name == name && m.Priority != want {
					return false
				}
			}
		}
		return true
	})
}

// toldHooks waits until the hooks of a director wrote a line that begins so, a
// regular expression, and ends with a term and a reason.
func toldHooks(tr *scenario.Trial, l *farm.Director, begin string) {
	tr.T.Helper()
	line := regexp.MustCompile(`(?m)^` + begin + `, term [1-9]\d*: .+$`)
	tr.Await(l.Name+"'s hooks wrote "+line.String(), func() bool {
		b, _ := os.ReadFile(toldFile(l)) // not there yet: nothing was told
		return line.Match(b)
	})
}
