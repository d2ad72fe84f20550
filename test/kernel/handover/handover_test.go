// Package handover tests in the lab kernel that package handover suppresses TCP resets.
package handover

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/connsync/handover"
	"github.com/ipvsd/ipvsd/test/lab"
)

func TestMain(m *testing.M) { lab.Main(m) }

const (
	vip4, vip6 = "192.0.2.100", "2001:db8::100"
	echo4      = vip4 + ":7"
	echo6      = "[" + vip6 + "]:7"
)

// pair is two directors of which the second gets no connections,
// a real server behind them by dr, and a client. The first has the addresses.
type pair struct {
	client *lab.Host
	dirs   [2]*lab.Host
}

func newPair(t *testing.T) pair {
	n := lab.New(t)
	p := pair{client: n.Host("client", "192.0.2.1/24", "2001:db8::1/64")}
	r := n.Host("real", "192.0.2.21/24", "2001:db8::21/64")
	r.SetSysctl("net.ipv4.conf.all.arp_ignore", "1")
	r.SetSysctl("net.ipv4.conf.all.arp_announce", "2")
	r.AddAddr("lo", vip4+"/32")
	r.AddAddr("lo", vip6+"/128")
	r.Echo("tcp", echo4, r.Name)
	r.Echo("tcp", echo6, r.Name)
	for i := range p.dirs {
		d := n.Host(fmt.Sprintf("director%d", i+1), fmt.Sprintf("192.0.2.%d/24", 11+i), fmt.Sprintf("2001:db8::%d/64", 11+i))
		d.Run("ipvsadm", "-A", "-t", echo4, "-s", "rr")
		d.Run("ipvsadm", "-a", "-t", echo4, "-r", "192.0.2.21:7", "-g")
		d.Run("ipvsadm", "-A", "-t", echo6, "-s", "rr")
		d.Run("ipvsadm", "-a", "-t", echo6, "-r", "[2001:db8::21]:7", "-g")
		p.dirs[i] = d
	}
	p.dirs[0].AddAddr("eth0", vip4+"/32")
	p.dirs[0].AddAddr("eth0", vip6+"/128")
	return p
}

// move gives the addresses to the second director.
func (p pair) move() {
	for _, a := range []string{vip4 + "/32", vip6 + "/128"} {
		p.dirs[0].DelAddr("eth0", a)
		p.dirs[1].AddAddr("eth0", a)
	}
	p.dirs[1].Announce(netip.MustParseAddr(vip4))
	p.dirs[1].Announce(netip.MustParseAddr(vip6))
}

func (p pair) hold() []*lab.Hold {
	return []*lab.Hold{p.client.Hold("tcp", echo4), p.client.Hold("tcp", echo6)}
}

// TestSilence: the client of a connection that isn't known yet is not reset.
// Without silence it is reset at once.
func TestSilence(t *testing.T) {
	for _, silent := range []bool{true, false} {
		t.Run(fmt.Sprintf("silent=%v", silent), func(t *testing.T) {
			p := newPair(t)
			sys := &handover.Linux{}
			silence := func(addrs ...netip.Addr) {
				t.Helper()
				if err := p.dirs[1].Do(func() error { return sys.BlockResets(addrs) }); err != nil {
					t.Error(err)
				}
			}
			if silent {
				silence(netip.MustParseAddr(vip4), netip.MustParseAddr(vip6))
				silence(netip.MustParseAddr(vip6), netip.MustParseAddr(vip4)) // may be repeated
			}
			held := p.hold()
			p.move()
			time.Sleep(300 * time.Millisecond)
			for _, h := range held {
				if r := h.Report(); (r.Broken == nil) != silent {
					t.Errorf("after the move: %v", r)
				}
			}
			if !silent {
				return
			}
			t.Log(p.dirs[1].Run("tc", "-s", "filter", "show", "dev", "eth0", "egress"))
			for _, h := range held {
				h.Stop()
			}
			// What isn't ours stays.
			p.dirs[1].Run("tc", "filter", "add", "dev", "eth0", "ingress", "matchall", "action", "ok")
			silence()
			if out := p.dirs[1].Run("tc", "filter", "show", "dev", "eth0", "egress"); strings.Contains(out, "u32") {
				t.Errorf("filters stayed:\n%s", out)
			}
			if out := p.dirs[1].Run("tc", "qdisc", "show", "dev", "eth0"); !strings.Contains(out, "clsact") {
				t.Errorf("a qdisc that another program uses by now was removed:\n%s", out)
			}
			p.dirs[1].Run("tc", "filter", "del", "dev", "eth0", "ingress")
			silence(netip.MustParseAddr(vip4))
			silence()
			if out := p.dirs[1].Run("tc", "qdisc", "show", "dev", "eth0"); strings.Contains(out, "clsact") {
				t.Errorf("the qdisc stayed:\n%s", out)
			}
		})
	}
}
