package scorecard

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	port       = 80
	securePort = 443 // with the option mark

	// With snat, a server tells clients from checks by their ports. The director's own are higher.
	lastClientPort = 30_000
)

// All hosts are on one bridge. With nat, the clients and the VIP are in a subnet of their own.
func inside(n byte) netip.Addr  { return netip.AddrFrom4([4]byte{192, 0, 2, n}) }
func outside(n byte) netip.Addr { return netip.AddrFrom4([4]byte{198, 51, 100, n}) }

var (
	directorAddr = inside(2)
	serverAddrs  = []netip.Addr{inside(11), inside(12), inside(13)}
)

// front returns an address in the subnet of the clients.
func (s setup) front(n byte) netip.Addr {
	if s.forward == "nat" {
		return outside(n)
	}
	return inside(n)
}

func (s setup) vip() netip.Addr { return s.front(100) }

func inSubnet(a netip.Addr) string { return a.String() + "/24" }

// addClientHost also returns the clients' addresses, if they have several.
func addClientHost(net *lab.Net, s setup) (h *lab.Host, sources []netip.Addr) {
	h = net.Host("clients", inSubnet(s.front(1)))
	if s.has(snat) {
		h.SetSysctl("net.ipv4.ip_local_port_range", fmt.Sprint(1024, lastClientPort))
	}
	if s.hasUsers() {
		for i := range byte(userCount) {
			sources = append(sources, s.front(201+i))
			h.AddAddr("eth0", inSubnet(sources[i]))
		}
	}
	return h, sources
}

func addDirectorHost(net *lab.Net, s setup) *lab.Host {
	h := net.Host("director", inSubnet(directorAddr), inSubnet(outside(2)), s.vip().String()+"/32")
	h.SetSysctl("net.ipv4.ip_forward", "1")
	h.SetSysctl("net.ipv4.conf.all.send_redirects", "0")
	h.SetSysctl("net.ipv4.conf.eth0.send_redirects", "0")
	return h
}

func addServerHost(net *lab.Net, s setup, addr netip.Addr, withRetry bool) *lab.Host {
	h := net.Host("server-"+addr.String(), inSubnet(addr))
	switch {
	case s.has(snat):
	case s.forward == "nat":
		h.Route(inSubnet(outside(0)), directorAddr.String())
	case withRetry:
		farm.IsolateRecord(h)
		h.Run(farm.Binary(), "realserver", "setup", "--vip", s.vip().String(), "--retry", fmt.Sprint(port))
	default:
		farm.SetUpNodeByHand(h, s.vip().String())
	}
	if s.connectionLimit() > 0 {
		limitDirector(h, s.connectionLimit())
	}
	return h
}

// connectionLimit is how many connections the real servers allow an address in 30 s; 0: any number.
func (s setup) connectionLimit() int {
	switch {
	case s.has(ufwLimit):
		return 5
	case s.has(looseLimit):
		return 12
	}
	return 0
}

// limitDirector adds the rules of "ufw limit". They spare the clients, who would have many addresses.
func limitDirector(h *lab.Host, limit int) {
	rule := fmt.Sprintf("iptables -A INPUT -s %s -p tcp --dport %d -m conntrack --ctstate NEW -m recent", directorAddr, port)
	h.Run(strings.Fields(rule + " --set")...)
	h.Run(strings.Fields(fmt.Sprintf("%s --update --seconds 30 --hitcount %d -j REJECT", rule, limit+1))...)
}

// rejections returns how many packets the second rule of limitDirector has rejected.
func rejections(t *testing.T, h *lab.Host) (packets int) {
	_, err := fmt.Sscan(h.Run("iptables", "-nvxL", "INPUT", "2"), &packets)
	must(t, err)
	return packets
}

func must(t *testing.T, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}
