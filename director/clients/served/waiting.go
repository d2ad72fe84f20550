package served

import (
	"maps"
	"net/netip"
	"slices"
)

// If fewer than one in so many clients repeat a SYN, that is taken for packet loss.
const waitingShare = 8

// waitingClients returns the clients that repeat a SYN of the round before, if they are many. An outage has the same counters
// as a healthy service with long connections, but there, neither the clients nor a flood repeat their SYNs.
// Waiting clients alone are no failure: a firewall may be meant to keep them out.
func waitingClients(before, now []netip.AddrPort) (waiting []netip.AddrPort) {
	seen := make(map[netip.AddrPort]bool, len(before))
	for _, from := range before {
		seen[from] = true
	}
	for _, from := range now {
		if seen[from] {
			waiting = append(waiting, from)
		}
	}
	if waitingShare*len(waiting) < len(now) {
		return nil
	}
	return waiting
}

// withWaiting lets a waiting client in a sample of the table stand for the others, which that sample is too small to have.
// They must have many addresses, because one machine may have a fault of its own.
func (e evidence) withWaiting(waiting []netip.AddrPort) evidence {
	waits := func(from netip.AddrPort) bool { return slices.Contains(waiting, from) }
	if e.served > 0 || !slices.ContainsFunc(e.failed, waits) {
		return e
	}
	byAddress := map[netip.Addr]netip.AddrPort{}
	for _, from := range waiting {
		byAddress[from.Addr()] = from
	}
	if len(byAddress) >= manyConnections {
		e.failed = slices.AppendSeq(e.failed, maps.Values(byAddress))
	}
	return e
}
