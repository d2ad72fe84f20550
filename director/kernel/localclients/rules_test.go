package localclients

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/table"
)

var (
	webKey  = table.ByAddr(table.TCP, netip.MustParseAddrPort("192.0.2.100:80"))
	onlyVIP = single(webKey.Addr.Addr())
)

// namedRules has our rules, the kernel's, and two of other programs.
func namedRules() map[string]netlink.Rule {
	common := commonRules(table.IPv4, onlyVIP)
	moved := newRule(table.IPv4, 1001, unix.RT_TABLE_LOCAL)
	moved.Protocol = unix.RTPROT_BOOT
	return map[string]netlink.Rule{
		"web": serviceRule(webKey, nil, false), "nop": common[0], "back": common[1], "front": common[2],
		"kernel": newRule(table.IPv4, 0, unix.RT_TABLE_LOCAL), "main": newRule(table.IPv4, 32766, unix.RT_TABLE_MAIN),
		"moved": moved, "other": newRule(table.IPv4, 0, 7),
	}
}

func rulesOf(names string) (list []netlink.Rule) {
	for name := range strings.FieldsSeq(names) {
		list = append(list, namedRules()[name])
	}
	return list
}

func TestWhoseRule(t *testing.T) {
	for _, tt := range []struct {
		name, rule string
		change     func(*netlink.Rule)
		want       string
	}{
		{"of a service", "web", nil, "ours"},
		{"the nop", "nop", nil, "ours"},
		{"the first", "front", nil, "ours"},
		{"the kernel's", "kernel", nil, "harmless"},
		{"for the table main", "main", nil, "harmless"},
		{"moved for a VRF", "moved", nil, "foreign"},
		{"in front, for another table", "other", nil, "foreign"},
		{"our table, added by hand", "web", func(r *netlink.Rule) { r.Protocol = unix.RTPROT_BOOT }, "foreign"},
		{"a nop elsewhere", "nop", func(r *netlink.Rule) { r.Priority = 100 }, "foreign"},
		{"a lookup in place of the nop", "nop", func(r *netlink.Rule) { r.Table = 7 }, "foreign"},
		{"a nop for UDP", "nop", func(r *netlink.Rule) { r.IPProto = unix.IPPROTO_UDP }, "foreign"},
		{"local for a source", "kernel", func(r *netlink.Rule) { r.Src = ipNet(onlyVIP) }, "foreign"},
		{"local for a destination", "kernel", func(r *netlink.Rule) { r.Dst = ipNet(onlyVIP) }, "foreign"},
		{"local from an interface", "kernel", func(r *netlink.Rule) { r.IifName = "eth0" }, "foreign"},
		{"local to an interface", "kernel", func(r *netlink.Rule) { r.OifName = "eth0" }, "foreign"},
		{"local for a mark", "kernel", func(r *netlink.Rule) { r.Mark = 1 }, "foreign"},
	} {
		r, got := namedRules()[tt.rule], "harmless"
		if tt.change != nil {
			tt.change(&r)
		}
		switch {
		case isForeign(r):
			got = "foreign"
		case IsOurs(r):
			got = "ours"
		}
		if got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestSteps(t *testing.T) {
	const all = "web nop back front"
	for _, tt := range []struct{ name, have, want, steps string }{
		{"nothing is needed", "kernel main", "", ""},
		{"the kernel has no rules", "", "", ""},
		{"set up", "kernel main", all, "+web +nop +back +front -kernel"},
		{"all is there", "front nop web back main", all, ""},
		{"only the first is there", "front", all, "+web +nop +back"},
		{"the kernel's rule is back", "front kernel nop web back main", all, "-front +front -kernel"},
		{"it comes second", "other kernel main", all, "+web +nop +back +front -kernel"},
		{"restore", "front nop web back main", "", "+kernel -front -nop -web -back"},
		{"an interrupted restore", "front kernel back main", "", "-front -back"},
		{"restore beside a moved rule", "front moved back main", "", "+kernel -front -back"},
		{"a moved rule has replaced the first", "moved back main", "", "-back"},
		{"only the last looks up local", "back main", "", "+kernel -back"},
		{"a VRF", "other moved main", "", ""},
		{"no rule looks up local", "main", "", "+kernel"},
	} {
		var got []string
		for _, s := range stepsFor(table.IPv4, rulesOf(tt.have), rulesOf(tt.want)) {
			for name, r := range namedRules() {
				if contains([]netlink.Rule{r}, s.rule) {
					got = append(got, map[bool]string{true: "+", false: "-"}[s.add]+name)
				}
			}
		}
		if got := strings.Join(got, " "); got != tt.steps {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.steps)
		}
	}
}

func TestIsRestored(t *testing.T) {
	for have, want := range map[string]bool{"kernel main": true, "kernel web main": false, "main": false} {
		if got := isRestored(rulesOf(have)); got != want {
			t.Errorf("%s: got %t, want %t", have, got, want)
		}
	}
}

func TestChangedRouteIsReplaced(t *testing.T) {
	route := netlink.Route{Dst: ipNet(onlyVIP), Src: net.IP{192, 0, 2, 3}, LinkIndex: 2, Type: unix.RTN_UNICAST}
	if !sameRoute(route, route) {
		t.Error("a route differs from itself")
	}
	for name, change := range map[string]func(*netlink.Route){
		"VIP":       func(r *netlink.Route) { r.Dst = ipNet(single(webKey.Addr.Addr().Next())) },
		"source":    func(r *netlink.Route) { r.Src = net.IP{192, 0, 2, 4} },
		"interface": func(r *netlink.Route) { r.LinkIndex = loopback },
		"type":      func(r *netlink.Route) { r.Type = unix.RTN_LOCAL },
		"MTU":       func(r *netlink.Route) { r.MTU = tunnelMTU },
	} {
		changed := route
		change(&changed)
		if sameRoute(route, changed) {
			t.Errorf("a route with another %s counts as the same", name)
		}
	}
}
