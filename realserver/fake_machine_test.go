package realserver

import (
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// The indexes of the fake's interfaces.
const (
	loIndex = iota + 1
	eth0Index
	dummyIndex
)

// fakeMachine routes by the longest prefix, in the table of the first matching rule that has a route, or else in the main table.
type fakeMachine struct {
	routes       []netlink.Route
	rules        []netlink.Rule
	listings     map[string]string // by command; all other commands fail
	isUser       bool
	isHost       bool
	hasARPTables bool
}

func (m *fakeMachine) routeGet(q routeQuery) []netlink.Route {
	family := netlinkFamily(q.to.Is6())
	for _, rule := range append(m.ruleList(family), netlink.Rule{Table: unix.RT_TABLE_MAIN}) {
		matchesSource := rule.Src == nil || rule.Src.Contains(q.from.AsSlice())
		matchesMark := rule.Mark == 0 || rule.Mark == q.mark
		routes := filter(m.table(family, rule.Table), func(r netlink.Route) bool { return r.Dst.Contains(q.to.AsSlice()) })
		if matchesSource && matchesMark && len(routes) > 0 {
			return []netlink.Route{slices.MaxFunc(routes, func(a, b netlink.Route) int { return prefixLength(a) - prefixLength(b) })}
		}
	}
	return nil
}

func (m *fakeMachine) table(family, table int) []netlink.Route {
	return filter(m.routes, func(r netlink.Route) bool { return r.Family == family && r.Table == table })
}

func (m *fakeMachine) routeList(family int) []netlink.Route {
	return m.table(family, unix.RT_TABLE_MAIN)
}

func (m *fakeMachine) ruleList(family int) []netlink.Rule {
	return filter(m.rules, func(r netlink.Rule) bool { return r.Family == family })
}

func (m *fakeMachine) egress(string) egress { return egress{} }

func (m *fakeMachine) lacksRoot() bool { return m.isUser }

func (m *fakeMachine) checkHost() error {
	if m.isHost {
		return nil
	}
	return errOtherNamespace
}

func (m *fakeMachine) hasLegacyARPTables() bool { return m.hasARPTables }

func (m *fakeMachine) output(command string) (string, bool) {
	listing, ok := m.listings[command]
	return listing, ok
}

// addRoutes adds routes to the machine, and the default routes of the main table to the state, too.
func (f *fakeKernel) addRoutes(routes ...netlink.Route) {
	f.routes = append(f.routes, routes...)
	defaults := filter(f.routes, func(r netlink.Route) bool { return r.Table == unix.RT_TABLE_MAIN && prefixLength(r) == 0 })
	f.state.Routes = f.state.hopsOf(defaults)
}

// route returns a route of the main table. The gateway may be "".
func route(prefix, gateway string, link int) netlink.Route {
	family := netlinkFamily(netip.MustParsePrefix(prefix).Addr().Is6())
	return netlink.Route{Family: family, Table: unix.RT_TABLE_MAIN, Dst: ipNet(prefix), Gw: net.ParseIP(gateway), LinkIndex: link}
}

func ipNet(prefix string) *net.IPNet {
	return Addr{Prefix: netip.MustParsePrefix(prefix)}.netlink().IPNet
}

func prefixLength(r netlink.Route) int {
	bits, _ := r.Dst.Mask.Size()
	return bits
}
