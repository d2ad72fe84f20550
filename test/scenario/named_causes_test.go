package scenario

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

// setForAllHosts changes a sysctl that all network namespaces share, until the test ends.
func (f *faultyFarm) setForAllHosts(key, value string) {
	before := f.director.Sysctl(key)
	f.t.Cleanup(func() { outsideOfHosts(f, "sysctl -w "+key+"="+before) })
	outsideOfHosts(f, "sysctl -w "+key+"="+value)
}

// TestStatusNamesCauses has three faults in turn for which the status must name the cause and not guess one.
func TestStatusNamesCauses(t *testing.T) {
	f := newFaultyFarm(t, false)
	await := func(text string) {
		t.Helper()
		names := func(p status.Problem) bool { return strings.Contains(p.Text+p.Cure, text) }
		if !poll(time.Minute, func() bool { return slices.ContainsFunc(f.status().Problems, names) }) {
			t.Fatalf("no problem has %q: %+v", text, f.status().Problems)
		}
	}
	f.wildcardUDP("dr")
	await("from its own address")

	f.reload("[check]\ninterval = \"1s\"\ntimeout = \"1s\"\n" + webByDR)
	f.awaitState("web", "192.168.0.101:80", status.StateUp)
	f.sh(f.director, "iptables -t nat -A PREROUTING -p tcp --dport 80 -j DNAT --to-destination 192.168.0.103:81")
	load := f.client.Load("http://192.168.0.105:80/", lab.Every(500*time.Millisecond))
	await("(DNAT) in the chain PREROUTING")
	load.Stop()

	// The kernel never drops the entries of established connections to make room.
	f.director.Echo("tcp", ":7", "director")
	for range 2 {
		f.client.Hold("tcp", "192.168.0.103:7", time.Minute)
	}
	const limit = "net.netfilter.nf_conntrack_max"
	f.setForAllHosts(limit, "1")
	await(limit + ": ")
	if !poll(time.Minute, func() bool { return f.status().Virtuals[0].Reals[0].Check.Void > 3 }) {
		t.Error("the checks are not void")
	}
	if r := f.status().Virtuals[0].Reals[0]; r.State != status.StateUp {
		t.Errorf("the real server is %s: %s", r.State, r.Reason)
	}

	// Some kernels have the counters only in netlink.
	f.sh(f.director, fmt.Sprintf("mount -t tmpfs none /proc/%d/task", f.proc.PID()))
	time.Sleep(10 * time.Second)
	if r := f.status().Virtuals[0].Reals[0]; r.State != status.StateUp {
		t.Errorf("without the file, the real server is %s: %s", r.State, r.Reason)
	}
	f.sh(f.director, "grep -q nf_conntrack_netlink /proc/modules")
}

// TestTrackingAtItsLimit: unanswered flows keep the tracking table at its limit, and the kernel evicts them for new ones.
// That is no problem, and no excuse for a real server that dies.
func TestTrackingAtItsLimit(t *testing.T) {
	f := newFaultyFarm(t, false)
	f.start("[check]\ninterval = \"1s\"\ntimeout = \"1s\"\n" + webByDR)
	f.awaitState("web", web1+":80", status.StateUp)
	f.sh(f.director, "iptables -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT")
	f.setForAllHosts("net.netfilter.nf_conntrack_buckets", "1024")
	f.setForAllHosts("net.netfilter.nf_conntrack_max", "1024")
	f.director.SetSysctl("net.netfilter.nf_conntrack_checksum", "0") // a flood has none
	// The director has no route to these clients, so it doesn't answer.
	flows := lab.Flood{Via: f.director.MAC(), To: netip.MustParseAddrPort("192.168.0.103:9"), Flags: lab.SYN, N: 2000, Packets: 2000}
	lab.Eventually(t, "the table is at its limit", func() bool { // the kernel may just have evicted several flows at once
		f.client.Flood(flows)
		flows.First += flows.N
		n := f.director.Sysctl("net.netfilter.nf_conntrack_count")
		return n == "1024" || n == "1023"
	})
	f.nodes[0].Run("iptables", "-A", "INPUT", "-p", "tcp", "-j", "DROP")
	flows.PerSecond = 200
	f.client.Flood(flows)
	s := f.status()
	if r := real(s, "web", web1+":80"); r.State != status.StateDown || r.Check.Void > 0 {
		t.Errorf("the dead real server is %s after %d void checks: %s", r.State, r.Check.Void, r.Reason)
	}
	if slices.ContainsFunc(s.Problems, func(p status.Problem) bool { return strings.Contains(p.Text+p.Cure, "nf_conntrack_max") }) {
		t.Errorf("the status blames the table: %+v", s.Problems)
	}
}
