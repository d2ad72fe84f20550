package snat

import (
	"log/slog"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/conntrack"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// earlyFlows deletes the entries of UDP flows that began before their virtual service, its rule or its address.
// The kernel translates only new entries, and each datagram renews the old one.
type earlyFlows struct {
	log       *slog.Logger
	deleteUDP func(table.Family, func(conntrack.Entry) bool) (int, error)

	here []config.Ports // those whose address this machine had at the last look
}

// follow deletes them if something is stale, or if an address has arrived.
func (f *earlyFlows) follow(cfg *config.Config, stale bool) {
	ports := udpPorts(cfg)
	if len(ports) == 0 {
		return
	}
	own, _ := host.Addresses() // after an error, they arrive again
	here := slices.DeleteFunc(slices.Clone(ports), func(p config.Ports) bool { return !own[p.Addr] })
	if stale || !slices.Equal(here, f.here) {
		f.delete(ports)
	}
	f.here = here
}

func (f *earlyFlows) delete(ports []config.Ports) {
	for _, family := range []table.Family{table.IPv4, table.IPv6} {
		if !slices.ContainsFunc(ports, func(p config.Ports) bool { return table.FamilyOf(p.Addr) == family }) {
			continue
		}
		n, err := f.deleteUDP(family, func(e conntrack.Entry) bool { return isUnserved(e) && reaches(e.Original.To, ports) })
		if err != nil {
			f.log.Warn("cannot delete the conntrack entries of UDP flows that began without snat", "err", err)
		} else if n > 0 {
			f.log.Info("conntrack entries of UDP flows deleted, because they began without snat", "flows", n)
		}
	}
}

// isUnserved reports whether a flow has no translation, and no answer from a real server.
func isUnserved(e conntrack.Entry) bool {
	hasRealServer := e.Reply.From != e.Original.To
	return !e.Translated() && !(hasRealServer && e.Answered)
}

func reaches(to netip.AddrPort, ports []config.Ports) bool {
	return slices.ContainsFunc(ports, func(p config.Ports) bool {
		anyPort := p.Last == 0
		return p.Has(to) || anyPort && p.Addr == to.Addr()
	})
}

func udpPorts(cfg *config.Config) (ports []config.Ports) {
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		for _, p := range v.Ports() {
			if v.SNAT.Enabled && p.Protocol == table.UDP {
				ports = append(ports, p)
			}
		}
	}
	return ports
}
