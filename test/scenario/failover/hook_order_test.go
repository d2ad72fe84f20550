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
