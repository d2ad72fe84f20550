package monitoring

import (
	"bufio"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// clientFarm has three real servers that answer with their names on the ports 1 to 3, and a client with many addresses.
type clientFarm struct {
	*farm.Farm
	clients []netip.Addr
}

func newClientFarm(t *testing.T, addresses int) *clientFarm {
	f := &clientFarm{Farm: farm.New(t, 2)}
	f.Nodes = append(f.Nodes, f.Net.Host("web4", "192.168.0.104/24", "fd00::104/64"))
	f.SetUpNodes("dr", farm.VIP4, "fd00::105")
	for _, h := range f.Nodes {
		for port := 1; port <= 3; port++ {
			h.Echo("tcp", fmt.Sprintf(":%d", port), h.Name)
		}
	}
	for i := range addresses {
		v4, v6 := fmt.Sprintf("192.168.0.%d", 17+i), fmt.Sprintf("fd00::%x:0:%d", 77*i, 17+i)
		f.Client.AddAddr("eth0", v4+"/24")
		f.Client.AddAddr("eth0", v6+"/64")
		f.clients = append(f.clients, netip.MustParseAddr(v4), netip.MustParseAddr(v6))
	}
	return f
}

// services returns a virtual service on a port for each family. Their names are like 1-ipv4.
func (f *clientFarm) services(port int, keys4, keys6 string) (text string) {
	for _, v := range []struct{ family, vip, real, keys string }{
		{"ipv4", farm.VIP4, "192.168.0.", keys4},
		{"ipv6", "[fd00::105]", "fd00::", keys6},
	} {
		text += fmt.Sprintf("[[virtual]]\nname = \"%d-%s\"\naddress = \"%s:%d\"\n%s\n"+
			"check = { type = \"connect\", interval = \"1s\", timeout = \"1s\" }\n",
			port, v.family, v.vip, port, v.keys)
		for i, weight := range []int{30, 7, 5, 100} { // the third is the director, and never up
			text += fmt.Sprintf("[[virtual.real]]\naddress = \"%s%d\"\nweight = %d\n", v.real, 101+i, weight)
		}
	}
	return text
}

// connect returns the address of the real server that answers a client, or "" if none does. The connection stays open.
func (f *clientFarm) connect(from netip.AddrPort, port uint16) string {
	vip, real := farm.VIP4, "192.168.0.10"
	if from.Addr().Is6() {
		vip, real = "fd00::105", "fd00::10"
	}
	var conn net.Conn
	if err := f.Client.Do(func() (err error) {
		conn, err = (&net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(from), Timeout: 3 * time.Second}).Dial("tcp", scenario.Target(vip, port))
		return err
	}); err != nil {
		return ""
	}
	f.T.Cleanup(func() { conn.Close() })
	fmt.Fprintln(conn)
	answer, _ := bufio.NewReader(conn).ReadString(' ')
	return scenario.Target(real+strings.Trim(answer, "web "), port)
}

func (f *clientFarm) explain(client string, code int, wants ...string) {
	f.T.Helper()
	out, got := f.Try("explain", client)
	f.T.Log(out)
	for _, want := range wants {
		if got != code || !regexp.MustCompile(want).MatchString(out) {
			f.T.Errorf("explain %s: exit %d, want %d and %s", client, got, code, want)
		}
	}
}

// TestExplainClient compares what explain says about persistence and connections with what clients get.
func TestExplainClient(t *testing.T) {
	f := newClientFarm(t, 1)
	const keys = "scheduler = \"rr\"\npersistence = \"5m\"\n"
	f.Host.Run("iptables", "-t", "mangle", "-A", "PREROUTING", "-d", farm.VIP4, "-p", "tcp", "--dport", "3", "-j", "MARK", "--set-mark", "7")
	f.StartReady(f.services(1, keys+"persistence_netmask = 28", keys+"persistence_netmask = 64") + f.services(2, `scheduler = "wlc"`, "") +
		"[[virtual]]\nname = \"marked\"\nfwmark = 7\nfamily = \"ipv4\"\n" + keys +
		"check = { type = \"connect\", port = 3 }\n[[virtual.real]]\n" + farm.Real1 + "\n")
	v4, v6 := netip.AddrPortFrom(f.clients[0], 0), netip.AddrPortFrom(f.clients[1], 0)
	f.explain("192.168.0.17", 1, "no connection and no persistence")

	real4, real6, other := f.connect(v4, 1), f.connect(v6, 1), f.connect(v4, 2)
	f.connect(v4, 1)
	f.connect(v4, 3)
	time.Sleep(10 * time.Second)
	f.explain("192.168.0.17", 0, "2 connections to 1-ipv4.\n +2 ESTABLISHED on "+real4,
		"all clients of 192.168.0.16/28 on "+real4+` for 4m(49|50)s more`,
		"1 connection to 2-ipv4.\n +1 ESTABLISHED on "+other+".*\n.*the scheduler wlc",
		"1 connection to marked", "Persistence keeps it on 192.168.0.101 for")
	f.explain("::ffff:192.168.0.30", 0, "no connection to 1-ipv4.\nPersistence keeps all clients of 192.168.0.16/28 on "+real4)
	f.explain("192.168.0.32", 1, "no connection and no persistence")
	f.explain("[FD00::17]", 0, "1 ESTABLISHED on "+regexp.QuoteMeta(real6), "all clients of fd00::/64 on "+regexp.QuoteMeta(real6))

	f.Must("drain", real4)
	f.explain("192.168.0.17", 0, "Persistence keeps all clients of 192.168.0.16/28 on "+real4)
	f.Must("drain", real4, "--move-sessions")
	f.explain("192.168.0.17", 0, "kept it on "+real4+", but that real server is out of service", real4+" of 1-ipv4 is draining")
	next := f.connect(v4, 1)
	if next == real4 {
		t.Errorf("the client stays on %s", next)
	}
	f.explain("192.168.0.17", 0, "3 connections to 1-ipv4", "192.168.0.16/28 on "+next)
}

// TestExplainHashedClient asks where each client would go, and then lets it connect.
func TestExplainHashedClient(t *testing.T) {
	f := newClientFarm(t, 12)
	var file string
	for i, keys := range []string{
		"scheduler = \"sh\"\nscheduler_flags = [\"sh-fallback\"]",
		"scheduler = \"mh\"\nscheduler_flags = [\"mh-fallback\"]",
		"scheduler = \"mh\"\nscheduler_flags = [\"mh-port\"]\nquiescent = true",
	} {
		file += f.services(i+1, keys, keys)
	}
	f.StartReady(file)
	director := api.NewClient(f.Socket())
	compare := func(firstPort uint16) (moved int) {
		for _, client := range f.clients {
			for port := uint16(1); port <= 3; port++ {
				from := netip.AddrPortFrom(client, firstPort+port)
				found, err := director.FindClient(t.Context(), from, time.Second)
				if err != nil || len(found.Services) != 3 {
					t.Fatalf("%s: %+v, %v", from, found, err)
				}
				v := found.Services[port-1]
				if got := f.connect(from, port); got != v.Next || v.Why != status.ByHash ||
					!strings.HasPrefix(v.Virtual, strconv.Itoa(int(port))) {
					t.Errorf("%s went to %q, not as in %+v", from, got, v)
				}
				if v.Skipped != "" {
					moved++
				}
			}
		}
		return moved
	}
	compare(2000)
	f.explain("203.0.113.7", 0,
		`no connection to 1-ipv4.\nIts next connection goes to 192.168.0.10.:1 by the hash of its address \(sh\)`, "ADDRESS:PORT")

	f.Nodes[0].Cut()
	f.Await("web1 is down", func(s status.Status) bool {
		for _, v := range s.Virtuals {
			if v.Reals[0].Weight > 0 {
				return false
			}
		}
		return true
	})
	if compare(3000) == 0 {
		t.Error("no connection moved; the test needs some")
	}
}
