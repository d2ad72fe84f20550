package ldirectord

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
)

// hostNames turns the host names in real lines into names of real servers. It leaves out those that director/config
// would refuse, because ldirectord accepts the file.
type hostNames struct {
	ofAddress map[netip.Addr][]string
	ofPort    map[netip.AddrPort]string // for an address with several names
	taken     map[hostQuery]bool        // a name may have another address in the next file
}

func newHostNames(plans []*checkChoice) hostNames {
	n := hostNames{map[netip.Addr][]string{}, map[netip.AddrPort]string{}, map[hostQuery]bool{}}
	for _, pl := range plans {
		for _, line := range pl.v.lines {
			n.add(pl, line.from)
			n.add(pl, line.to)
		}
	}
	return n
}

func (n hostNames) add(pl *checkChoice, host string) {
	query := hostQuery{host, pl.v.v6}
	addr := pl.hosts[query]
	if addr.IsValid() && !n.taken[query] && config.InvalidRealName(host) == "" {
		n.taken[query] = true
		n.ofAddress[addr] = append(n.ofAddress[addr], host)
	}
}

// assign returns the name of a real server, or "". If its address has several names, each port gets that of its first
// line, and onlyPort is that port.
func (n hostNames) assign(r real, pl *checkChoice) (name string, onlyPort uint16) {
	names := n.ofAddress[r.addr]
	if len(names) == 1 {
		return names[0], 0
	}
	server := netip.AddrPortFrom(r.addr, r.here(pl.v))
	wholeHosts := pl.global("maintenancedir") != nil // a file there must take out all ports of a host
	if wholeHosts || server.Port() == 0 || !slices.Contains(names, r.from) {
		return "", 0
	}
	n.ofPort[server] = cmp.Or(n.ofPort[server], r.from)
	return n.ofPort[server], server.Port()
}
