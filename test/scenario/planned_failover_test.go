package scenario

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// mark lets the directors mark the packets to a TCP port.
func (c *cluster) mark(iptables string, port, mark int) {
	for _, l := range c.lbs {
		l.host.Run(iptables, "-t", "mangle", "-A", "PREROUTING", "-p", "tcp", "--dport", fmt.Sprint(port),
			"-j", "MARK", "--set-mark", fmt.Sprint(mark))
	}
}

// TestFailoverKeepsPersistence moves the addresses when little of the persistence is left. A
// request on the new director renews it in full. UDP flows stay inactive there.
func TestFailoverKeepsPersistence(t *testing.T) {
	c := newCluster(t, 2)
	for _, h := range c.nodes {
		h.AddAddr("lo", vip6+"/128")
		h.Web(":81", h.Name)
		h.Web(":82", h.Name)
		h.Echo("udp", vip4+":53", h.Name)
	}
	c.mark("iptables", 81, 5)
	c.mark("ip6tables", 82, 6)
	const sticky = "\nscheduler = \"rr\"\npersistence = \"20s\""
	c.startServices(onBothNodes("web", `address = "192.168.0.105:80"`+sticky) +
		onBothNodes("web6", `address = "[fd00::105]:80"`+sticky) +
		onBothNodes("mark", "fwmark = 5\nfamily = \"ipv4\""+sticky) +
		onBothNodes("mark6", "fwmark = 6\nfamily = \"ipv6\""+sticky) +
		onBothNodes("dns", "address = \"192.168.0.105:53\"\nprotocol = \"udp\""))
	time.Sleep(2 * time.Second)
	servers := func() (names []string) {
		for _, url := range []string{"192.168.0.105:80", "[fd00::105]:80", "192.168.0.105:81", "[fd00::105]:82"} {
			name, err := c.client.Get("http://"+url+"/", 3*time.Second)
			if err != nil {
				t.Fatal(err)
			}
			names = append(names, name)
		}
		return names
	}
	before := fmt.Sprint(servers())
	time.Sleep(12 * time.Second)
	for range 10 {
		newFlow(t, c.client, vip4+":53").ask()
	}
	c.failover("loadb2")
	time.Sleep(500 * time.Millisecond)

	if active, inactive := c.lbs[1].counts("dns"); active != 0 || inactive != 10 {
		t.Errorf("10 UDP flows count as %d active and %d inactive", active, inactive)
	}
	if after := fmt.Sprint(servers()); after != before {
		t.Errorf("the client had %s, and now has %s", before, after)
	}
	templates := 0
	for line := range strings.Lines(connectionsOf(t, c.lbs[1].host)) {
		if f := strings.Fields(line); f[2] == "0000" {
			templates++
			if left, _ := strconv.Atoi(f[8]); left < 17 {
				t.Errorf("just after a request, this is left of a persistence of 20 s: %s", line)
			}
		}
	}
	if templates != 4 {
		t.Errorf("%d templates, want 4", templates)
	}
}

// lateFailover moves the address under new connections, which the successor receives only
// a second after the move. None may break.
func (c *cluster) lateFailover(when string, to *lb) {
	c.t.Helper()
	from := c.lbs[1-slices.Index(c.lbs, to)]
	release := from.holdStream()
	held := c.holdMany(20, "192.168.0.105:7")
	// With the look at the clients, the stream would be silent for nearly so long that the directors give it up.
	if out, code := tryOn(c.t, from.host, "failover", "--force", "--to", to.name, "--socket", from.socket()); code != 0 {
		c.t.Errorf("failover to %s: exit %d: %s", to.name, code, out)
	}
	time.Sleep(time.Second)
	release()
	time.Sleep(8 * time.Second)
	noneBroken(c.t, when, held)
}

// holdStream keeps what a director sends on the cluster's TCP port in a queue, until the result is called. If it were
// dropped, TCP's back-off would decide when it arrives.
func (l *lb) holdStream() (release func()) {
	tc := func(args string) { l.host.Run(strings.Fields("tc " + args)...) }
	tc("qdisc add dev eth0 root handle 1: prio bands 2 priomap" + strings.Repeat(" 0", 16))
	tc("qdisc add dev eth0 parent 1:2 handle 2: plug limit 1000000")
	for _, port := range []string{"sport", "dport"} {
		tc("filter add dev eth0 parent 1: protocol ip u32 match ip protocol 6 0xff match ip " + port + " 7946 0xffff flowid 1:2")
	}
	return func() {
		tc("qdisc change dev eth0 parent 1:2 handle 2: plug release_indefinite")
		tc("qdisc del dev eth0 root")
	}
}

// TestPersistenceBesideOtherServices has a persistent and a hashed service, which want
// sloppy_tcp, beside one that it harms. A planned failover breaks no connection, and
// after the death of a director, those of the hashed service still survive.
func TestPersistenceBesideOtherServices(t *testing.T) {
	c := newCluster(t, 2)
	for _, h := range c.nodes {
		h.Echo("tcp", ":8", h.Name)
	}
	c.startServices(onBothNodes("echo", echoService) +
		onBothNodes("hashed", "address = \"192.168.0.105:8\"\nscheduler = \"mh\"\n"+mhFlags) +
		onBothNodes("web", "address = \"192.168.0.105:80\"\npersistence = \"5m\""))
	c.lbs[1].host.SetSysctl("net.ipv4.vs.sloppy_tcp", "1") // as an earlier version left it
	time.Sleep(3 * time.Second)
	c.lateFailover("planned", c.lbs[1])

	c.lbs[0].dropStream()
	held := c.holdMany(20, "192.168.0.105:8")
	c.lbs[1].die()
	time.Sleep(5 * time.Second)
	noneBroken(t, "unplanned", held)
}

// TestFailoverOfMarksAndFTP has new connections whose service is hard to tell from the kernel's
// list: the same real servers behind two firewall marks, and a data connection of FTP.
func TestFailoverOfMarksAndFTP(t *testing.T) {
	c := newCluster(t, 2)
	for _, h := range c.nodes {
		h.Echo("tcp", ":8", h.Name)
	}
	c.mark("iptables", 7, 5)
	c.mark("iptables", 8, 6)
	c.startServices(listedVIP + onBothNodes("five", "fwmark = 5\nfamily = \"ipv4\"") + onBothNodes("six", "fwmark = 6\nfamily = \"ipv4\""))
	lab.Eventually(t, "loadb2 has all connections", c.lbs[1].hasAll)
	held := append(c.holdMany(4, vip4+":7"), c.holdMany(6, vip4+":8")...)
	c.failoverAndWait("loadb2")
	time.Sleep(8 * time.Second)
	five, _ := c.lbs[1].counts("five")
	six, _ := c.lbs[1].counts("six")
	if five != 4 || six != 6 {
		t.Errorf("the marks have %d and %d connections, want 4 and 6", five, six)
	}
	noneBroken(t, "two marks", held)

	for i, l := range c.lbs {
		l.reload(c.head(i) + listedVIP + onBothNodes("ftp", "address = \"192.168.0.105:21\"\npersistence = \"5m\""))
		c.nodes[i].Echo("tcp", ":50000", c.nodes[i].Name)
	}
	time.Sleep(time.Second)
	data := c.client.Hold("tcp", vip4+":50000")
	c.failover("loadb1")
	time.Sleep(5 * time.Second)
	if r := data.Stop(); r.Broken != nil || r.Silence > time.Second {
		t.Errorf("data connection of FTP: %v", r)
	}

	// The template of a mark has port 0, and the real server another one. The whole table has the real server's.
	c.mark("iptables", 9, 9)
	for i, l := range c.lbs {
		nat := onBothNodes("nine", "fwmark = 9\nfamily = \"ipv4\"\nforward = \"nat\"\npersistence = \"5m\"")
		l.reload(c.head(i) + listedVIP + strings.NewReplacer(`.101"`, `.101:7"`, `.102"`, `.102:7"`).Replace(nat))
	}
	time.Sleep(time.Second)
	c.lbs[1].stop()
	_, _ = c.client.Dial("tcp", vip4+":9", 100*time.Millisecond) // the answer bypasses the director
	time.Sleep(time.Second)
	c.lbs[1].start(mustRead(t, c.lbs[1].config()))
	lab.Eventually(t, "loadb2 has all connections", c.lbs[1].hasAll)
	list := c.lbs[1].host.Run("ipvsadm", "-Ln", "-f", "9", "--persistent-conn")
	if !regexp.MustCompile(`:7 +1 +1 `).MatchString(list) {
		t.Errorf("no real server has the client's template:\n%s", list)
	}
}
