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

var errRetryWithNAT = errors.New("retry: only for dr and tunnels; with nat, clients and health checks use one address, so both would hang; " +
	"write retry = true in the director's [[virtual]] instead")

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

// uplinks returns the network cards; in a container, they are named eth0 and so on. restore_retry.sh has the same rule.
// A filter there covers the bonds, VLANs and bridges above them. It never sees packets to this machine's own programs and
// containers, whose repeated SYN would not reach a director.
func (s State) uplinks() []string {
	return filter(slices.Sorted(maps.Keys(s.Links)), func(name string) bool {
		isHardware := s.Links[name].kind == "device" && !s.Links[name].Loopback
		return isHardware || matches(`^eth[0-9]{1,2}$`, name)
	})
}

// retryConflict returns the reason why --retry can't work on this node, if there is one.
func retryConflict(have State, goal Goal) error {
	if len(goal.retryServices()) == 0 {
		return errRetryWithNAT
	}
	for _, link := range have.uplinks() {
		if have.ask().egress(link).qdisc == "ingress" {
			return fmt.Errorf("retry: %s has the qdisc ingress, which can't filter outgoing packets; use clsact for your filters", link)
		}
	}
	if len(have.uplinks()) == 0 {
		return errors.New("retry: this machine has no network card for the filter; in a container, it must have a name such as eth0")
	}
	return nil
}

// planRetry returns the steps after which the interfaces have filters for exactly these services.
func planRetry(have State, services []netip.AddrPort, links ...string) (steps []Step) {
	var wanted []string
	for _, service := range services {
		wanted = append(wanted, formatRefusal(service))
	}
	for _, link := range links {
		now := have.ask().egress(link)
		if slices.ContainsFunc(now.filters, func(keys string) bool { return !slices.Contains(wanted, keys) }) {
			steps = append(steps, Step{Op: opDeleteFilters, Link: link})
			now.filters = nil
		}
		if len(services) == 0 && now.isOnlyOurs && !have.isDirector() { // a director removes it when it stops
			steps = append(steps, Step{Op: opDeleteQdisc, Link: link})
		}
		if len(services) > 0 && now.qdisc != "clsact" { // beside ingress this fails, before any filter is added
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
func retryNotes(have State, goal Goal) (notes []Finding) {
	for _, link := range have.uplinks() {
		if len(goal.Retry) > 0 && len(planRetry(have, goal.retryServices(), link)) > 0 {
			notes = append(notes, Finding{
				What: "the filter of --retry is not in place on " + link,
				Why:  "while a port is closed, clients behind that interface are refused",
				Cure: "ipvsd realserver setup --retry " + formatPorts(goal.Retry),
			})
		}
	}
	return notes
}
