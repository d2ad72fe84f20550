package doctor

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// asNATPair makes this the active director of a pair whose real server is behind eth1.
func (f *Facts) asNATPair() {
	f.withCluster()
	f.held()
	f.withReal(inside, table.NAT, Route{"eth1", 1500})
	f.set("net/ipv4/ip_forward", "1")
}

func TestStayingGateways(t *testing.T) {
	add := func(f *Facts, prefix, link string) {
		f.Net.Held = append(f.Net.Held, vip.Held{Addr: netip.MustParsePrefix(prefix), Interface: link})
	}
	addVIP := func(f *Facts, prefix string) {
		f.Config.VIPs = append(f.Config.VIPs, config.VIP{Address: netip.MustParsePrefix(prefix), Interface: "eth1"})
	}
	ipv6 := func(f *Facts) {
		add(f, "fd00::1/64", "eth1")
		add(f, "fe80::1234/64", "eth1")
		f.withReal(netip.MustParseAddr("fd00::11"), table.NAT, Route{})
	}
	port := netlink.LinkAttrs{MasterIndex: 7}
	onBridge := func(port netlink.Link) func(*Facts) {
		bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Index: 7, Name: "eth1"}}
		return func(f *Facts) { f.guestBridges = guestBridges([]netlink.Link{bridge, port}) }
	}
	const problem, note, nothing = "nat-gateway", "nat-gateway-note", ""
	for _, tt := range []struct {
		name   string
		change func(*Facts)
		want   string
	}{
		{"no VIP there", func(*Facts) {}, problem},
		{"two services", func(f *Facts) { f.Config.Virtuals = slices.Repeat(f.Config.Virtuals, 2) }, problem},
		{"a bridge with a card", onBridge(&netlink.Device{LinkAttrs: port}), problem},
		{"IPv6", ipv6, problem},
		{"a mark", func(f *Facts) { f.Config.Virtuals[0].Service.ServiceKey = table.ByMark(table.IPv4, 1) }, problem},
		{"a VIP of the other family", func(f *Facts) { addVIP(f, "fe80::1/128") }, problem},

		{"a hook", func(f *Facts) { f.Config.Cluster.Hooks.Active = "/bin/move-gateway" }, note},
		{"Pacemaker", func(f *Facts) { f.Processes = []Process{{7, "pacemakerd", nil}} }, note},
		{"the operator's source NAT", func(f *Facts) { f.masquerades = true }, note},

		{"a VIP there", func(f *Facts) { addVIP(f, "10.0.0.254/32") }, nothing},
		{"a link-local VIP", func(f *Facts) { ipv6(f); addVIP(f, "fe80::1/128") }, nothing},
		{"another program's address", func(f *Facts) { add(f, "10.0.0.254/24", "eth1") }, nothing},
		{"one on a macvlan", func(f *Facts) { add(f, "10.0.0.254/32", "vrrp.1") }, nothing},
		{"a link-local one", func(f *Facts) { ipv6(f); add(f, "fe80::1/64", "eth1") }, nothing},
		{"containers of this machine", onBridge(&netlink.Veth{LinkAttrs: port}), nothing},
		{"a standby", func(f *Facts) { f.Net.Held = f.Net.Held[:len(f.Net.Held)-1] }, nothing},
		{"snat", func(f *Facts) { f.Config.Virtuals[0].SNAT.Enabled = true }, nothing},
		{"dr", func(f *Facts) { f.withReal(inside, table.DR, Route{}) }, nothing},
		{"behind a router", func(f *Facts) { f.withReal(netip.MustParseAddr("172.16.0.11"), table.NAT, Route{}) }, nothing},
		{"on this machine", func(f *Facts) { f.withReal(netip.MustParseAddr("10.0.0.1"), table.NAT, Route{}) }, nothing},
		{"no cluster", func(f *Facts) { f.Config.Cluster = nil }, nothing},
		{"a cluster of one", func(f *Facts) { f.Config.Cluster.Join[0] = f.Config.Cluster.Listen }, nothing},
	} {
		f := healthy()
		f.asNATPair()
		tt.change(f)
		var found []string
		for _, x := range Diagnose(*f) {
			if strings.HasPrefix(x.Check, gatewayCheck) {
				found = append(found, x.Check)
			}
		}
		if got := strings.Join(found, " "); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
