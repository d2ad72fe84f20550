package config

import (
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

// checkProtocol returns the protocol for a type of check that follows its virtual service, or 0 if the file names none.
func (v *Virtual) checkProtocol(t checker.Type) table.Protocol {
	preferred := []table.Protocol{table.UDP, table.TCP, table.SCTP}
	if t == checker.Connect { // for UDP, it is only a ping
		preferred = []table.Protocol{table.TCP, table.SCTP, table.UDP}
	}
	if i := slices.IndexFunc(preferred, v.HasProtocol); i >= 0 {
		return preferred[i]
	}
	return 0
}

// defaultCheckPort returns the port for a check if neither it nor its real server names one. That is the usual port of its
// type, unless the virtual service has Marked ports, and lacks it.
func (v *Virtual) defaultCheckPort(spec checker.Spec) uint16 {
	usual := spec.DefaultPort()
	if len(v.Marked) == 0 || slices.ContainsFunc(v.Marked, func(p Ports) bool { return p.contains(usual) }) {
		return usual
	}
	firstSingle := slices.IndexFunc(v.Marked, func(p Ports) bool { return !p.isRange() })
	return v.Marked[max(firstSingle, 0)].First
}

// otherPortChecks returns a connect check for each single TCP port of Marked that the checks of a real server leave out.
// Sticky clients can't avoid a dead port of their server.
// A file that names a port or an address to check has made its own choice.
func (v *Virtual) otherPortChecks(checks []check, real *Real) (added []Check) {
	namesTarget := func(c check) bool { return c.port != 0 || c.address.IsValid() }
	if len(v.Marked) == 0 || real.Addr.Port() != 0 || slices.ContainsFunc(checks, namesTarget) {
		return nil
	}
	withPort := slices.DeleteFunc(real.Checks(), func(c Check) bool { return !c.Spec.Uses("port") })
	if len(withPort) == 0 {
		return nil
	}
	checked := map[uint16]bool{}
	for _, c := range withPort {
		if !c.Spec.Datagrams() {
			checked[c.Spec.Target.Port()] = true
		}
	}
	for _, at := range v.SinglePorts(table.TCP) {
		if checked[at.Port()] {
			continue
		}
		checked[at.Port()] = true
		c := withPort[0]
		c.Spec = checker.Spec{
			Type: checker.Connect, Protocol: table.TCP.String(), Target: netip.AddrPortFrom(real.Addr.Addr(), at.Port()),
			Source: c.Spec.Source, Interval: c.Spec.Interval, Timeout: c.Spec.Timeout,
		}
		added = append(added, c)
	}
	return added
}
