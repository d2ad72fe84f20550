package checks

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// commandSays runs a command on the director's socket, and wants an exit status and some words.
func commandSays(f *farm.Farm, command string, want int, words ...string) {
	f.T.Helper()
	scenario.Says(f.T, f.WantExit(want, strings.Fields(command)...), words...)
}

// pathLimit is how long a change may take until the checks notice it.
const pathLimit = 10 * time.Second

// pathFile is quick's file with another forwarding method and path.
func pathFile(method, path string, ipv6 bool) string {
	text := farm.WebFile(fmt.Sprintf("scheduler = \"rr\"\nforward = %q", method), farm.Real1, farm.Real2)
	text = strings.Replace(text, `type = "http"`, fmt.Sprintf("type = \"http\"\npath = %q", path), 1)
	if ipv6 {
		return scenario.InIPv6(text)
	}
	return text
}

// checkLines are the lines of the table that are for checks.
func checkLines(f *farm.Farm) string {
	var lines []string
	for line := range strings.Lines(f.Table()) {
		if strings.Contains(line, " -f ") {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return strings.Join(lines, "\n")
}

// TestPathVIP checks real servers through the forwarding method, on a director
// that has the VIP itself: a web node that clients can't reach by the VIP is
// dead, though its own address answers.
func TestPathVIP(t *testing.T) { scenario.EachMode(t, false, pathLife) }

func TestPathVIPOtherFamily(t *testing.T) {
	scenario.EachMode(t, true, pathLife)
}

func pathLife(t *testing.T, method string, ipv6 bool) {
	f := farm.New(t, 2)
	vip, width, iptables, device := farm.VIP4, 32, "iptables", "lo"
	if ipv6 {
		vip, width, iptables = farm.VIP6, 128, "ip6tables"
	}
	webs := f.StartWebs()
	switch {
	case method == "nat":
		f.RouteForNAT()
	case method == "tun":
		device = map[bool]string{false: "tunl0", true: "ip6tnl0"}[ipv6]
		f.SetUpNodes(method, vip)
	default:
		f.SetUpNodes(method, vip)
	}
	one, two := f.Node(0, ipv6), f.Node(1, ipv6)
	through := pathFile(method, "vip", ipv6)
	state := func(addr, state string) {
		t.Helper()
		f.AwaitState("web", addr, state)
	}

	f.StartReady(through)
	state(one, status.StateUp)
	state(two, status.StateUp)
	lines := checkLines(f)
	if n := strings.Count(lines, "-A -f "); n != 2 || strings.Count(lines, "\n") != 3 {
		t.Errorf("want two services of one real server for the checks:\n%s", lines)
	}
	load := f.Client.Load("http://" + scenario.Target(vip, 80) + "/")
	pathTold(f, two, lines)
	if !load.WaitFor(func(r lab.Report) bool { return r.Servers["web1"].Count > 0 && r.Servers["web2"].Count > 0 }, pathLimit) {
		t.Errorf("clients: %v", load.Report())
	}

	// Dead and back, as with any path.
	webs[0].Close()
	state(one, status.StateDown)
	webs[0].Reopen()
	state(one, status.StateUp)
	load.Stop()

	if method != "nat" { // there the node's own address is what clients reach
		address := fmt.Sprintf("%s/%d", vip, width)
		f.Nodes[0].DelAddr(device, address)
		state(one, status.StateDown)
		f.Nodes[1].Run(iptables, "-I", "INPUT", "-d", vip, "-p", "tcp", "--dport", "80", "-j", "DROP")
		state(two, status.StateDown)

		f.Reload(pathFile(method, "direct", ipv6))
		state(one, status.StateUp)
		state(two, status.StateUp)
		if left := checkLines(f); left != "" {
			t.Errorf("with path direct the kernel still has\n%s", left)
		}
		f.Write(through)
		commandSays(f, "apply", 1, "would lose all its working real servers")
		commandSays(f, "apply --force", 0)
		state(one, status.StateDown)
		state(two, status.StateDown)
		f.Nodes[0].AddAddr(device, address)
		f.Nodes[1].Run(iptables, "-F", "INPUT")
		state(one, status.StateUp)
		state(two, status.StateUp)
		if again := checkLines(f); again != lines {
			t.Errorf("other services for the same checks:\n%s\nbefore\n%s", again, lines)
		}
	}

	// A crash and a restart adopt them; without the key they go, also if it left
	// the file meanwhile.
	f.Proc.Kill()
	f.LaunchReady()
	if out := f.Proc.Output(); strings.Contains(out, " -f ") || checkLines(f) != lines {
		t.Errorf("the restart changed what the checks go by:\n%s\n%s", out, checkLines(f))
	}
	f.Proc.Kill()
	f.StartReady(pathFile(method, "direct", ipv6))
	lab.Eventually(t, "nothing of the checks is left", func() bool { return checkLines(f) == "" })
}

// pathTold is what the commands say of checks that go to the VIP.
func pathTold(f *farm.Farm, addr, lines string) {
	t := f.T
	t.Helper()
	s := f.Status()
	if len(s.Virtuals) != 1 || s.Kernel.Foreign != 0 || s.Kernel.Error != "" {
		t.Errorf("status: %d virtual services, %d foreign, %q", len(s.Virtuals), s.Kernel.Foreign, s.Kernel.Error)
	}
	for kind, n := range s.Kernel.Drifts {
		if n != 0 {
			t.Errorf("drift: %d %s", n, kind)
		}
	}
	f.WantExit(0, "plan", "-c", f.Config())
	out, code := farm.TryOn(f.T, f.Host, "probe", "web", addr, "-c", f.Config())
	mark := regexp.MustCompile(`path vip: mark (0x[0-9a-f]+) forwards it to`).FindStringSubmatch(out)
	if code != 0 || mark == nil || !strings.Contains(out, "Test Page") {
		t.Errorf("probe: exit %d\n%s", code, out)
	} else if n := new(uint32); true {
		if _, err := fmt.Sscanf(mark[1], "%v", n); err != nil || !strings.Contains(lines, fmt.Sprintf("-A -f %d ", *n)) {
			t.Errorf("probe's mark %s isn't in\n%s", mark[1], lines)
		}
	}
	if metrics := f.Host.Run("curl", "-sf", "http://127.0.0.1:9117/metrics"); strings.Contains(metrics, "fwmark") {
		t.Error("metrics tell of the checks' virtual services")
	}
}

// TestPathVIPKinds checks through the forwarding method by what isn't one TCP
// connection of the checker's own loop: datagrams, SCTP, redirects. Its real
// server is behind another interface than the clients, one that comes later than
// the director and drops what comes from the wrong side.
func TestPathVIPKinds(t *testing.T) {
	f := farm.New(t, 0)
	f.Host.SetSysctl("net.ipv4.conf.default.rp_filter", "1")
	inner := f.Net.Bare("inner").Attach("inside", "eth0", "10.0.0.11/24")
	inner.SetSysctl("net.ipv4.conf.all.arp_ignore", "1")
	inner.SetSysctl("net.ipv4.conf.all.arp_announce", "2")
	inner.AddAddr("lo", "192.168.0.105/32")
	inner.Web(":80", "inner").Page(farm.TestPage, 200, farm.TestBody)
	inner.Echo("udp", "192.168.0.105:7", "inner")
	inner.Echo("sctp", ":3868", "inner")
	virtuals := map[string]string{
		"80":   `check = { type = "http", request = "/ldirector.html", follow_redirects = true }`,
		"7":    `protocol = "udp"` + "\n" + `check = { type = "udp", send = "hello", expect = "inner hello" }`,
		"3868": `protocol = "sctp"`,
	}
	file := "[check]\npath = \"vip\"\ninterval = \"500ms\"\ntimeout = \"2s\"\n"
	for port, more := range virtuals {
		file += fmt.Sprintf("[[virtual]]\nname = %q\naddress = \"192.168.0.105:%s\"\nreal = [{ address = \"10.0.0.11\" }]\n%s\n", port, port, more)
	}
	all := func(state string) {
		t.Helper()
		for port := range virtuals {
			f.AwaitState(port, "10.0.0.11:"+port, state)
		}
	}
	f.StartReady(file)
	all(status.StateDown)
	f.Host.Attach("inside", "eth1", "10.0.0.103/24")
	all(status.StateUp)
	for key, want := range map[string]string{
		"eth1.accept_local": "1", "eth1.rp_filter": "2", "eth0.accept_local": "0", "all.accept_local": "0",
	} {
		if got := f.Host.Sysctl("net.ipv4.conf." + key); got != want {
			t.Errorf("%s is %s, want %s", key, got, want)
		}
	}
	inner.DelAddr("lo", "192.168.0.105/32")
	all(status.StateDown)
	inner.AddAddr("lo", "192.168.0.105/32")
	all(status.StateUp)

	// Somebody empties the table: a check that finds no service for it says
	// nothing of the server, so nobody is taken for dead.
	downs := strings.Count(f.Proc.Output(), "real server is down")
	f.Host.Run("ipvsadm", "-C")
	f.AwaitTable("-A -t 192.168.0.105:80 -s wlc")
	before := farm.FindReal(f.Status(), "80", "10.0.0.11:80").Check.Good
	f.Await("checks go on", func(s status.Status) bool {
		return farm.FindReal(s, "80", "10.0.0.11:80").Check.Good > before+3
	})
	if strings.Count(f.Proc.Output(), "real server is down") != downs {
		t.Error("a wiped table was taken for dead servers")
	}
}

// TestPathVIPCluster has a cluster in which the active director and the standby
// check through the forwarding method: both see a node with the VIP as alive and
// one without it as dead, before and after each change of roles.
func TestPathVIPCluster(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartWith(func(i int) string {
		return strings.Replace(c.File(i, scenario.Relaxed), `type = "http"`, "type = \"http\"\npath = \"vip\"", 1)
	})
	both := func(state string) {
		t.Helper()
		for _, l := range c.Directors {
			for name, addr := range map[string]string{"web": "192.168.0.101:80", "echo": "192.168.0.101:7"} {
				lab.Eventually(t, l.Name+" sees "+name+" "+state, func() bool {
					return farm.FindReal(l.Status(), name, addr).State == state
				})
			}
		}
	}
	both(status.StateUp)
	for i, holder := range []string{"loadb2", "loadb1"} {
		next := c.Directors[1-i]
		c.Nodes[0].DelAddr("lo", "192.168.0.105/32")
		both(status.StateDown)
		lab.Eventually(t, holder+" is active", func() bool {
			if !next.Status().Active {
				next.Try("failover", "--to", holder)
			}
			return next.Status().Active
		})
		c.AwaitHolder(holder)
		// Nothing happens then, which takes a few checks to see.
		before := leastChecks(c)
		lab.Eventually(t, "each has checked again", func() bool { return leastChecks(c) >= before+3 })
		both(status.StateDown)
		c.Nodes[0].AddAddr("lo", "192.168.0.105/32")
		both(status.StateUp)
	}
}

// leastChecks is how many checks the least busy director has made of web1's page.
func leastChecks(c *farm.Cluster) uint64 {
	least := ^uint64(0)
	for _, l := range c.Directors {
		check := farm.FindReal(l.Status(), "web", "192.168.0.101:80").Check
		least = min(least, check.Good+check.Bad)
	}
	return least
}
