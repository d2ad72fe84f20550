package status

import "net/netip"

// failure returns why a real server is down, with the target of its only check if that is not the server's own port.
func (r *Real) failure() string {
	target, _ := netip.ParseAddrPort(r.Check.Target) // some checks have none
	if len(r.Checks) > 0 || target.Port() == 0 || r.Check.Target == r.Address {
		return r.Reason
	}
	return r.Reason + " (check of " + r.Check.Target + ")"
}
