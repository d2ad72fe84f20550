package realserver

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// wantLine fails unless status prints a line that begins with want.
func wantLine(t *testing.T, r Report, want string) {
	t.Helper()
	var text strings.Builder
	if err := r.WriteText(&text); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains("\n"+text.String(), "\n"+want) {
		t.Errorf("want a line that begins with %q:\n%s", want, &text)
	}
}

func TestRoutesOfNATReplies(t *testing.T) {
	const director, router, table = "192.168.0.103", "192.168.0.1", 7
	viaDirector := route("0.0.0.0/0", director, eth0Index)
	viaRouter := route("0.0.0.0/0", router, eth0Index)
	viaBoth := route("0.0.0.0/0", "", 0)
	viaBoth.MultiPath = []*netlink.NexthopInfo{{Gw: viaDirector.Gw, LinkIndex: eth0Index}, {Gw: viaRouter.Gw, LinkIndex: eth0Index}}
	policy := viaDirector
	policy.Table = table
	from := func(prefix string) []netlink.Rule {
		return []netlink.Rule{{Family: netlink.FAMILY_V4, Src: ipNet(prefix), Table: table}}
	}
	marked := []netlink.Rule{{Family: netlink.FAMILY_V4, Mark: 1, Table: table}}
	const wrong = "missing: the IPv4 default route is via 192.168.0.1 dev eth0, not via 192.168.0.103"
	for _, c := range []struct {
		name     string
		routes   []netlink.Route
		rules    []netlink.Rule
		iptables string
		want     string
	}{
		{name: "default route", routes: []netlink.Route{viaDirector}, want: "nothing is missing\n"},
		{name: "another gateway", routes: []netlink.Route{viaRouter}, want: wrong},
		{name: "no route", want: "missing: the IPv4 default route is missing"},
		{name: "multipath", routes: []netlink.Route{viaBoth}, want: "missing: there are several IPv4 default routes"},
		{
			name: "rule for all sources", routes: []netlink.Route{viaRouter, policy}, rules: from("192.168.0.0/24"),
			want: "nothing is missing\n",
		},
		{
			name: "rule for one source", routes: []netlink.Route{viaRouter, policy}, rules: from("192.168.0.102/32"),
			want: "note: only IPv4 replies from [192.168.0.102] have",
		},
		{
			name: "rule for a mark", routes: []netlink.Route{viaRouter, policy}, rules: marked,
			iptables: "-A OUTPUT -j MARK --set-xmark 0x1", want: "note: only IPv4 replies with a firewall mark have",
		},
		{name: "rule for a mark that nothing sets", routes: []netlink.Route{viaRouter, policy}, rules: marked, want: wrong},
		{
			name: "only a route to one network", routes: []netlink.Route{route("10.0.0.0/8", director, eth0Index)},
			want: "note: only IPv4 replies to some networks have",
		},
		{
			name: "one network bypasses the director", routes: []netlink.Route{viaDirector, route("10.0.0.0/8", router, eth0Index)},
			want: "note: some networks have a route that bypasses the director: via 192.168.0.1 dev eth0\n",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			k := newFake().withEthernet()
			k.state.Addrs = append(k.state.Addrs, Addr{Prefix: netip.MustParsePrefix("192.168.0.102/24"), Link: "eth0"})
			k.routes = []netlink.Route{route("192.168.0.0/24", "", eth0Index)}
			k.addRoutes(c.routes...)
			k.rules = c.rules
			k.listings = map[string]string{"iptables-save": c.iptables}
			r := Check(k.state, mustGoal(t, Options{Method: "nat", Gateway: director}), nil)
			wantLine(t, r, c.want)
		})
	}
}

func TestRoutesOfIPv6NATReplies(t *testing.T) {
	k := newFake().withEthernet()
	k.state.Addrs = append(k.state.Addrs, Addr{Prefix: netip.MustParsePrefix("fd00::101/64"), Link: "eth0"})
	k.addRoutes(route("::/0", "fd00::103", eth0Index), route("fd01::/64", "fd00::1", eth0Index))
	k.addRoutes(route("10.0.0.0/8", "192.168.0.1", eth0Index))
	r := Check(k.state, mustGoal(t, Options{Method: "nat", Gateway: "fd00::103"}), nil)
	wantLine(t, r, "note: some networks have a route that bypasses the director: via fd00::1 dev eth0\n")
}

func TestLocalRouteInPlaceOfVIP(t *testing.T) {
	const missing = "missing: 192.168.0.105/32 is not on lo"
	for _, c := range []struct {
		name     string
		kind     int
		protocol netlink.RouteProtocol
		metric   int
		want     string
	}{
		{"the operator's", unix.RTN_LOCAL, unix.RTPROT_BOOT, 0, "nothing is missing"},
		{"the kernel's", unix.RTN_LOCAL, unix.RTPROT_KERNEL, 0, missing},
		{"that of restore.sh", unix.RTN_LOCAL, unix.RTPROT_BOOT, standInMetric, missing},
		{"not local", unix.RTN_UNICAST, unix.RTPROT_BOOT, 0, missing},
	} {
		t.Run(c.name, func(t *testing.T) {
			k := newFake().withEthernet()
			setARPSysctls(k.state)
			r := route("192.168.0.105/32", "", loIndex)
			r.Type, r.Protocol, r.Priority = c.kind, c.protocol, c.metric
			k.addRoutes(r)
			wantLine(t, Check(k.state, mustGoal(t, Options{VIPs: []string{"192.168.0.105"}}), nil), c.want)
		})
	}
}

// The VIP's mask does damage only if the kernel prefers its route to that of the card.
func TestMaskOnDummyInterface(t *testing.T) {
	for link, want := range map[int]string{
		eth0Index:  "  why:  with this mask, packets for 192.168.0.0/25 can go to dummy0",
		dummyIndex: "  why:  with this mask, packets for 192.168.0.0/25 go to dummy0 instead",
	} {
		k := newFake().withEthernet()
		k.state.Links["dummy0"] = Link{Up: true, kind: "dummy", noARP: true}
		k.state.Addrs = append(k.state.Addrs, Addr{Prefix: netip.MustParsePrefix("192.168.0.105/25"), Link: "dummy0"})
		k.addRoutes(route("192.168.0.0/25", "", link))
		wantLine(t, Check(k.state, mustGoal(t, Options{VIPs: []string{"192.168.0.105"}}), nil), want)
	}
}

// A State that another program has built says nothing about the machine that runs it.
func TestStateWithoutMachine(t *testing.T) {
	v4 := Route{Gateway: netip.MustParseAddr("192.168.0.1"), Link: "eth0"}
	s := State{Routes: []Route{v4, {IPv6: true, Link: "eth0"}}}
	if got := s.nextHops(routeQuery{to: distantClient(false)}); !slices.Equal(got, []Route{v4}) {
		t.Errorf("next hops %v, want %v", got, v4)
	}
	if got := s.gateways(false); len(got) > 0 {
		t.Errorf("gateways %v, want none", got)
	}
	r := Check(s, mustGoal(t, Options{VIPs: []string{"192.168.0.105"}}), nil)
	wantLine(t, r, "  why:  without it, this machine doesn't accept the VIP's packets; no firewall rule that redirects them was found")
}
