package localclients

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// ownTable has the routes to the VIPs. As a group of interfaces, which nobody uses, it also marks our rules for "local".
const ownTable = 4951

// The priorities of the rules.
const (
	front    = 0
	nop      = 32762
	open     = 32763 // for the open connections to a service
	services = 32764
	back     = 32765
)

func newRule(family table.Family, priority, lookup int) netlink.Rule {
	r := netlink.NewRule()
	r.Family, r.Priority, r.Table, r.Protocol = netlinkFamily(family), priority, lookup, unix.RTPROT_KERNEL
	return *r
}

func netlinkFamily(family table.Family) int {
	if family == table.IPv4 {
		return unix.AF_INET
	}
	return unix.AF_INET6
}

// serviceRule returns the rule for one service. With onlyOpen, it applies only to sockets that have their source already.
func serviceRule(key table.ServiceKey, source net.IP, onlyOpen bool) netlink.Rule {
	r := newRule(key.Family, services, ownTable)
	r.IifName, r.Dst = "lo", ipNet(single(key.Addr.Addr()))
	r.IPProto, r.Dport = int(key.Protocol), netlink.NewRulePortRange(key.Addr.Port(), key.Addr.Port())
	if onlyOpen { // with the same priority, the kernel would take one form for a copy of the other
		r.Priority, r.Src = open, &net.IPNet{IP: source, Mask: r.Dst.Mask}
	}
	return r
}

// commonRules returns the rules around those of the services.
func commonRules(family table.Family, vips netip.Prefix) (rules []netlink.Rule) {
	if family == table.IPv4 { // IPv6 doesn't validate sources
		ports := newRule(family, nop, unix.RT_TABLE_UNSPEC)
		ports.IPProto, ports.Type = unix.IPPROTO_TCP, unix.FR_ACT_NOP
		rules = append(rules, ports)
	}
	last, first := newRule(family, back, unix.RT_TABLE_LOCAL), newRule(family, front, unix.RT_TABLE_LOCAL)
	last.SuppressIfgroup, first.SuppressIfgroup = ownTable, ownTable
	first.Invert, first.IifName, first.Dst = true, "lo", ipNet(vips)
	return append(rules, last, first)
}

// IsOurs reports whether a Keeper has added a rule.
func IsOurs(r netlink.Rule) bool {
	isNop := r.Priority == nop && r.Table == unix.RT_TABLE_UNSPEC && r.IPProto == unix.IPPROTO_TCP
	return r.Protocol == unix.RTPROT_KERNEL && (r.Table == ownTable || r.SuppressIfgroup == ownTable || isNop)
}

func isKernels(r netlink.Rule) bool {
	selects := r.Src != nil || r.Dst != nil || r.IifName != "" || r.OifName != "" || r.Mark != 0
	return r.Priority == front && r.Table == unix.RT_TABLE_LOCAL && !selects
}

// isForeign reports whether a rule of another program, or of a VRF, comes before the table "main".
func isForeign(r netlink.Rule) bool { return r.Priority <= back && !isKernels(r) && !IsOurs(r) }

func contains(rules []netlink.Rule, r netlink.Rule) bool {
	text := func(r netlink.Rule) string { return fmt.Sprint(r.Priority, r.Table, r.Src, r.Dst, r.IPProto, r.Dport) }
	return slices.ContainsFunc(rules, func(other netlink.Rule) bool { return text(other) == text(r) })
}

// apply changes the kernel's rules and routes of one family to want. Beside a foreign rule, it restores the kernel's own.
func apply(family table.Family, want routing) (changed bool, _ error) {
	have, err := host.Dump(func() ([]netlink.Rule, error) { return netlink.RuleList(netlinkFamily(family)) })
	switch {
	case err != nil && want.rules == nil:
		return false, nil // the kernel lacks this family, or has no rules at all
	case err != nil:
		return false, fmt.Errorf("read the %s routing rules: %w", family, err)
	}
	if want.rules == nil && isRestored(have) {
		return false, nil
	}
	var obstacle error
	if i := slices.IndexFunc(have, isForeign); i >= 0 && want.rules != nil {
		const why = "it can't work beside a VRF or another routing rule, such as the %s rule %d"
		obstacle = fmt.Errorf(why, family, have[i].Priority)
		want = routing{}
	}
	obstacle = errors.Join(obstacle, setRoutes(family, want.routes))
	steps := stepsFor(family, have, want.rules)
	for _, s := range steps {
		if err := s.run(); err != nil { // each step relies on those before it
			return false, errors.Join(obstacle, fmt.Errorf("change the %s routing rule %d: %w", family, s.rule.Priority, err))
		}
	}
	return len(steps) > 0, obstacle
}

// step adds or deletes a rule.
type step struct {
	add  bool
	rule netlink.Rule
}

func (s step) run() error {
	if s.add {
		return netlink.RuleAdd(&s.rule)
	}
	return netlink.RuleDel(&s.rule)
}

// stepsFor returns the way from have to want. After each step, some rule still looks up the table "local".
func stepsFor(family table.Family, have, want []netlink.Rule) (steps []step) {
	if len(want) == 0 && needsKernelsRule(have) {
		steps = append(steps, step{add: true, rule: newRule(family, front, unix.RT_TABLE_LOCAL)})
	}
	// The kernel deletes the first rule that fits, and ours fits its own. So ours must come second.
	if len(have) > 1 && IsOurs(have[0]) && isKernels(have[1]) {
		steps, have = append(steps, step{rule: have[0]}), have[1:]
	}
	for _, r := range want {
		if !contains(have, r) {
			steps = append(steps, step{add: true, rule: r})
		}
	}
	for _, r := range have {
		if IsOurs(r) && !contains(want, r) || len(want) > 0 && isKernels(r) {
			steps = append(steps, step{rule: r})
		}
	}
	return steps
}

// isRestored reports whether nothing is left of a Keeper's changes.
func isRestored(have []netlink.Rule) bool {
	return !slices.ContainsFunc(have, IsOurs) && !needsKernelsRule(have)
}

// needsKernelsRule is false if the kernel has its rule, or if someone has moved it, as one does for a VRF.
func needsKernelsRule(have []netlink.Rule) bool {
	replaced := slices.ContainsFunc(have, func(r netlink.Rule) bool { return IsOurs(r) && r.Priority == front })
	others := slices.ContainsFunc(have, func(r netlink.Rule) bool { return !IsOurs(r) && r.Table == unix.RT_TABLE_LOCAL })
	return len(have) > 0 && !slices.ContainsFunc(have, isKernels) && (replaced || !others)
}
