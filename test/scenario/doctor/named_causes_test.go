package doctor

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// setForAllHosts changes a sysctl that all network namespaces share, until the test ends.
func (f *faultyFarm) setForAllHosts(key, value string) {
	before := f.Host.Sysctl(key)
	f.T.Cleanup(func() { outsideOfHosts(f, "sysctl -w "+key+"="+before) })
	outsideOfHosts(f, "sysctl -w "+key+"="+value)
}

// TestStatusNamesCauses has three faults in turn for which the status must name the cause and not guess one.
func TestStatusNamesCauses(t *testing.T) {
	f := newFaultyFarm(t, false)
	await := func(text string) {
		t.Helper()
		names := func(p status.Problem) bool { return strings.Contains(p.Text+p.Cure, text) }
		if !scenario.Poll(time.Minute, func() bool { return slices.ContainsFunc(f.Status().Problems, names) }) {
			t.Fatalf("no problem has %q: %+v", text, f.Status().Problems)
		}
	}
	f.wildcardUDP("dr")
	await("from its own address")

	f.Reload("[check]\ninterval = \"1s\"\ntimeout = \"1s\"\n" + scenario.WebByDR)
	f.AwaitState("web", "192.168.0.101:80", status.StateUp)
	f.sh(f.Host, "iptables -t nat -A PREROUTING -p tcp --dport 80 -j DNAT --to-destination 192.168.0.103:81")
	load := f.Client.Load("http://192.168.0.105:80/", lab.Every(500*time.Millisecond))
	await("(DNAT) in the chain PREROUTING")
	load.Stop()

	// The kernel never drops the entries of established connections to make room.
	f.Host.Echo("tcp", ":7", "director")
	for range 2 {
		f.Client.Hold("tcp", "192.168.0.103:7", time.Minute)
	}
	const limit = "net.netfilter.nf_conntrack_max"
	f.setForAllHosts(limit, "1")
	await(limit + ": ")
	if !scenario.Poll(time.Minute, func() bool { return f.Status().Virtuals[0].Reals[0].Check.Void > 3 }) {
		t.Error("the checks are not void")
	}
	if r := f.Status().Virtuals[0].Reals[0]; r.State != status.StateUp {
		t.Errorf("the real server is %s: %s", r.State, r.Reason)
	}

	// Some kernels have the counters only in netlink.
	f.sh(f.Host, fmt.Sprintf("mount -t tmpfs none /proc/%d/task", f.Proc.PID()))
	time.Sleep(10 * time.Second)
	if r := f.Status().Virtuals[0].Reals[0]; r.State != status.StateUp {
		t.Errorf("without the file, the real server is %s: %s", r.State, r.Reason)
	}
	f.sh(f.Host, "grep -q nf_conntrack_netlink /proc/modules")
}
