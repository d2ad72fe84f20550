package config

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

// checkSharedGroups marks the virtual services whose address all directors have at the
// same time. Routers may send the packets of a connection to another director at any
// moment, so checkSharedGroups reports settings with which that one would choose another
// real server.
func checkSharedGroups(r *diagnostics, raw *rawFile, cfg *Config) {
	shared := sharedGroups(cfg.Groups)
	if len(shared) == 0 {
		return
	}
	tables := make(map[int]*rawVirtual)
	for i := range slices.Backward(raw.Virtuals) {
		tables[raw.Virtuals[i].line] = &raw.Virtuals[i]
	}
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		addrs := v.VIPs()
		if v.HandMarked() {
			addrs = []netip.Addr{{}}
		}
		if j := slices.IndexFunc(addrs, func(a netip.Addr) bool { return shared[a] != "" }); j >= 0 {
			v.HeldByAll = true
			group := shared[addrs[j]]
			s := sharedService{r, tables[v.Line], *v, fmt.Sprintf("all directors have this VIP (group %q)", group)}
			s.checkHashing()
			s.checkForwarding(cfg.Cluster)
		}
	}
}

// sharedGroups returns the name of the group for each address that all directors have. A mark without an address has
// the zero address; it belongs to the first group if all groups have the same holders.
func sharedGroups(groups []Group) map[netip.Addr]string {
	names := make(map[netip.Addr]string)
	for _, g := range groups {
		for _, a := range g.VIPs {
			if g.Holders == AllHolders {
				names[a] = g.Name
			}
		}
	}
	if len(groups) > 0 && !slices.ContainsFunc(groups, func(g Group) bool { return g.Holders != AllHolders }) {
		names[netip.Addr{}] = groups[0].Name
	}
	return names
}

// sharedService is a virtual service whose address all directors have.
type sharedService struct {
	*diagnostics
	raw *rawVirtual
	Virtual
	because string
}

func (s sharedService) fail(key, format string, args ...any) {
	if !s.isInvalid(s.raw, key) {
		s.keyErrorf(s.raw, key, format, args...)
	}
}

// checkHashing reports settings that make the choice depend on what one director
// alone knows. The hash table of sh doesn't qualify: it depends on the present
// weights, so one real server that is down moves the clients of the others.
func (s sharedService) checkHashing() {
	if s.Service.Scheduler != "mh" {
		s.fail("scheduler", `%q: %s, and only with "mh" they choose the same real server for a connection; `+
			`write scheduler = "mh" and scheduler_flags = ["mh-port"]`, s.Service.Scheduler, s.because)
	}
	if !s.Quiescent {
		s.fail("quiescent", "%s; removing a real server that is down would move clients of the others, at a different time on each "+
			"director; write quiescent = true", s.because)
	}
	switch {
	case s.Service.Timeout == 0:
	case s.Service.Addr.Port() == 0 && s.Service.Protocol != 0:
		s.fail("persistence", "%s, and they don't know each other's persistent clients; write a [[virtual]] for each port instead of port 0, or fwmark", s.because)
	default:
		s.fail("persistence", `%s, and they don't know each other's persistent clients; leave it out. "mh" without "mh-port" keeps a client on the same real server`, s.because)
	}
	if slices.ContainsFunc(s.Reals, func(r Real) bool { return r.AnyCheck(checker.Spec.RequestsWeight) }) {
		s.fail("check", "%s, and a check that sets weights would change them at a different time on each director; "+
			"use a different check type", s.because)
	}
	if s.Pool.Damping.MaxFailures > 0 {
		s.fail("damping", "%s, and each counts only the failures that it sees itself; leave it out", s.because)
	}
	for i := range s.raw.Reals {
		if raw := &s.raw.Reals[i]; valueOr(raw.UpperThreshold, 0) > 0 {
			s.keyErrorf(raw, "upper_threshold", "%s, and each counts only its own connections; leave it out", s.because)
		}
	}
}

// checkForwarding reports real servers that can't work with several active
// directors.
func (s sharedService) checkForwarding(cluster *Cluster) {
	if s.Discover != nil { // its real servers have the virtual service's method
		s.Reals = append(slices.Clip(s.Reals), Real{Real: table.Real{Forward: s.method}, Line: s.raw.lineOf("forward")})
	}
	for _, real := range s.Reals {
		switch {
		case cluster.includes(real.Addr.Addr()):
			s.errorf(real.Line, "address: %s is also a director, and %s, so it would balance forwarded packets a second time; "+
				"use a machine that is not a director", real.Addr.Addr(), s.because)
		case real.Forward == table.NAT && !s.SNAT.Enabled:
			s.errorf(real.Line, `forward: %s, and with "nat" replies must pass through the same director as the request; `+
				`write forward = "dr" or "tun"`, s.because)
		case real.Forward == table.NAT:
			s.warnf(s.raw.lineOf("snat"), `snat: %s; a connection breaks when the routers send it to a different director, `+
				`because its source address changes; write forward = "dr" or "tun" to avoid that`, s.because)
		}
	}
}
