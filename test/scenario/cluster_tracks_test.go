package scenario

import (
	"fmt"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/test/internal/farm"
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
	tr := newTrial(c)
	c.Net.Host("gateway", "192.168.0.9/24")
	one, two := c.Directors[0], c.Directors[1]
	for i, l := range c.Directors {
		l.Host.Attach("outside", "eth1", fmt.Sprintf("10.1.0.%d/24", 1+i))
		farm.WriteFile(t, watchedFile(l), "", 0o644)
		farm.WriteFile(t, hookFile(l), fmt.Sprintf(hook, toldFile(l)), 0o644)
	}
	// One after the other: where an operator put the address, it stays through
	// soft faults, and StartWith may be that operator.
	for i, l := range c.Directors {
		l.Start(c.File(i, relaxed+fmt.Sprintf(tracked, watchedFile(l), hookFile(l))))
		tr.whole(l.Name+" starts", "loadb1")
	}
	tr.tutorialTraffic()

	if err := os.Remove(watchedFile(one)); err != nil {
		t.Fatal(err)
	}
	tr.whole("the command fails", "loadb2", planned...)
	tr.logged(one, "to=releasing", "code="+string(core.Degraded), "command /usr/bin/test fails; loadb2 is healthier")
	tr.priority("loadb1", 80)
	farm.WriteFile(t, watchedFile(one), "", 0o644)
	tr.priority("loadb1", 100)
	tr.steady("the command is well again", func() { time.Sleep(2 * time.Second) })

	two.Host.Run("iptables", "-I", "INPUT", "-s", "192.168.0.9", "-j", "DROP")
	tr.whole("the gateway is silent", "loadb1", planned...)
	tr.logged(two, "to=releasing", "code="+string(core.Degraded), "gateway 192.168.0.9 doesn't answer")
	two.Host.Run("iptables", "-F", "INPUT")
	tr.priority("loadb2", 90)

	one.Host.Cut("eth1")
	tr.awaitMove("loadb2")
	tr.logged(one, "to=releasing", "code="+string(core.HardFault), "eth1 is down")
	tr.await("loadb1 has let go, and shows its fault", func() bool { return one.Group("default").State == core.Faulty.String() })
	one.Host.Heal("eth1")
	tr.whole("the interface failed and is back", "loadb2", planned...)
	tr.steady("the interface is back", func() { time.Sleep(2 * time.Second) })
	tr.end()

	// Who lets go may not know yet who has taken it.
	tr.toldHooks(one, "active active of default on loadb1, was standby, holder loadb1")
	tr.toldHooks(one, "fault fault of default on loadb1, was active, holder (loadb2)?")
	tr.toldHooks(one, "standby standby of default on loadb1, was fault, holder (loadb2)?")
	tr.toldHooks(two, "active active of default on loadb2, was standby, holder loadb2")
	tr.toldHooks(two, "standby standby of default on loadb2, was active, holder (loadb1)?")
}

func watchedFile(l *farm.Director) string { return l.Path("watched") }
func hookFile(l *farm.Director) string    { return l.Path("hook") }
func toldFile(l *farm.Director) string    { return l.Path("told") }

// priority waits until every living director knows another's priority, faults
// taken off.
func (tr *trial) priority(name string, want int) {
	tr.T.Helper()
	tr.await(fmt.Sprintf("%s has the priority %d", name, want), func() bool {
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
func (tr *trial) toldHooks(l *farm.Director, begin string) {
	tr.T.Helper()
	line := regexp.MustCompile(`(?m)^` + begin + `, term [1-9]\d*: .+$`)
	tr.await(l.Name+"'s hooks wrote "+line.String(), func() bool {
		b, _ := os.ReadFile(toldFile(l)) // not there yet: nothing was told
		return line.Match(b)
	})
}
