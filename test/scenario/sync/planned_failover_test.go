package sync

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestFailoverKeepsPersistence moves the addresses when little of the persistence is left. A
// request on the new director renews it in full. UDP flows stay inactive there.
func TestFailoverKeepsPersistence(t *testing.T) {
	c := farm.NewCluster(t, 2)
	for _, h := range c.Nodes {
		h.AddAddr("lo", farm.VIP6+"/128")
		h.Web(":81", h.Name)
		h.Web(":82", h.Name)
		h.Echo("udp", farm.VIP4+":53", h.Name)
	}
	markPort(c, "iptables", 81, 5)
	markPort(c, "ip6tables", 82, 6)
	const sticky = "\nscheduler = \"rr\"\npersistence = \"20s\""
	c.StartServices(scenario.OnBothNodes("web", `address = "192.168.0.105:80"`+sticky) +
		scenario.OnBothNodes("web6", `address = "[fd00::105]:80"`+sticky) +
		scenario.OnBothNodes("mark", "fwmark = 5\nfamily = \"ipv4\""+sticky) +
		scenario.OnBothNodes("mark6", "fwmark = 6\nfamily = \"ipv6\""+sticky) +
		scenario.OnBothNodes("dns", "address = \"192.168.0.105:53\"\nprotocol = \"udp\""))
	time.Sleep(2 * time.Second)
	servers := func() (names []string) {
		for _, url := range []string{"192.168.0.105:80", "[fd00::105]:80", "192.168.0.105:81", "[fd00::105]:82"} {
			name, err := c.Client.Get("http://"+url+"/", 3*time.Second)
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
		scenario.NewFlow(t, c.Client, farm.VIP4+":53").Ask()
	}
	scenario.ForceFailover(c, "loadb2")
	time.Sleep(500 * time.Millisecond)

	if active, inactive := c.Directors[1].Connections("dns"); active != 0 || inactive != 10 {
		t.Errorf("10 UDP flows count as %d active and %d inactive", active, inactive)
	}
	if after := fmt.Sprint(servers()); after != before {
		t.Errorf("the client had %s, and now has %s", before, after)
	}
	templates := 0
	for line := range strings.Lines(scenario.ConnectionsOf(t, c.Directors[1].Host)) {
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
func lateFailover(c *farm.Cluster, when string, to *farm.Director) {
	c.T.Helper()
	from := c.Directors[1-slices.Index(c.Directors, to)]
	release := holdStream(from)
	held := scenario.HoldMany(c, 20, "192.168.0.105:7")
	// With the look at the clients, the stream would be silent for nearly so long that the directors give it up.
	from.WantExit(0, "failover", "--force", "--to", to.Name)
	time.Sleep(time.Second)
	release()
	time.Sleep(8 * time.Second)
	scenario.NoneBroken(c.T, when, held)
}

// holdStream keeps what a director sends on the cluster's TCP port in a queue, until the result is called. If it were
// dropped, TCP's back-off would decide when it arrives.
func holdStream(l *farm.Director) (release func()) {
	tc := func(args string) { l.Host.Run(strings.Fields("tc " + args)...) }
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
	c := farm.NewCluster(t, 2)
	for _, h := range c.Nodes {
		h.Echo("tcp", ":8", h.Name)
	}
	c.StartServices(scenario.OnBothNodes("echo", scenario.EchoService) +
		scenario.OnBothNodes("hashed", "address = \"192.168.0.105:8\"\nscheduler = \"mh\"\n"+scenario.MHFlags) +
		scenario.OnBothNodes("web", "address = \"192.168.0.105:80\"\npersistence = \"5m\""))
	c.Directors[1].Host.SetSysctl("net.ipv4.vs.sloppy_tcp", "1") // as an earlier version left it
	time.Sleep(3 * time.Second)
	lateFailover(c, "planned", c.Directors[1])

	scenario.DropStream(c.Directors[0])
	held := scenario.HoldMany(c, 20, "192.168.0.105:8")
	c.Directors[1].PowerOff()
	time.Sleep(5 * time.Second)
	scenario.NoneBroken(t, "unplanned", held)
}

// TestFailoverOfMarksAndFTP has new connections whose service is hard to tell from the kernel's
// list: the same real servers behind two firewall marks, and a data connection of FTP.
func TestFailoverOfMarksAndFTP(t *testing.T) {
	c := farm.NewCluster(t, 2)
	for _, h := range c.Nodes {
		h.Echo("tcp", ":8", h.Name)
	}
	markPort(c, "iptables", 7, 5)
	markPort(c, "iptables", 8, 6)
	c.StartServices(scenario.ListedVIP + scenario.OnBothNodes("five", "fwmark = 5\nfamily = \"ipv4\"") + scenario.OnBothNodes("six", "fwmark = 6\nfamily = \"ipv4\""))
	lab.Eventually(t, "loadb2 has all connections", c.Directors[1].HasAllConnections)
	held := append(scenario.HoldMany(c, 4, farm.VIP4+":7"), scenario.HoldMany(c, 6, farm.VIP4+":8")...)
	c.Directors[0].WantExit(0, "failover", "--to", "loadb2")
	time.Sleep(8 * time.Second)
	five, _ := c.Directors[1].Connections("five")
	six, _ := c.Directors[1].Connections("six")
	if five != 4 || six != 6 {
		t.Errorf("the marks have %d and %d connections, want 4 and 6", five, six)
	}
	scenario.NoneBroken(t, "two marks", held)

	for i, l := range c.Directors {
		l.Reload(c.Head(i, farm.Witnessed) + scenario.ListedVIP + scenario.OnBothNodes("ftp", "address = \"192.168.0.105:21\"\npersistence = \"5m\""))
		c.Nodes[i].Echo("tcp", ":50000", c.Nodes[i].Name)
	}
	time.Sleep(time.Second)
	data := c.Client.Hold("tcp", farm.VIP4+":50000")
	scenario.ForceFailover(c, "loadb1")
	time.Sleep(5 * time.Second)
	if r := data.Stop(); r.Broken != nil || r.Silence > time.Second {
		t.Errorf("data connection of FTP: %v", r)
	}

	// The template of a mark has port 0, and the real server another one. The whole table has the real server's.
	markPort(c, "iptables", 9, 9)
	for i, l := range c.Directors {
		nat := scenario.OnBothNodes("nine", "fwmark = 9\nfamily = \"ipv4\"\nforward = \"nat\"\npersistence = \"5m\"")
		l.Reload(c.Head(i, farm.Witnessed) + scenario.ListedVIP + strings.NewReplacer(`.101"`, `.101:7"`, `.102"`, `.102:7"`).Replace(nat))
	}
	time.Sleep(time.Second)
	c.Directors[1].Stop()
	_, _ = c.Client.Dial("tcp", farm.VIP4+":9", 100*time.Millisecond) // the answer bypasses the director
	time.Sleep(time.Second)
	c.Directors[1].Launch()
	lab.Eventually(t, "loadb2 has all connections", c.Directors[1].HasAllConnections)
	list := c.Directors[1].Host.Run("ipvsadm", "-Ln", "-f", "9", "--persistent-conn")
	if !regexp.MustCompile(`:7 +1 +1 `).MatchString(list) {
		t.Errorf("no real server has the client's template:\n%s", list)
	}
}
