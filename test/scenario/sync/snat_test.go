package sync

import (
	"fmt"
	"io"
	"net/netip"
	"net/textproto"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	pushPort  = 9
	secondVIP = "192.168.0.106"
	bothNodes = `real = ["192.168.0.101", "192.168.0.102"]`
)

// snatPair is two directors with snat, and three clients that use the same ports.
type snatPair struct {
	*farm.Cluster
	one, two *farm.Director
	clients  []*lab.Host
	pushes   *lab.Pushes
}

func newSNATPair(t *testing.T) *snatPair {
	c := farm.ClusterOf(farm.New(t, 2), 2)
	p := &snatPair{Cluster: c, one: c.Directors[0], two: c.Directors[1], pushes: lab.ServePushes(pushPort, c.Nodes...)}
	for i := 41; i <= 43; i++ {
		p.clients = append(p.clients, c.Net.Host(fmt.Sprint("reader", i), fmt.Sprintf("192.168.0.%d/24", i), fmt.Sprintf("fd00::%d/64", i)))
	}
	return p
}

// snatService returns a virtual service whose source is its VIP, unless more has another.
func snatService(vip string, port uint16, more string) string {
	if !strings.Contains(more, "snat =") {
		more += fmt.Sprintf("\nsnat = %q", vip)
	}
	const text = "[[virtual]]\naddress = %q\nforward = \"nat\"\nscheduler = \"rr\"\ncheck = { type = \"ping\" }\n%s\n"
	return fmt.Sprintf(text, scenario.Target(vip, port), more)
}

func (p *snatPair) open(vip string, firstPort int) {
	p.pushes.Open(scenario.Target(vip, pushPort), firstPort, 4, p.clients...)
	time.Sleep(scenario.SyncDelay)
}

func (p *snatPair) moveLosslessly(to *farm.Director, flags ...string) {
	p.T.Helper()
	to.Must(append([]string{"failover", "--lossless", "--to", to.Name}, flags...)...)
}

// TestSNATFailover has IPv4, IPv6, a mark and UDP in a failover, on the way back, and after a death.
func TestSNATFailover(t *testing.T) {
	p := newSNATPair(t)
	for _, h := range p.Nodes {
		h.Echo("udp", ":5060", h.Name)
	}
	p.StartServices(snatService(farm.VIP4, pushPort, bothNodes) +
		snatService(farm.VIP6, pushPort, `real = ["fd00::101", "fd00::102"]`) +
		snatService(secondVIP, pushPort, "fwmark = 118\n"+bothNodes) +
		snatService(farm.VIP4, 5060, "protocol = \"udp\"\n"+bothNodes))
	for i, vip := range []string{farm.VIP4, farm.VIP6, secondVIP} {
		p.open(vip, 20000+100*i)
	}
	flow := scenario.NewFlow(t, p.Client, scenario.Target(farm.VIP4, 5060))
	server := flow.Ask()
	continues := func(when string) {
		t.Helper()
		scenario.AllContinue(t, when, p.pushes)
		if got := flow.Ask(); got != server || got == "" {
			t.Errorf("%s: UDP is answered by %q, want %q", when, got, server)
		}
	}

	p.moveLosslessly(p.two)
	continues("after the failover")
	if out := p.one.Must("failover", "--to", p.one.Name); strings.Contains(out, "warning") {
		t.Errorf("the way back: %s", out)
	}
	continues("after the way back")
	p.open(farm.VIP4, 21000)
	p.one.PowerOff()
	lab.Eventually(t, "the standby takes over", p.two.HoldsVIP)
	continues("after the death")
	if got := p.two.Host.Sysctl("net.netfilter.nf_conntrack_tcp_be_liberal"); got != "0" {
		t.Errorf("the window test of the firewall is off: %s", got)
	}
}

// TestSNATInSeveralGroups: both directors are active, and copy in both directions.
func TestSNATInSeveralGroups(t *testing.T) {
	p := newSNATPair(t)
	groups := fmt.Sprintf("[[group]]\nname = \"a\"\nvips = [%q]\n[[group]]\nname = \"b\"\nvips = [%q]\n", farm.VIP4, secondVIP)
	p.StartServices(groups + snatService(farm.VIP4, pushPort, bothNodes) + snatService(secondVIP, pushPort, bothNodes))
	p.moveLosslessly(p.two, "--group", "b")
	p.open(farm.VIP4, 20000)
	p.open(secondVIP, 20100)
	p.moveLosslessly(p.two, "--group", "a")
	p.moveLosslessly(p.one, "--group", "b")
	scenario.AllContinue(t, "after the swap", p.pushes)
}

// TestSNATToServerOnStandby: the standby has its own conntrack entry for such a connection, and no copy may replace it.
func TestSNATToServerOnStandby(t *testing.T) {
	p := newSNATPair(t)
	p.pushes = lab.ServePushes(pushPort, p.two.Host)
	p.StartServices(snatService(farm.VIP4, pushPort, `real = ["192.168.0.112"]`))
	p.open(farm.VIP4, 20000)
	scenario.AllContinue(t, "without a failover", p.pushes)
	scenario.Says(t, p.one.WantExit(1, "failover", "--lossless"), "sends clients to the director itself")
}

// TestFailoverWarnsOfSNAT: with the director's own address, each failover breaks the connections, and clients get a reset.
func TestFailoverWarnsOfSNAT(t *testing.T) {
	p := newSNATPair(t)
	p.StartServices(snatService(farm.VIP4, pushPort, "snat = true\n"+bothNodes))
	const why, pause = "uses snat with an address that doesn't move", "moving in 5 s"
	if out := p.two.Must("failover", "--to", p.two.Name); !strings.Contains(out, why) || strings.Contains(out, pause) {
		t.Errorf("without connections, want a warning but no pause: %s", out)
	}
	p.open(farm.VIP4, 20000)
	scenario.Says(t, p.one.WantExit(1, "failover", "--lossless"), why)
	scenario.Says(t, p.one.Must("failover"), why, pause)
	began := time.Now()
	broken := p.pushes.Start(func(c lab.Pushed) error { return lab.Send(c.Client, c.Client, 1) })()
	if took := time.Since(began); len(broken) != len(p.pushes.Conns) || took > 5*time.Second {
		t.Errorf("%d of %d clients have an error after %s, want all at once", len(broken), len(p.pushes.Conns), took)
	}
}

// TestSNATCopiesReturn: while the standby's conntrack table lacks copies, nothing promises that connections survive.
func TestSNATCopiesReturn(t *testing.T) {
	p := newSNATPair(t)
	p.StartServices(snatService(farm.VIP4, pushPort, bothNodes))
	p.open(farm.VIP4, 20000)
	copies := func() int {
		return strings.Count(p.two.Host.Run("conntrack", "-L", "-p", "tcp", "--dport", "9"), "ESTABLISHED")
	}
	hasAll := func() bool {
		text, _ := p.two.Try("status")
		return copies() == len(p.pushes.Conns) && strings.Contains(text, "has all connections")
	}
	p.two.Except(farm.FaultBesideTraffic)
	p.two.Host.Run("conntrack", "-F")
	time.Sleep(8 * time.Second)
	lab.Eventually(t, "the copies are back after a flush", hasAll)

	const limit = "/proc/sys/net/netfilter/nf_conntrack_max" // for all hosts
	usual := farm.ReadFile(t, limit)
	farm.WriteFile(t, limit, "200", 0)
	free := fillConntrack(t, p.two.Host)
	p.open(farm.VIP4, 21000)
	p.one.Await("the status names the full table", func(s status.Status) bool {
		return strings.Contains(fmt.Sprint(s.Problems), "loadb2: its conntrack table is full")
	})
	if !p.two.HasAllConnections() {
		t.Error("connection sync has stopped")
	}
	scenario.Says(t, p.one.WantExit(1, "failover", "--lossless"), "loadb2 may lack connections with snat")

	free()
	farm.WriteFile(t, limit, usual, 0)
	time.Sleep(time.Minute) // the least time between two repairs
	lab.Eventually(t, "the copies are back when the table has room", hasAll)
	p.moveLosslessly(p.two)
	scenario.AllContinue(t, "after the failover", p.pushes)
}

// fillConntrack adds entries that the kernel doesn't evict, until the table is full.
func fillConntrack(t *testing.T, h *lab.Host) (free func()) {
	var commands strings.Builder
	for port := 1; port <= 300; port++ {
		fmt.Fprintf(&commands, "-I -p udp -s 127.0.0.2 -d 127.0.0.2 --sport %d --dport 999 -t 999 -u SEEN_REPLY,ASSURED\n", port)
	}
	path := t.TempDir() + "/entries"
	farm.WriteFile(t, path, commands.String(), 0o600)
	_, _ = h.Try("conntrack", "--load-file", path) // the last ones find no room
	return func() { h.Run("conntrack", "-D", "-s", "127.0.0.2") }
}

// TestSNATWithReusedPorts: a proxy's next connection from a port gets another real server. IPVS on the standby then
// ends its old entry, and deletes the conntrack entry with that client's port.
func TestSNATWithReusedPorts(t *testing.T) {
	p := newSNATPair(t)
	p.StartServices(snatService(farm.VIP4, pushPort, bothNodes))
	target := scenario.Target(farm.VIP4, pushPort)
	p.pushes.Open(target, 20000, 3, p.clients...) // an odd number, so rr changes each one's server
	time.Sleep(scenario.SyncDelay)
	for _, c := range p.pushes.Conns {
		c.Server.Close()
		_, _ = c.Client.Read(make([]byte, 1)) // until the server's FIN
		c.Client.Close()
	}
	time.Sleep(scenario.SyncDelay)
	p.pushes.Conns = nil
	p.pushes.Open(target, 20000, 3, p.clients...)
	time.Sleep(scenario.SyncDelay)
	p.moveLosslessly(p.two)
	scenario.AllContinue(t, "after the failover", p.pushes)
}

// TestSNATForLateStandby starts the standby beside 100,000 connections.
func TestSNATForLateStandby(t *testing.T) {
	const connections = 100_000
	p := newSNATPair(t)
	farm.WriteFile(t, "/proc/sys/net/netfilter/nf_conntrack_max", "262144", 0)
	crowd := `name = "crowd"` + "\n" + `real = ["192.168.0.101:1", "192.168.0.101:2", "192.168.0.102:1", "192.168.0.102:2"]`
	file := func(i int) string {
		return p.Head(i, farm.Witnessed) + snatService(farm.VIP4, pushPort, bothNodes) + snatService(farm.VIP4, 80, crowd)
	}
	p.one.StartReady(file(0))
	lab.Eventually(t, "loadb1 has the VIP", p.one.HoldsVIP)
	p.one.Host.SetSysctl("net.netfilter.nf_conntrack_checksum", "0") // a Flood has none
	p.one.Host.SetSysctl("net.netfilter.nf_conntrack_tcp_timeout_syn_sent", "900")
	p.one.Except(farm.FaultBesideTraffic) // no server answers the crowd
	p.open(farm.VIP4, 20000)
	p.Client.Flood(lab.Flood{
		Via: p.one.Host.MAC(), To: netip.MustParseAddrPort(farm.VIP4 + ":80"), N: connections, Packets: connections,
		Flags: lab.SYN, Then: []byte{lab.ACK}, PerSecond: 5000,
	})

	began := time.Now()
	p.two.Start(file(1))
	lab.Within(t, 3*time.Minute, "the standby has all connections", p.two.HasAllConnections)
	t.Logf("the standby has needed %s", time.Since(began))
	var copies int
	_, _ = fmt.Sscan(p.two.Host.Run("conntrack", "-C"), &copies)
	if copies < connections {
		t.Errorf("the standby has %d conntrack entries, want %d", copies, connections)
	}
	p.one.PowerOff()
	lab.Eventually(t, "the standby takes over", p.two.HoldsVIP)
	scenario.AllContinue(t, "after the death", p.pushes)
}

// TestSNATKeepsFTPLogin: ip_vs_ftp writes the VIP into each answer to PASV. A longer address shifts all later sequence numbers.
func TestSNATKeepsFTPLogin(t *testing.T) {
	p := newSNATPair(t)
	server := p.Net.Host("ftp", "192.168.0.5/24")
	servers := scenario.FTPFarm{Farm: &farm.Farm{T: t, Network: &farm.Network{Nodes: []*lab.Host{server}}}}
	server.Run("mkdir", "-p", "/srv/ftp") // the home of the user ftp, which vsftpd enters
	servers.Serve("listen=YES")
	p.StartServices(snatService(farm.VIP4, 21, `real = ["192.168.0.5"]`))

	conn, err := p.Client.Dial("tcp", farm.VIP4+":21", time.Second)
	if err != nil {
		t.Fatal(err)
	}
	control := textproto.NewConn(conn)
	ask := func(command string, code int) string {
		t.Helper()
		_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
		if command != "" {
			_ = control.PrintfLine("%s", command) // the answer shows a failure
		}
		_, text, err := control.ReadResponse(code)
		if err != nil {
			t.Fatalf("%q: %v", command, err)
		}
		return text
	}
	fetch := func(meanwhile func()) {
		t.Helper()
		var high, low uint16
		_, address, _ := strings.Cut(ask("PASV", 227), "(")
		if _, err := fmt.Sscanf(address, "192,168,0,105,%d,%d", &high, &low); err != nil {
			t.Fatalf("PASV names %s", address)
		}
		data, err := p.Client.Dial("tcp", scenario.Target(farm.VIP4, high<<8|low), time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer data.Close()
		meanwhile()
		ask("RETR name", 150)
		_ = data.SetDeadline(time.Now().Add(10 * time.Second))
		if name, err := io.ReadAll(data); string(name) != "ftp" {
			t.Fatalf("the file has %q, %v", name, err)
		}
		ask("", 226)
	}
	ask("", 220)
	ask("USER anonymous", 331)
	ask("PASS x", 230)
	for range 5 { // so the kernel has used up its repetitions of the login's record
		fetch(func() { time.Sleep(1500 * time.Millisecond) })
	}
	fetch(func() { p.moveLosslessly(p.two) })
	fetch(func() { p.moveLosslessly(p.one) })
	fetch(func() {})
}
