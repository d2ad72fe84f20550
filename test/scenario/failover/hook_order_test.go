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
	c, one, two := startWithHooks(t, farm.Witnessed+"\npreempt = true\npreempt_delay = \"1s\"", `timeout = "1m"`)
	time.Sleep(10 * time.Second)
	calls := one.Save("calls", "")
	for i, d := range c.Directors {
		d.Save("hook", fmt.Sprintf("sleep %d\necho %s >>%q\n", 1+7*i, d.Name, calls))
	}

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
	for _, call := range []struct{ name, prefix, command string }{
		{"failover", "", "failover"},
		{"withdraw", "", "withdraw"},
		{"new session", "setsid -fw ", "failover"},
	} {
		t.Run(call.name, func(t *testing.T) {
			c, one, two := startWithHooks(t, farm.Witnessed, "")
			two.Save("hook", "sleep 2\n"+call.prefix+strings.Join(two.Argv(call.command), " ")+"\nexit 0\n")
			time.Sleep(10 * time.Second)

			scenario.ForceFailover(c, two.Name)
			lab.Within(t, 6*time.Second, "the first director has the VIP again", one.HoldsVIP)
		})
	}
}

// An operator's command waits for the hook, like preemption.
func TestFailoverWaitsForHook(t *testing.T) {
	c, one, two := startWithHooks(t, farm.Witnessed, "")
	time.Sleep(10 * time.Second)
	calls := one.Save("calls", "")
	one.Save("hook", fmt.Sprintf("echo %s >>%q\n", one.Name, calls))
	two.Save("hook", fmt.Sprintf("sleep 8\necho %s >>%q\n", two.Name, calls))

	scenario.ForceFailover(c, two.Name)
	if out, want := two.WantExit(0, "failover"), "s for the active hook of "+two.Name; !strings.Contains(out, want) {
		t.Errorf("the command printed %q, want %q in it", out, want)
	}
	time.Sleep(10 * time.Second)
	if got, want := farm.ReadFile(t, calls), two.Name+"\n"+one.Name+"\n"; got != want {
		t.Errorf("the hooks ended in the order %q, want %q", got, want)
	}
}

// The last command wins, although the move of the interrupted one is still waiting.
func TestAnnounceAfterInterruptedWithdraw(t *testing.T) {
	_, two := startWithHangingHook(t)
	if out, err := two.Host.Try(append([]string{"timeout", "4"}, two.Argv("withdraw")...)...); err == nil {
		t.Fatalf("the command didn't wait for the hook: %s", out)
	}
	two.Must("announce")
	time.Sleep(15 * time.Second)
	for _, m := range two.Status().Cluster.Members {
		if m.Withdrawn != "" {
			t.Errorf("%s is withdrawn: %s", m.Name, m.Withdrawn)
		}
	}
}

// A forced move overtakes a command that waits for the hook. That command has nothing left to wait for.
func TestWaitForHookEndsWithMove(t *testing.T) {
	one, two := startWithHangingHook(t)
	force := time.AfterFunc(3*time.Second, func() { _, _ = two.Host.Try(two.Argv("failover", "--force")...) })
	defer force.Stop()
	began := time.Now()
	out := one.WantExit(0, "failover")
	if took := time.Since(began); took > 6*time.Second || !one.HoldsVIP() {
		t.Errorf("the command took %v, want the VIP and its end within 6 s: %s", took, out)
	}
}

// startWithHangingHook returns a pair in which the second director has just got the VIP, and its hook doesn't end.
func startWithHangingHook(t *testing.T) (one, two *farm.Director) {
	c, one, two := startWithHooks(t, farm.Witnessed, "")
	time.Sleep(10 * time.Second)
	two.Save("hook", "exec sleep 50\n")
	scenario.ForceFailover(c, two.Name)
	return one, two
}

// startWithHooks starts a pair whose active hooks run the file "hook" of each director.
func startWithHooks(t *testing.T, clusterKeys, hookKeys string) (c *farm.Cluster, one, two *farm.Director) {
	c = farm.NewCluster(t, 2)
	c.StartWith(func(i int) string {
		hooks := fmt.Sprintf("\n[cluster.hooks]\nactive = [\"/bin/sh\", %q]\n%s", c.Directors[i].Save("hook", "exit 0\n"), hookKeys)
		return c.Head(i, clusterKeys+hooks) + scenario.OnBothNodes("web", `address = "192.168.0.105:80"`)
	})
	return c, c.Directors[0], c.Directors[1]
}
