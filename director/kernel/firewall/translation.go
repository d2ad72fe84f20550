package firewall

import (
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/table"
)

// TranslatingChain names a chain that gives new TCP connections to one of the addresses another destination before IPVS
// sees them. It returns "" unless that is certain.
func TranslatingChain(addrs ...netip.AddrPort) string {
	rs, err := readRuleset(true)
	if err != nil || !rs.tracks {
		return ""
	}
	network := readNetwork()
	for _, to := range addrs {
		family := table.FamilyOf(to.Addr())
		p := packet{family: family, protocol: table.TCP, dst: to.Addr(), dstPort: to.Port(), srcPort: clientPort, flags: flagSYN, state: stateNew}
		for _, in := range orUnknown(network.clientLinks(family, to.Addr())) {
			p.in = []link{in} // one at a time, because Docker's rule leaves out its own bridge
			if c := rs.translator(p); c != nil {
				return c.String()
			}
		}
	}
	return ""
}

// translator returns the base chain that translates p, unless p is dropped or may pass unchanged.
func (rs *ruleset) translator(p packet) *chain {
	path := slices.DeleteFunc(slices.Clone(rs.chains), func(c *chain) bool {
		return c.hook != unix.NF_INET_PRE_ROUTING || !c.table.has(p.family)
	})
	for i, c := range path {
		switch o := tryChains(path[:i+1], p).outcome; {
		case o&accepted != 0:
		case c.nat && o&diverted != 0:
			return c
		default:
			return nil
		}
	}
	return nil
}
