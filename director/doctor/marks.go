package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/firewall"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs"
	"github.com/ipvsd/ipvsd/director/kernel/localclients"
	"github.com/ipvsd/ipvsd/director/kernel/marks"
	"github.com/ipvsd/ipvsd/director/member/ability"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

const (
	markRuleCheck  = "mark-rule"
	markRouteCheck = "mark-route"

	firstAdvisedTable = 100
)

// markFacts are about the virtual services whose firewall marks come from other programs' rules.
type markFacts struct {
	markings  map[table.ServiceKey]firewall.Marking
	counters  map[table.ServiceKey]table.Counters
	elsewhere map[string]string // by virtual service: another director that has a rule for the mark
	rules     []netlink.Rule
	tables    map[int]bool        // the routing tables that have a route; nil: the routes were not read
	local     map[localTable]bool // those that deliver other addresses than the machine's own

	ofKeepalived []marks.KeepalivedTable
}

type localTable struct {
	family table.Family
	number int
}

// hasActiveHook reports whether rules and routes may come only with the VIPs.
func (f *Facts) hasActiveHook() bool {
	c := f.config().Cluster
	return c != nil && len(c.Hooks.Active) > 0
}

// noteMarkRules adds what directors tell each other about their rules.
func (f *Facts) noteMarkRules(found ability.Obstacles) {
	for key, m := range f.marks.markings {
		switch {
		case m.Named:
			found.SetMarkRule(key.String(), core.HasMarkRule)
		case m.Missing && !f.hasActiveHook():
			found.SetMarkRule(key.String(), core.NoMarkRule)
		}
	}
}

// marksElsewhere returns markFacts.elsewhere from the status of the running director.
func marksElsewhere(st *cluster.Status) map[string]string {
	if st == nil {
		return nil
	}
	found := map[string]string{}
	for _, m := range st.Members {
		if !m.Self {
			continue
		}
		for _, w := range m.WouldServe {
			for _, mark := range w.MissingMarks {
				found[mark.Virtual] = mark.Director
			}
		}
	}
	return found
}

// missingMarkRules needs another director's rule as evidence, because the mark may also come from tc.
func missingMarkRules(f *Facts) (out []Finding) {
	for _, v := range f.config().Virtuals {
		key, other := v.Service.ServiceKey, f.marks.elsewhere[v.Name]
		if other == "" || !f.marks.markings[key].Missing {
			continue
		}
		out = append(out, Finding{
			Object: v.Name,
			Reason: fmt.Sprintf("no rule of this firewall sets fwmark %d, but one on %s does: "+
				"unless tc sets it here, clients fail while this director is active", key.FWMark, other),
			Fix: fmt.Sprintf("copy the rule from %s, where `iptables-save` or `nft list ruleset` shows it", other),
		})
	}
	return out
}

// isTransparent reports whether the clients of a virtual service connect to addresses that the director doesn't have.
// A rule without a destination may mean the VIP, too. Then the scheduler tells, unless clients have already arrived.
func (f *Facts) isTransparent(v *config.Virtual) bool {
	m := f.marks.markings[v.Service.ServiceKey]
	byDestination := slices.Contains([]string{"dh", "lblc", "lblcr"}, v.Service.Scheduler)
	mayBeMovedVIP := len(f.Config.VIPs) == 0 && !m.Distant && !byDestination // as on a standby of Pacemaker
	if m.OnlyForeign && !mayBeMovedVIP && !bool(f.Config.Director.LeaveAddresses) {
		return true
	}
	return m.Distant && byDestination && f.marks.counters[v.Service.ServiceKey].Conns == 0
}

// readLocalRoutes lists the routes only for a transparent service, because a machine may have a million.
func (f *Facts) readLocalRoutes(ctx context.Context) {
	if !slices.ContainsFunc(f.config().Virtuals, func(v config.Virtual) bool { return f.isTransparent(&v) }) {
		return
	}
	if f.IPVS {
		var kernel ipvs.Table
		defer kernel.Close()
		have, _ := kernel.Read(ctx) // connectionTable reports a table that can't be read
		f.marks.counters = have.Services
	}
	f.marks.tables, f.marks.local = map[int]bool{}, map[localTable]bool{}
	var err error
	f.marks.rules, err = host.ReadRules()
	if err := cmp.Or(err, host.EachRoute(f.marks.addRoute)); err != nil {
		f.marks.tables = nil
		f.unknown("routes", err, markRouteCheck)
	}
}

func (m *markFacts) addRoute(r netlink.Route) {
	m.tables[r.Table] = true
	if r.Type != unix.RTN_LOCAL {
		return
	}
	length, bits := r.Dst.Mask.Size()
	forOwnAddress := r.Protocol == unix.RTPROT_KERNEL && length == bits
	if !forOwnAddress && !r.Dst.IP.IsLoopback() {
		m.local[localTable{routeFamily(r.Family), r.Table}] = true
	}
}

func routeFamily(family int) table.Family {
	if family == netlink.FAMILY_V6 {
		return table.IPv6
	}
	return table.IPv4
}

// delivers reports whether a routing rule may lead packets with the mark to a local route.
func (f *Facts) delivers(key table.ServiceKey) bool {
	return slices.ContainsFunc(f.marks.rules, func(r netlink.Rule) bool {
		toLocalRoute := routeFamily(r.Family) == key.Family && f.marks.local[localTable{key.Family, r.Table}]
		return toLocalRoute && mayMatch(r, key.FWMark)
	})
}

func mayMatch(r netlink.Rule, mark uint32) bool {
	switch {
	case localclients.IsOurs(r):
		return false
	case r.Invert, r.Mask == nil:
		return true
	}
	return (mark^r.Mark)&*r.Mask == 0
}

// unusedTable returns the first routing table after a number that has no route, and to which no rule leads.
func (f *Facts) unusedTable(after int) int {
	for n := after + 1; ; n++ {
		if !f.marks.tables[n] && !slices.ContainsFunc(f.marks.rules, func(r netlink.Rule) bool { return r.Table == n }) {
			return n
		}
	}
}

// missingLocalRoutes reports the transparent services whose packets the kernel forwards or drops before IPVS sees them.
func missingLocalRoutes(f *Facts) (out []Finding) {
	rulesComeLater := slices.ContainsFunc(f.config().VIPs, func(v config.VIP) bool { return len(v.Rules) > 0 })
	if f.marks.tables == nil || rulesComeLater || f.hasActiveHook() {
		return nil
	}
	number := firstAdvisedTable - 1
	for i := range f.Config.Virtuals {
		v := &f.Config.Virtuals[i]
		key := v.Service.ServiceKey
		if !f.isTransparent(v) || f.delivers(key) {
			continue
		}
		number = f.unusedTable(number)
		ip := "ip"
		if key.Family == table.IPv6 {
			ip = "ip -6"
		}
		out = append(out, Finding{
			Object: v.Name,
			Reason: fmt.Sprintf("fwmark %d is for addresses that this machine doesn't have, "+
				"and no local route delivers those packets, so IPVS never sees them", key.FWMark),
			Fix: fmt.Sprintf("%s route add local default dev lo table %d\n", ip, number) +
				fmt.Sprintf("%s rule add fwmark %d table %d\n", ip, key.FWMark, number) +
				"# if the mark is for a VIP, name that in [[vip]] instead",
		})
	}
	return out
}
