package addresses

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// rack is two directors that serve their VIPs themselves. The first one is behind a
// switch, a Linux bridge.
type rack struct {
	*farm.Cluster
	sw        *lab.Host
	bystander *lab.Host // another machine on the segment
}

func newRack(t *testing.T) *rack {
	t.Helper()
	f := farm.New(t, 0)
	r := &rack{Cluster: farm.ClusterOf(f, 0), bystander: f.Host}
	r.sw = f.Net.Host("switch").Attach("rack", "eth1")
	r.sw.Run("sh", "-ec", `ip link add br0 type bridge mcast_snooping 0; ip link set br0 up
		ip link set eth0 master br0; ip link set eth1 master br0`)
	for i, segment := range []string{"rack", "lan"} {
		h := f.Net.Bare(fmt.Sprint("loadb", i+1))
		h.Attach(segment, "eth0", fmt.Sprintf("192.168.0.%d/24", 111+i), fmt.Sprintf("fd00::%d/64", 111+i))
		h.Web(":80", h.Name)
		r.Add(h)
	}
	return r
}

// standardProfile is not the default of a file without a virtual service.
const standardProfile = "profile = \"standard\"\n"

// withVIPs returns the file of director i with these VIPs and no virtual service.
func withVIPs(c *farm.Cluster, i int, more string, vips ...string) string {
	var b strings.Builder
	head := c.Head(i, farm.Witnessed+"\n"+more)
	b.WriteString(head)
	for _, a := range vips {
		fmt.Fprintf(&b, "\n[[vip]]\naddress = %q\ninterface = \"eth0\"\n", a)
	}
	return b.String()
}

// start starts both directors, and returns when the first one holds vip.
func (r *rack) start(profile, vip string) {
	r.T.Helper()
	at := scenario.Place{Addr: vip, Ifname: "eth0"}
	r.Directors[0].Start(withVIPs(r.Cluster, 0, fmt.Sprintf("profile = %q", profile), vip))
	lab.Eventually(r.T, "loadb1 holds the address", func() bool { return at.IsOn(r.Directors[0]) })
	r.Directors[1].Start(withVIPs(r.Cluster, 1, fmt.Sprintf("profile = %q", profile), vip))
	lab.Eventually(r.T, "loadb2 is a standby", func() bool { return r.Directors[1].Group("default").Holder == "loadb1" })
	time.Sleep(time.Second)
}

// answerFor makes the switch answer for vip with mac. The bridge itself does that for IPv4 and the
// director's MAC address; that of the lab's kernel answers no probes for IPv6.
func (r *rack) answerFor(vip string, mac net.HardwareAddr) {
	r.T.Helper()
	addr := netip.MustParseAddr(vip)
	if addr.Is4() && slices.Equal(mac, r.Directors[0].Host.MAC()) {
		// The cable to the director is a bridge, too. An answer to the director's own probe would teach it a wrong port.
		r.sw.Run("sh", "-ec", fmt.Sprintf(`ip link set dev eth1 type bridge_slave proxy_arp_wifi on
			ip neigh replace %s lladdr %s dev br0 nud noarp
			tc qdisc add dev eth1 clsact
			tc filter add dev eth1 egress protocol arp u32 match ether src %[2]s action drop`, vip, mac))
		return
	}
	var fd int
	var link *net.Interface
	if err := r.sw.Do(func() (err error) {
		if link, err = net.InterfaceByName("eth0"); err == nil {
			fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
		}
		return err
	}); err != nil {
		r.T.Fatal(err)
	}
	r.T.Cleanup(func() { unix.Close(fd) })
	r.sw.Capture(func(frame []byte) bool {
		if answer := answerToProbe(frame, addr, mac); answer != nil {
			_ = unix.Sendto(fd, answer, 0, &unix.SockaddrLinklayer{Ifindex: link.Index})
		}
		return false
	})
}

// answerToProbe returns the answer to an ARP probe or a neighbor solicitation from the
// unspecified address, or nil for any other frame.
func answerToProbe(f []byte, addr netip.Addr, mac net.HardwareAddr) []byte {
	ip, asker := addr.AsSlice(), f[6:12]
	switch kind := binary.BigEndian.Uint16(f[12:]); {
	case kind == unix.ETH_P_ARP && len(f) >= 42 && f[21] == 1 && [4]byte(f[28:32]) == [4]byte{} && slices.Equal(f[38:42], ip):
		return slices.Concat[[]byte](asker, mac, f[12:21], []byte{2}, mac, ip, asker, f[28:32])
	case kind == unix.ETH_P_IPV6 && len(f) >= 78 && f[54] == 135 && [16]byte(f[22:38]) == [16]byte{} && slices.Equal(f[62:78], ip):
		// To the asker only, and without a checksum: no kernel is to believe it.
		return slices.Concat[[]byte](asker, mac, f[12:18], []byte{0, 32, 58, 255}, ip, net.IPv6linklocalallnodes,
			[]byte{136, 0, 0, 0, 0, 0, 0, 0}, ip, []byte{2, 1}, mac)
	}
	return nil
}

// die ends the first director's machine. Its port on the switch stays up.
func (r *rack) die() {
	r.Directors[0].Proc.Kill()
	r.Directors[0].Host.Cut()
}

// awaitPause returns when the first director's last advert is at least 200 ms old. The 3 s of the profile relaxed
// count from that advert, so without this the time from a death to the takeover would be 2.5 to 3 s by chance.
func (r *rack) awaitPause() {
	from := r.Directors[0].Host.MAC()
	datagrams := r.Directors[1].Host.Capture(func(f []byte) bool {
		return len(f) > 23 && f[23] == unix.IPPROTO_UDP && slices.Equal(f[6:12], from)
	})
	defer datagrams.Stop()
	lab.Eventually(r.T, "a pause between two adverts", func() bool {
		frames := datagrams.Frames()
		return len(frames) > 0 && time.Since(frames[len(frames)-1].Time) >= 200*time.Millisecond
	})
}

// awaitSecondServes gives the second director a second to serve vip. It tries again, because a director has the address
// just before it announces it.
func (r *rack) awaitSecondServes(vip string) {
	r.T.Helper()
	lab.Within(r.T, time.Second, "loadb2 serves "+vip, func() bool {
		got, _ := r.Client.Get(urlOf(vip), 200*time.Millisecond)
		return strings.Contains(got, "loadb2")
	})
}

func urlOf(vip string) string { return "http://" + scenario.Target(vip, 80) + "/" }

// TestSwitchAnswersForDeadDirector: the standby takes over within 3 s, and keeps the address.
func TestSwitchAnswersForDeadDirector(t *testing.T) {
	for _, tt := range []struct {
		profile, vip string
		ownMAC       bool
	}{{"relaxed", farm.VIP4, false}, {"standard", farm.VIP6, false}, {"fast", farm.VIP4, false}, {"standard", farm.VIP4, true}} {
		t.Run(fmt.Sprint(tt), func(t *testing.T) {
			r := newRack(t)
			r.start(tt.profile, tt.vip)
			mac, code := r.Directors[0].Host.MAC(), core.HolderUnconfirmed
			if tt.ownMAC {
				mac, code = r.sw.MAC(), core.HolderDead
			}
			r.answerFor(tt.vip, mac)
			load := r.Client.Load(urlOf(tt.vip), lab.Every(50*time.Millisecond))
			time.Sleep(300 * time.Millisecond)
			two, at := r.Directors[1], scenario.Place{Addr: tt.vip, Ifname: "eth0"}
			if tt.profile == "relaxed" {
				r.awaitPause()
			}
			r.die()
			const limit = 3 * time.Second
			lab.Within(t, limit, "loadb2 holds the address", func() bool { return at.IsOn(two) })
			time.Sleep(4 * time.Second)
			served := load.Stop()
			t.Logf("%v", served)
			if served.Outage.Open || served.Outage.Duration() > limit {
				t.Errorf("want an outage of at most %v: %v", limit, served)
			}
			if g := two.Group("default"); !at.IsOn(two) || g.Term != 2 || g.Code != string(code) {
				t.Errorf("loadb2: %+v\n%v", g, served)
			}
		})
	}
}

// TestSwitchAnswersAtStart: a single director, or one that has never heard the other one, leaves the address
// to a machine that has it, even one that drops pings, but not to a switch that answers for a dead one.
func TestSwitchAnswersAtStart(t *testing.T) {
	for _, tt := range []struct {
		vip    string
		single bool
	}{{farm.VIP4, false}, {farm.VIP6, false}, {farm.VIP4, true}} {
		t.Run(fmt.Sprint(tt), func(t *testing.T) {
			vip := tt.vip
			r := newRack(t)
			one, two, at := r.Directors[0], r.Directors[1], scenario.Place{Addr: vip, Ifname: "eth0"}
			addr := netip.MustParseAddr(vip)
			one.Host.AddAddr("eth0", netip.PrefixFrom(addr, addr.BitLen()).String())
			one.Host.SetSysctl("net.ipv4.icmp_echo_ignore_all", "1")
			one.Host.SetSysctl("net.ipv6.icmp.echo_ignore_all", "1")
			r.answerFor(vip, one.Host.MAC())
			file := withVIPs(r.Cluster, 1, standardProfile, vip)
			if tt.single {
				file = file[:strings.Index(file, "[cluster]")] + file[strings.Index(file, "[[vip]]"):]
			}
			two.Start(file)
			time.Sleep(12 * time.Second)
			out, _ := two.Try("status")
			if at.IsOn(two) || !strings.Contains(out, one.Host.MAC().String()) {
				t.Fatalf("loadb2 beside a machine that has the address:\n%s", out)
			}
			one.Host.Cut()
			lab.Within(t, 8*time.Second, "loadb2 holds the address", func() bool { return at.IsOn(two) })
			if got, err := r.Client.Get(urlOf(vip), 2*time.Second); !strings.Contains(got, "loadb2") {
				t.Errorf("got %q, %v", got, err)
			}
		})
	}
}

// TestSwitchAnswersAndDirectorsAreCut drops all IP packets between the directors: nothing moves,
// not even during a restart, until the active one dies.
func TestSwitchAnswersAndDirectorsAreCut(t *testing.T) {
	for _, vip := range []string{farm.VIP4, farm.VIP6} {
		t.Run(vip, func(t *testing.T) {
			r := newRack(t)
			r.start("standard", vip)
			one, two, at := r.Directors[0], r.Directors[1], scenario.Place{Addr: vip, Ifname: "eth0"}
			r.answerFor(vip, one.Host.MAC())
			load := r.Client.Load(urlOf(vip), lab.Every(100*time.Millisecond))
			stays := func(what string) {
				t.Helper()
				time.Sleep(6 * time.Second)
				g := two.Group("default")
				if !at.IsOn(one) || g.Term != 1 || !strings.Contains(g.Waits, "it confirms") {
					t.Fatalf("%s: loadb1 holds the address: %v; loadb2: %+v", what, at.IsOn(one), g)
				}
			}
			one.Host.Run("iptables", "-I", "OUTPUT", "-d", "192.168.0.112", "-j", "DROP")
			one.Host.Run("ip6tables", "-I", "OUTPUT", "-d", "fd00::112", "-j", "DROP")
			stays("one direction")
			one.Host.Run("iptables", "-I", "INPUT", "-s", "192.168.0.112", "-j", "DROP")
			two.Host.LossIn(20)
			stays("both directions, with packet loss")
			two.Host.LossIn(0)
			one.StopWith(syscall.SIGUSR2, 10*time.Second)
			one.Launch()
			stays("restart")
			scenario.NoneFailed(t, load.Stop())

			r.die()
			lab.Within(t, 3*time.Second, "loadb2 holds the address", func() bool { return at.IsOn(two) })
			r.awaitSecondServes(vip)
		})
	}
}
