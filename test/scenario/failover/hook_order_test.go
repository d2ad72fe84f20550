package failover

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// The hooks route the VIP, and the standby's is slower. A short silence moves the VIP there, and preemption moves it back.
func TestPreemptionWaitsForHook(t *testing.T) {
	c := farm.NewCluster(t, 2)
	one, two := c.Directors[0], c.Directors[1]
	calls := one.Save("calls", "")
	c.StartWith(func(i int) string {
		d := c.Directors[i]
		hook := d.Save("hook", fmt.Sprintf("sleep %d\necho %s >>%q\n", 1+7*i, d.Name, calls))
		keys := fmt.Sprintf("\npreempt = true\npreempt_delay = \"1s\"\n[cluster.hooks]\nactive = [\"/bin/sh\", %q]\ntimeout = \"1m\"", hook)
		return c.Head(i, farm.Witnessed+keys) + scenario.OnBothNodes("web", `address = "192.168.0.105:80"`)
	})
	time.Sleep(10 * time.Second)
	farm.WriteFile(t, calls, "", 0o644)

	one.Host.LossOut(100)
	lab.Eventually(t, "the standby has the VIP", two.HoldsVIP)
	one.Host.LossOut(0)
	time.Sleep(15 * time.Second)
	c.AwaitHolder(one.Name)
	if got, want := strings.Fields(farm.ReadFile(t, calls)), two.Name+" "+one.Name; strings.Join(got, " ") != want {
		t.Errorf("the hooks ended in the order %q, want %q", got, want)
	}

	// A stop waits for nothing.
	two.Save("hook", "exit 0\n")
	one.Save("hook", "exec sleep 50\n")
	scenario.ForceFailover(c, two.Name)
	scenario.ForceFailover(c, one.Name)
	one.Proc.Signal(os.Interrupt)
	lab.Within(t, 2*time.Second, "the standby has the VIP after a stop", two.HoldsVIP)
}

// A hook that can't move the route gives the VIPs back. Its command must not wait for the hook itself.
func TestHookGivesVIPsBack(t *testing.T) {
	for _, command := range []string{"failover", "withdraw"} {
		t.Run(command, func(t *testing.T) {
			c, one, two := startWithHooks(t)
			two.Save("hook", "sleep 2\n"+strings.Join(two.Argv(command), " ")+"\nexit 0\n")
			time.Sleep(10 * time.Second)

			scenario.ForceFailover(c, two.Name)
			lab.Within(t, 6*time.Second, "the first director has the VIP again", one.HoldsVIP)
		})
	}
}

// An operator's command waits for the hook, like preemption.
func TestFailoverWaitsForHook(t *testing.T) {
	c, one, two := startWithHooks(t)
	time.Sleep(10 * time.Second)
	calls := one.Save("calls", "")
	one.Save("hook", fmt.Sprintf("echo %s >>%q\n", one.Name, calls))
	two.Save("hook", fmt.Sprintf("sleep 8\necho %s >>%q\n", two.Name, calls))

	scenario.ForceFailover(c, two.Name)
	two.WantExit(0, "failover")
	time.Sleep(10 * time.Second)
	if got, want := farm.ReadFile(t, calls), two.Name+"\n"+one.Name+"\n"; got != want {
		t.Errorf("the hooks ended in the order %q, want %q", got, want)
	}
}

// startWithHooks starts a pair whose active hooks run the file "hook" of each director.
func startWithHooks(t *testing.T) (c *farm.Cluster, one, two *farm.Director) {
	c = farm.NewCluster(t, 2)
	c.StartWith(func(i int) string {
		hooks := fmt.Sprintf("\n[cluster.hooks]\nactive = [\"/bin/sh\", %q]", c.Directors[i].Save("hook", "exit 0\n"))
		return c.Head(i, farm.Witnessed+hooks) + scenario.OnBothNodes("web", `address = "192.168.0.105:80"`)
	})
	return c, c.Directors[0], c.Directors[1]
}
