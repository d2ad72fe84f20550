package failover

import (
	"cmp"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// localCase is a group with one VIP, whose clients may end on a director. The directors are .111 and .112, and also .121 and .122.
type localCase struct {
	name    string
	virtual string // keys of a virtual service on port 7, whose address is added unless it has a mark
	ipv6    bool
	onLo    bool   // the directors have the VIP on lo, too
	port    string // to which the clients connect; default: 7
	hooks   bool   // the standby has a REDIRECT rule
	refusal string // "": no connection breaks
}

const (
	bothDirectors = `real = ["192.168.0.121", "192.168.0.122"]`
	sorryServer   = "\nfallback = { address = \"127.0.0.1\" }"
)

var localCases = []localCase{
	{name: "two-servers", virtual: bothDirectors, onLo: true},
	{name: "two-servers-ipv6", virtual: `real = ["fd00::111", "fd00::112"]`, onLo: true, ipv6: true},
	{name: "mark", virtual: "fwmark = 1\nfamily = \"ipv4\"\n" + bothDirectors, onLo: true},
	{name: "nat", virtual: "forward = \"nat\"\nreal = [\"192.168.0.121:8\"]"},
	{name: "idle-fallback", virtual: `real = ["192.168.0.101"]` + sorryServer},

	{name: "no-lo", virtual: `real = ["192.168.0.121"]`, refusal: "lo doesn't have the VIP"},
	{name: "no-lo-ipv6", virtual: `real = ["fd00::111"]`, ipv6: true, refusal: "lo doesn't have the VIP"},
	{name: "tun", virtual: "forward = \"tun\"\nreal = [\"192.168.0.121\"]", onLo: true, refusal: "by tun"},
	{name: "loopback", virtual: `real = ["127.0.0.1"]`, refusal: "127.0.0.1:7"},
	{name: "loopback-ipv6", virtual: `real = ["::1"]`, ipv6: true, refusal: "[::1]:7"},
	{name: "busy-fallback", virtual: `real = ["192.168.0.99"]` + sorryServer, refusal: "127.0.0.1:7"},
	{name: "program", virtual: `real = ["192.168.0.101"]`, port: "8", refusal: "connected to a program"},
	{name: "redirect", virtual: bothDirectors, onLo: true, hooks: true, refusal: "redirects the packets"},
}

func (c localCase) vip(i int) string {
	if c.ipv6 {
		return fmt.Sprint("fd00::", 130+i)
	}
	return fmt.Sprint("192.168.0.", 130+i)
}

// TestLosslessWithLocalServers wants a refusal exactly where a failover breaks connections. The standby gets the command.
func TestLosslessWithLocalServers(t *testing.T) {
	c := farm.NewCluster(t, 2)
	one, two := c.Directors[0], c.Directors[1]
	one.Except(farm.NeverArrives)
	one.Except(farm.FaultBesideTraffic)
	services := "[[vip]]\naddress = \"" + farm.VIP4 + "\"\n"
	for i, k := range localCases {
		key := fmt.Sprintf("address = %q", net.JoinHostPort(k.vip(i), "7"))
		if strings.Contains(k.virtual, "fwmark") {
			key = ""
			services += fmt.Sprintf("[[vip]]\naddress = %q\n", k.vip(i))
		}
		services += fmt.Sprintf("[[group]]\nname = %q\nvips = [%q]\n", k.name, k.vip(i))
		services += fmt.Sprintf("[[virtual]]\nname = %q\nscheduler = \"rr\"\ncheck = { type = \"connect\", port = 7 }\n%s\n%s\n", k.name, key, k.virtual)
		farm.SetUpNodeByHand(c.Nodes[0], k.vip(i))
		for _, d := range c.Directors {
			if k.onLo {
				farm.SetUpNodeByHand(d.Host, k.vip(i))
			}
			if key == "" {
				d.Host.Run("iptables-legacy", "-t", "mangle", "-A", "PREROUTING", "-d", k.vip(i), "-j", "MARK", "--set-mark", "1")
			}
		}
	}
	for i, d := range c.Directors {
		d.Host.AddAddr("eth0", fmt.Sprintf("192.168.0.%d/24", 121+i))
		d.Host.Echo("tcp", ":7", d.Name)
		d.Host.Echo("tcp", ":8", d.Name)
	}
	c.StartWith(func(i int) string { return c.Head(i, slow) + services })
	time.Sleep(15 * time.Second)

	for i, k := range localCases {
		redirect := func(d *farm.Director, op string) {
			if k.hooks {
				d.Host.Run("iptables-legacy", "-t", "nat", op, "PREROUTING", "-d", k.vip(i), "-p", "tcp", "-j", "REDIRECT")
			}
		}
		redirect(two, "-A")
		addr := net.JoinHostPort(k.vip(i), cmp.Or(k.port, "7"))
		holds := []*lab.Hold{c.Client.Hold("tcp", addr, time.Second), c.Client.Hold("tcp", addr, time.Second)}
		time.Sleep(2 * time.Second)
		out, code := two.Try("failover", "--lossless", "--force", "--group", k.name)
		if refused := code != 0; refused != (k.refusal != "") || !strings.Contains(out, k.refusal) {
			t.Errorf("%s: want the refusal %q, got exit %d: %s", k.name, k.refusal, code, out)
		}
		if code != 0 {
			two.Must("failover", "--force", "--group", k.name)
		}
		redirect(two, "-D")
		redirect(one, "-A")
		time.Sleep(8 * time.Second)
		broken := 0
		for _, hold := range holds {
			if r := hold.Stop(); r.Broken != nil || r.Silence > 5*time.Second {
				broken++
			}
		}
		if (broken > 0) != (k.refusal != "") {
			t.Errorf("%s: the failover broke %d connections, and the refusal is %q", k.name, broken, k.refusal)
		}
	}
}

func TestUpgradeKeepsConnectionsOfAProgram(t *testing.T) {
	s := newSite(t, "dr")
	s.pair("", "")
	s.one.Host.Echo("tcp", ":7", "proxy")
	hold := s.Client.Hold("tcp", siteVIP+":7")
	if got, want := s.postinst(), "restarting in place"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	restartTogether(nil, s.one)
	time.Sleep(10 * time.Second)
	s.expectHolder("after an upgrade", s.one)
	if r := hold.Stop(); r.Broken != nil {
		t.Errorf("the connection broke: %v", r)
	}
}

// TestUpgradeInPlaceWhoseDaemonFails has a new daemon that doesn't start, so the standby must take over unasked.
func TestUpgradeInPlaceWhoseDaemonFails(t *testing.T) {
	s := newSite(t, "dr")
	s.pair("", "")
	s.one.Host.Web(":8080", "lb1")
	s.two.Host.Web(":8080", "lb2")
	s.one.Host.Echo("tcp", ":7", "proxy")
	hold := s.Client.Hold("tcp", siteVIP+":7")
	defer hold.Stop()
	load := s.Client.Load("http://"+siteVIP+":8080/", lab.Every(50*time.Millisecond))
	if got, want := s.postinst(), "restarting in place"; !strings.Contains(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	s.one.StopWith(syscall.SIGUSR2, 15*time.Second)
	time.Sleep(10 * time.Second)
	s.expectHolder("without a new daemon", s.two)
	if r := load.Stop(); r.Outage.Duration() > time.Second {
		t.Error(r)
	}
}
