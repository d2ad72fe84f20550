package firewall

import (
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/nft"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// TakenMarks returns those virtual services with an address whose firewall mark other programs' rules give to other
// packets, too. IPVS would send these packets to the real servers.
func TakenMarks(cfg *config.Config) (map[table.ServiceKey]bool, error) {
	rs, err := readRuleset(false)
	if err != nil {
		return nil, err
	}
	if rs.marks.computed {
		maps, err := nft.MarkMaps()
		if err != nil {
			return nil, err
		}
		for _, m := range maps {
			for _, e := range m.Elements {
				rs.marks.stored = append(rs.marks.stored, e.Mark)
			}
		}
	}
	return rs.takenMarks(cfg, ownAddresses()), nil
}

func (rs *ruleset) takenMarks(cfg *config.Config, own []netip.Addr) map[table.ServiceKey]bool {
	taken := map[table.ServiceKey]bool{}
	for i := range cfg.Virtuals {
		if v := &cfg.Virtuals[i]; len(v.Marked) > 0 && rs.marksOthers(cfg, v, own) {
			taken[v.Service.ServiceKey] = true
		}
	}
	return taken
}

// marksOthers counts each rule that names the mark, unless trials show that it is only for the service's own ports,
// or only for the other IP version.
func (rs *ruleset) marksOthers(cfg *config.Config, v *config.Virtual, own []netip.Addr) bool {
	mark, family := v.Service.FWMark, v.Service.Family
	if rs.marks.computed && slices.Contains(rs.marks.stored, mark) {
		return true
	}
	if !slices.Contains(rs.marks.values, mark) {
		return false
	}
	var clients []packet
	for _, ports := range v.Marked {
		clients = append(clients, packet{family: family}.toPorts(ports))
	}
	forClients, forOthers := rs.settersFor(clients), rs.settersFor(bystanders(cfg, v, own))
	otherFamily := map[table.Family]table.Family{table.IPv4: table.IPv6, table.IPv6: table.IPv4}[family]
	inFamily, inOtherFamily := rs.settersOf(family), rs.settersOf(otherFamily)
	for rule, value := range rs.marks.values {
		onlyClients, onlyOtherFamily := forClients[rule] && !forOthers[rule], inOtherFamily[rule] && !inFamily[rule]
		if value == mark && !onlyClients && !onlyOtherFamily {
			return true
		}
	}
	return false
}

// bystanders returns typical packets that are not for the virtual service.
func bystanders(cfg *config.Config, v *config.Virtual, own []netip.Addr) (list []packet) {
	const ssh = 22
	family := v.Service.Family
	for _, addr := range slices.Concat(own, vipsOf(cfg), []netip.Addr{host.DistantClients[family == table.IPv6]}) {
		if table.FamilyOf(addr) == family && !v.MayHaveVIP(addr) {
			list = append(list, packet{family: family, dst: addr})
		}
	}
	for i := range cfg.Virtuals {
		for _, p := range cfg.Virtuals[i].Ports() {
			if !v.MayHaveVIP(p.Addr) {
				continue
			}
			for _, protocol := range []table.Protocol{table.TCP, table.UDP, table.SCTP} {
				for _, port := range []uint16{ssh, p.First - 1, p.First, p.Last + 1} {
					near := config.PortOf(protocol, netip.AddrPortFrom(p.Addr, port))
					if port != 0 && !v.Overlaps(near) {
						list = append(list, packet{family: family}.toPorts(near))
					}
				}
			}
		}
	}
	return list
}

// settersFor returns the rules that may mark one of the packets on its way to IPVS, by their index in markRules.values.
func (rs *ruleset) settersFor(packets []packet) map[int]bool {
	found := map[int]bool{}
	for _, p := range packets {
		for _, rule := range setters(rs.path(p), p) {
			found[rule] = true
		}
	}
	return found
}

// settersOf is like settersFor, but for any packet of a family in any hook.
func (rs *ruleset) settersOf(family table.Family) map[int]bool {
	chains := slices.DeleteFunc(slices.Clone(rs.chains), func(c *chain) bool { return !c.table.has(family) })
	found := map[int]bool{}
	for _, rule := range setters(chains, packet{family: family}) {
		found[rule] = true
	}
	return found
}
