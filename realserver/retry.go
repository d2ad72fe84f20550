package realserver

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

var errRetryWithNAT = errors.New("retry: only for dr and tunnels; with nat, clients and health checks connect to the same address, " +
	"so the checks would hang, too")

// parseRetry returns the sorted ports. The result is nil without the flag, and empty for "none".
func parseRetry(lists []string) ([]uint16, error) {
	if len(lists) == 0 {
		return nil, nil
	}
	list := strings.Join(lists, ",")
	ports := []uint16{}
	if list == "none" {
		return ports, nil
	}
	for word := range strings.SplitSeq(list, ",") {
		port, err := strconv.ParseUint(strings.TrimSpace(word), 10, 16)
		if err != nil || port == 0 {
			return nil, fmt.Errorf("retry: %q is not a port from 1 to 65535; give a list such as 80,443, or none", word)
		}
		ports = with(ports, uint16(port))
	}
	slices.Sort(ports)
	return ports, nil
}

// formatPorts returns the argument of --retry.
func formatPorts(ports []uint16) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ports), "[]"), " ", ",")
}

// retryServices returns the addresses and ports that must not refuse clients.
func (g Goal) retryServices() (list []netip.AddrPort) {
	for _, vip := range filter(g.VIPs, func(v VIP) bool { return v.Method != NAT }) {
		for _, port := range g.Retry {
			list = append(list, netip.AddrPortFrom(vip.Addr, port))
		}
	}
	return list
}

// uplinks returns the interfaces through which packets leave this machine. A filter there also covers the bonds, VLANs and
// bridges above them, which appear late in the boot. It never sees packets to the machine's own programs and containers,
// whose repeated SYN would not reach a director.
func (s State) uplinks(goal Goal) []string {
	return filter(slices.Sorted(maps.Keys(s.Links)), func(name string) bool {
		switch link := s.Links[name]; link.kind {
		case "device":
			return !link.Loopback
		case "veth", "macvlan", "ipvlan":
			return s.leadsOutOfContainer(name, goal)
		}
		return false
	})
}

// leadsOutOfContainer tells the interfaces of a machine that is a container from those that lead to its own containers.
func (s State) leadsOutOfContainer(link string, goal Goal) bool {
	hasDefaultRoute := slices.ContainsFunc(s.Routes, func(r Route) bool { return r.Link == link })
	isInVIPSubnet := slices.ContainsFunc(s.Addrs, func(a Addr) bool {
		return a.Link == link && slices.ContainsFunc(goal.VIPs, func(v VIP) bool { return a.Prefix.Contains(v.Addr) })
	})
	return strings.HasPrefix(link, "eth") || hasDefaultRoute || isInVIPSubnet
}

// chooseRetryLinks returns the interfaces that get the filters, now and at boot. It leaves out those with the qdisc ingress,
// because the operator could not add that after clsact.
func chooseRetryLinks(have State, rec Record) ([]string, error) {
	links := filter(knownRetryLinks(have, rec), func(link string) bool {
		return matches(shellWord, link) && !have.ask().egress(link).blocked()
	})
	switch {
	case len(rec.Goal.Retry) == 0: // they only lose their filters
	case len(rec.Goal.retryServices()) == 0:
		return nil, errRetryWithNAT
	case len(links) == 0:
		return nil, errors.New("retry: no network card can take the filter; if one has the qdisc ingress, use clsact for your own filters")
	}
	return links, nil
}

// knownRetryLinks returns the recorded interfaces that exist, and the uplinks.
func knownRetryLinks(have State, rec Record) []string {
	links := slices.Concat(have.existing(rec.RetryLinks), have.uplinks(rec.Goal))
	slices.Sort(links)
	return slices.Compact(links)
}

func (s State) existing(links []string) []string {
	return filter(links, func(name string) bool { _, ok := s.Links[name]; return ok })
}

// planRetry returns the steps after which the interfaces have filters for exactly these services.
func planRetry(have State, links []string, services []netip.AddrPort) (steps []Step) {
	var wanted []string
	for _, service := range services {
		wanted = append(wanted, formatKeys(refusalKeys(service)))
	}
	for _, link := range have.existing(links) {
		now := have.ask().egress(link)
		if now.blocked() {
			continue
		}
		if slices.ContainsFunc(now.filters, func(keys string) bool { return !slices.Contains(wanted, keys) }) {
			steps = append(steps, Step{Op: opDeleteFilters, Link: link})
			now.filters = nil
		}
		if len(services) == 0 && now.isOnlyOurs && !have.isDirector() { // a director removes it when it stops
			steps = append(steps, Step{Op: opDeleteQdisc, Link: link})
		}
		if len(services) > 0 && now.qdisc == "" {
			steps = append(steps, Step{Op: opAddQdisc, Link: link})
		}
		for i, service := range services {
			if !slices.Contains(now.filters, wanted[i]) {
				steps = append(steps, Step{Op: opAddFilter, Link: link, service: service})
			}
		}
	}
	return steps
}

// retryNotes names the interfaces on which clients are refused in spite of --retry.
func retryNotes(have State, rec Record) (notes []Finding) {
	services := rec.Goal.retryServices()
	if len(services) == 0 {
		return nil
	}
	for _, link := range knownRetryLinks(have, rec) {
		note := Finding{
			What: "the filter of --retry is not in place on " + link,
			Why:  "while a port is closed, clients behind that interface are refused",
			Cure: "ipvsd realserver setup --retry " + formatPorts(rec.Goal.Retry),
		}
		if have.ask().egress(link).blocked() {
			note.Why = "its qdisc ingress can't filter outgoing packets; first use clsact for your own filters"
		} else if len(planRetry(have, []string{link}, services)) == 0 {
			continue
		}
		notes = append(notes, note)
	}
	return notes
}
