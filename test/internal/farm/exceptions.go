package farm

import "github.com/ipvsd/ipvsd/director/status"

// This file has all exceptions to the property in property.go. docs/monitoring.md has those that concern users.
//
// These failures are outside of the property, so a test needs no exception for them:
//
//   - Errors after the handshake, UDP and SCTP: the director sees only whether a TCP handshake completes.
//   - Clients that pause for more than 2.5 s between two attempts: the director can't tell them from a scan.
//   - Services with a firewall mark or with all ports: the director doesn't know which ports should work.
//   - A large table, while older connections still send: their packets can look like served clients.
//   - A busy director, and a service that has few of its clients: the samples miss them.
//   - No daemon runs, or one doesn't answer: nothing can log, and "ipvsd status" fails by itself.
//   - A daemon has run for less than 15 s: it has not seen the whole outage.
//   - An earlier release runs: it doesn't have the property.

// Exception is a reason why the directors' reports and the clients' results differ in a test.
type Exception string

const (
	// NeverArrives is for packets that are lost or misrouted before the director. To it, that looks like a time without clients.
	NeverArrives Exception = "the clients' packets don't reach a running director"
	// FaultBesideTraffic is for a fault that neither the lab nor the clients notice, such as a hook that fails.
	FaultBesideTraffic Exception = "the clients are served, but the farm isn't healthy"
)

// Except turns off one direction of the property for the director's whole network, until EndException or the test's end.
// NeverArrives concerns outages, and FaultBesideTraffic concerns rests.
func (d *Director) Except(e Exception) {
	p := propertyOf(d)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.exceptions[e] = true
}

// EndException turns the direction on again that [Director.Except] has turned off.
func (d *Director) EndException(e Exception) {
	p := propertyOf(d)
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.exceptions, e)
}

// sparesSomeClients reports whether a critical problem can be true although the test's clients are served.
func sparesSomeClients(p status.Problem) bool {
	switch p.Code {
	case "address_conflict": // the other machine may serve them
	case "kernel_differs", "doctor": // the rest of the table works
	case "not_cut": // it concerns old connections
	case "required_hook_failed": // only a cloud needs the hook
	default:
		return false
	}
	return true
}
