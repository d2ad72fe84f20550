package realserver

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestRealserverNDP is the same for IPv6, where it is the kernel's nature:
// Linux answers solicitations only for addresses of the interface on which they
// arrive. So a VIP on lo is silent without any sysctl, one on eth0 is not, and a
// proxy entry, the one way to spoil it, is named by status.
func TestRealserverNDP(t *testing.T) {
	client, director, nodes := scenario.NodeFarm(t)
	for _, h := range nodes {
		h.AddAddr("eth0", scenario.NodeVIP6.String()+"/128")
	}
	lab.Eventually(t, "with the VIP on eth0 all three machines answer", func() bool {
		return len(client.NDP(scenario.NodeVIP6, 3)) == 3
	})
	if out, err := nodes[0].Try(farm.Binary(), "realserver", "setup", "--vip", scenario.NodeVIP6.String()); err == nil ||
		!strings.Contains(out, "ip addr del "+scenario.NodeVIP6.String()+"/128 dev eth0") {
		t.Errorf("setup with the VIP on eth0: %v, %s; want a refusal with the cure", err, out)
	}
	for _, h := range nodes {
		h.DelAddr("eth0", scenario.NodeVIP6.String()+"/128")
		scenario.RunRealserver(h, "setup", "--vip", scenario.NodeVIP6.String())
	}
	scenario.OnlyDirector(t, "with setup", director, client.NDP(scenario.NodeVIP6, 50))
	for _, h := range nodes {
		h.SetSysctl("net.ipv6.conf.all.forwarding", "1")
		h.SetSysctl("net.ipv6.conf.all.proxy_ndp", "1")
		h.SetSysctl("net.ipv6.neigh.eth0.proxy_delay", "0")
	}
	scenario.OnlyDirector(t, "with forwarding and proxy_ndp", director, client.NDP(scenario.NodeVIP6, 50))

	nodes[0].Run("ip", "-6", "neigh", "add", "proxy", scenario.NodeVIP6.String(), "dev", "eth0")
	if macs := client.NDP(scenario.NodeVIP6, 3); len(macs) != 2 {
		t.Errorf("with a proxy entry: %v answered, want the director and web1", macs)
	}
	if missing, _ := scenario.NodeStatus(t, nodes[0]); len(missing) != 1 || !strings.Contains(missing[0], "as a proxy") {
		t.Errorf("status with a proxy entry: missing %q", missing)
	}
}

// nodePicture is everything of a host that setup may touch.
func nodePicture(h *lab.Host) string {
	var b strings.Builder
	for _, key := range []string{"arp_ignore", "arp_announce", "rp_filter", "accept_redirects"} {
		for _, link := range []string{"all", "default", "lo", "eth0"} {
			fmt.Fprintf(&b, "%s %s %s\n", link, key, h.Sysctl("net.ipv4.conf."+link+"."+key))
		}
	}
	b.WriteString(h.Run("ip", "-o", "addr"))
	b.WriteString(h.Run("ip", "route", "show", "table", "all"))
	return b.String()
}

// TestRealserverLife: twice is once, more VIPs extend, a reboot doesn't confuse
// teardown, and afterwards everything is exactly as before.
func TestRealserverLife(t *testing.T) {
	_, _, nodes := scenario.NodeFarm(t)
	h := nodes[0]
	h.SetSysctl("net.ipv4.conf.all.arp_announce", "1")
	h.SetSysctl("net.ipv4.conf.eth0.arp_ignore", "3") // larger than 1, and not silent
	h.Run("ip", "addr", "add", "10.9.9.9/32", "dev", "lo", "label", "lo:0")
	before := nodePicture(h)

	out := scenario.RunRealserver(h, "setup", "--vip", scenario.NodeVIP4.String(), "--vip", scenario.NodeVIP6.String())
	want := `net.ipv4.conf.all.arp_ignore: 0 -> 1
net.ipv4.conf.eth0.arp_ignore: 3 -> 1
net.ipv4.conf.all.arp_announce: 1 -> 2
added 192.168.0.105/32 to lo (label lo:1)
added fd00::105/128 to lo
note: this setup is lost at the next reboot: it is in another network namespace than process 1
`
	if out != want {
		t.Errorf("setup printed\n%swant\n%s", out, want)
	}
	if missing, text := scenario.NodeStatus(t, h); len(missing) > 0 || strings.Contains(text, `"servers": [{`) {
		t.Errorf("after setup: %s", text)
	}
	picture := nodePicture(h)
	if out := scenario.RunRealserver(h, "setup", "--vip", scenario.NodeVIP4.String()); !strings.HasPrefix(out, "nothing to change") {
		t.Errorf("second setup printed %s", out)
	}
	if again := nodePicture(h); again != picture {
		t.Errorf("second setup changed\n%s\nto\n%s", picture, again)
	}
	h.SetSysctl("net.ipv4.conf.all.arp_ignore", "0")
	h.SetSysctl("net.ipv4.conf.eth0.arp_ignore", "0")
	if missing, _ := scenario.NodeStatus(t, h); !slices.Equal(missing, []string{"net.ipv4.conf.all.arp_ignore is 0"}) {
		t.Errorf("status with a wrong sysctl: missing %q", missing)
	}
	scenario.RunRealserver(h, "setup", "--vip", "192.168.0.106")
	h.Web(":80", h.Name)
	if missing, text := scenario.NodeStatus(t, h); len(missing) > 0 || !strings.Contains(text, `:80"`) {
		t.Errorf("with a web server: %s", text)
	}
	scenario.RunRealserver(h, "teardown")
	if after := nodePicture(h); after != before {
		t.Errorf("after teardown\n%s\nwant\n%s", after, before)
	}
	if out := scenario.RunRealserver(h, "teardown"); !strings.HasPrefix(out, "nothing to undo") {
		t.Errorf("second teardown printed %s", out)
	}

	// A reboot without the files: addresses gone, sysctls at their defaults.
	scenario.RunRealserver(h, "setup", "--vip", scenario.NodeVIP4.String())
	h.DelAddr("lo", scenario.NodeVIP4.String()+"/32")
	for _, key := range []string{"all.arp_ignore", "all.arp_announce", "eth0.arp_ignore"} {
		h.SetSysctl("net.ipv4.conf."+key, "0")
	}
	if missing, _ := scenario.NodeStatus(t, h); len(missing) != 3 {
		t.Errorf("after a reboot: missing %q, want two sysctls and the address", missing)
	}
	scenario.RunRealserver(h, "teardown")
	if after := nodePicture(h); after != before {
		t.Errorf("teardown after a reboot\n%s\nwant\n%s", after, before)
	}
}

// TestRealserverTunnel sends requests through a real IPVS tunnel of each kind: the
// nodes take them out and answer, with strict rp_filter everywhere else.
func TestRealserverTunnel(t *testing.T) {
	for _, tt := range []struct {
		method     string
		tunnel     []string // options of ipvsadm
		v4, v6     byte     // protocol number of the outer packet
		interfaces []string
	}{
		{"tun", nil, 4, 41, []string{"tunl0", "ip6tnl0"}},
		{"gue", []string{"--tun-type", "gue", "--tun-port", "6080"}, 17, 17, []string{"tunl0", "ip6tnl0"}},
		{"gre", []string{"--tun-type", "gre"}, 47, 47, []string{"gre", "erspan"}},
	} {
		t.Run(tt.method, func(t *testing.T) {
			client, director, nodes := scenario.NodeFarm(t)
			// A VIP that the director prefers becomes the source of the outer packet (/128 is the longest match), and the
			// nodes drop a packet that comes from an address of their own.
			director.Run("ip", "-6", "addr", "change", scenario.NodeVIP6.String()+"/128", "dev", "eth0", "preferred_lft", "0")
			for _, h := range nodes {
				h.SetSysctl("net.ipv4.conf.all.rp_filter", "1")
				h.SetSysctl("net.ipv4.conf.eth0.rp_filter", "1")
				before := nodePicture(h)
				setup := []string{"setup", "--method", tt.method, "--vip", scenario.NodeVIP4.String(), "--vip", scenario.NodeVIP6.String()}
				scenario.RunRealserver(h, setup...)
				if missing, text := scenario.NodeStatus(t, h); len(missing) > 0 {
					t.Errorf("status: %s", text)
				}
				scenario.RunRealserver(h, "teardown")
				if after := nodePicture(h); !sameBut(before, after, tt.interfaces...) {
					t.Errorf("after teardown\n%s\nwant\n%s", after, before)
				}
				scenario.RunRealserver(h, setup...)
				h.Web(":80", h.Name)
			}
			scenario.OnlyDirector(t, "ARP", director, client.ARP(scenario.NodeVIP4, 20))
			scenario.OnlyDirector(t, "NDP", director, client.NDP(scenario.NodeVIP6, 20))
			for _, c := range []struct {
				vip, server string
				tunnelled   func(f []byte) bool
			}{
				{"192.168.0.105:80", "192.168.0.%d:80", func(f []byte) bool { return f[12] == 8 && f[13] == 0 && f[23] == tt.v4 }},
				{"[fd00::105]:80", "[fd00::%d]:80", func(f []byte) bool { return f[12] == 0x86 && f[13] == 0xdd && f[20] == tt.v6 }},
			} {
				director.Run("ipvsadm", "-A", "-t", c.vip, "-s", "rr")
				var captures []*lab.Capture
				for i, h := range nodes {
					director.Run(append([]string{"ipvsadm", "-a", "-t", c.vip, "-r", fmt.Sprintf(c.server, 101+i), "-i"}, tt.tunnel...)...)
					captures = append(captures, h.Capture(func(f []byte) bool { return len(f) > 23 && c.tunnelled(f) }))
				}
				var answers []string
				for range 4 {
					name, err := client.Get("http://"+c.vip+"/", 2*time.Second)
					if err != nil {
						t.Errorf("%s: %v", c.vip, err)
					}
					answers = append(answers, strings.TrimSpace(name))
				}
				if !slices.Contains(answers, "web1") || !slices.Contains(answers, "web2") {
					t.Errorf("%s answered %q, want both nodes", c.vip, answers)
				}
				for i, capture := range captures {
					if len(capture.Stop()) == 0 {
						t.Errorf("%s: no tunnelled packet reached web%d", c.vip, i+1)
					}
				}
			}
			if tt.method != "gue" {
				return
			}
			// After a reboot, the unit runs setup without arguments.
			h := nodes[0]
			h.Run("ip", "fou", "del", "port", "6080")
			if out := scenario.RunRealserver(h, "setup"); !strings.Contains(out, "opened UDP port 6080 for GUE\n") {
				t.Errorf("setup after the port was closed: %s", out)
			}
			scenario.RunRealserver(h, "teardown")
			if out := h.Run("ip", "fou", "show"); out != "" {
				t.Errorf("open after teardown: %s", out)
			}
		})
	}
}

// TestRealserverDirect: dr with traffic; and no ARP request of a node names the
// VIP as its sender, which would draw the VIP's traffic to it.
func TestRealserverDirect(t *testing.T) {
	client, director, nodes := scenario.NodeFarm(t)
	named := client.Capture(func(f []byte) bool {
		return scenario.IsARP(f) && netip.AddrFrom4([4]byte(f[28:32])) == scenario.NodeVIP4 && !bytes.Equal(f[6:12], director.MAC())
	})
	for _, c := range []struct{ vip, server string }{{"192.168.0.105:80", "192.168.0.%d:80"}, {"[fd00::105]:80", "[fd00::%d]:80"}} {
		director.Run("ipvsadm", "-A", "-t", c.vip, "-s", "rr")
		for i := range nodes {
			director.Run("ipvsadm", "-a", "-t", c.vip, "-r", fmt.Sprintf(c.server, 101+i), "-g")
		}
	}
	for _, h := range nodes {
		scenario.RunRealserver(h, "setup", "--vip", scenario.NodeVIP4.String(), "--vip", scenario.NodeVIP6.String())
		h.Web(":80", h.Name)
	}
	for _, vip := range []string{"192.168.0.105:80", "[fd00::105]:80"} {
		var answers []string
		for range 4 {
			for _, h := range nodes {
				h.Run("ip", "neigh", "flush", "dev", "eth0")
			}
			name, err := client.Get("http://"+vip+"/", 2*time.Second)
			if err != nil {
				t.Errorf("%s: %v", vip, err)
			}
			answers = append(answers, strings.TrimSpace(name))
		}
		if !slices.Contains(answers, "web1") || !slices.Contains(answers, "web2") {
			t.Errorf("%s answered %q, want both nodes", vip, answers)
		}
	}
	if frames := named.Stop(); len(frames) > 0 {
		t.Errorf("%d ARP frames of web nodes name the VIP", len(frames))
	}
}

// TestRealserverNAT: no VIP, no redirects, and status knows the way back.
func TestRealserverNAT(t *testing.T) {
	_, _, nodes := scenario.NodeFarm(t)
	h := nodes[0]
	h.Route("default", "192.168.0.1")
	before := nodePicture(h)
	scenario.RunRealserver(h, "setup", "--method", "nat", "--vip", scenario.NodeVIP4.String(), "--gateway", "192.168.0.103")
	missing, text := scenario.NodeStatus(t, h)
	if len(missing) != 1 || !strings.Contains(missing[0], "not via 192.168.0.103") {
		t.Errorf("with another default route: %s", text)
	}
	h.Run("ip", "route", "replace", "default", "via", "192.168.0.103")
	if missing, text := scenario.NodeStatus(t, h); len(missing) > 0 {
		t.Errorf("with the default route by the director: %s", text)
	}
	h.Run("ip", "route", "replace", "default", "via", "192.168.0.1")
	scenario.RunRealserver(h, "teardown")
	if after := nodePicture(h); after != before {
		t.Errorf("after teardown\n%s\nwant\n%s", after, before)
	}
}

// TestRealserverOnDirector: a node whose own IPVS balances the VIP is refused,
// because what another director sends there is balanced a second time.
func TestRealserverOnDirector(t *testing.T) {
	_, _, nodes := scenario.NodeFarm(t)
	h := nodes[0]
	h.Run("ipvsadm", "-A", "-t", "192.168.0.105:80", "-s", "rr")
	out, err := h.Try(farm.Binary(), "realserver", "setup", "--vip", scenario.NodeVIP4.String())
	if err == nil || !strings.Contains(out, "tcp 192.168.0.105:80") || !strings.Contains(out, "so it is a director") {
		t.Errorf("setup on a director: %v\n%s", err, out)
	}
	if len(h.Addrs("lo")) != 0 && slices.ContainsFunc(h.Addrs("lo"), func(p netip.Prefix) bool { return p.Addr() == scenario.NodeVIP4 }) {
		t.Error("the refused VIP is on lo")
	}
}

// sameBut compares pictures without the lines that name some interfaces: a
// module that setup loaded stays, and with it an interface that is down.
func sameBut(a, b string, links ...string) bool {
	strip := func(s string) string {
		var kept []string
		for line := range strings.Lines(s) {
			if !slices.ContainsFunc(links, func(l string) bool { return strings.Contains(line, l) }) {
				kept = append(kept, line)
			}
		}
		return strings.Join(kept, "")
	}
	return strip(a) == strip(b)
}
