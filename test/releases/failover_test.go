package releases

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestMaintenanceBesideRelease has a preferred director of this tree and one of 0.4, which knows nothing of abilities.
func TestMaintenanceBesideRelease(t *testing.T) {
	builds.Need(t, "0.4")
	c := newPair(t)
	for i, release := range []string{thisTree, builds.Commit("0.4")} {
		d := c.Directors[i]
		d.Host.Web(":80", d.Name)
		keys := fmt.Sprintf("priority = %d\npreempt = true\n", 150-50*i)
		start(d, release, farm.ClusterTable(d.Name, c.Key, "192.0.2.1", "192.0.2.2")+keys+vipTable)
	}
	current, old := c.Directors[0], c.Directors[1]
	load := c.Client.Load("http://192.0.2.10/", lab.Every(50*time.Millisecond), lab.ServedByDirectors())
	run := func(d *farm.Director, ok bool, text string, holder *farm.Director, args ...string) {
		t.Helper()
		out, code := d.Try(args...)
		time.Sleep(10 * time.Second)
		if (code == 0) != ok || !strings.Contains(out, text) || !holder.HoldsVIP() || current.HoldsVIP() == old.HoldsVIP() {
			t.Fatalf("%s: ipvsd %v: exit status %d; %s has the VIP: %v\n%s", d.Name, args, code, holder.Name, holder.HoldsVIP(), out)
		}
	}
	run(current, true, "it runs a release before 0.5", current, "status", "--json")
	run(current, false, "lb2 runs a release before 0.5", current, "withdraw", "lb2")
	run(current, true, "was not checked", old, "withdraw")
	run(old, false, "lb1 cannot take over", old, "failover")
	old.Proc.Signal(os.Interrupt)
	lab.Eventually(t, "the withdrawn director serves rather than nobody", current.HoldsVIP)
	_ = old.Proc.Wait(10 * time.Second)
	if out, code := current.Try("withdraw", "lb2"); code != 0 || !strings.Contains(out, "upgrade it before you start it") {
		t.Fatalf("ipvsd withdraw of a stopped director: exit status %d\n%s", code, out)
	}
	current.Must("announce", "lb2")
	old.Launch()
	lab.Eventually(t, "the VIP leaves it again", old.HoldsVIP)
	run(current, true, "", current, "announce")
	run(old, true, "", old, "failover")
	if r := load.Stop(); len(r.Failed) > 0 {
		t.Errorf("%v", r)
	}
}

// The failover command of 0.10 doesn't allow for the time that this tree waits for a hook.
func TestFailoverOfReleaseWhileHookHangs(t *testing.T) {
	builds.Need(t, "0.10")
	c := newPair(t)
	current, old := c.Directors[0], c.Directors[1]
	const hooks = "[cluster.hooks]\nactive = [\"/bin/sh\", \"-c\", \"exec sleep 90\"]\ntimeout = \"2m\"\n"
	start(current, thisTree, farm.ClusterTable(current.Name, c.Key, "192.0.2.1", "192.0.2.2")+hooks+vipTable)
	lab.Eventually(t, "lb1 has the VIP", current.HoldsVIP)
	start(old, builds.Commit("0.10"), farm.ClusterTable(old.Name, c.Key, "192.0.2.1", "192.0.2.2")+hooks+vipTable)
	time.Sleep(10 * time.Second)

	old.Must("failover")
	if !old.HoldsVIP() {
		t.Errorf("%s lacks the VIP after its command", old.Name)
	}
}
