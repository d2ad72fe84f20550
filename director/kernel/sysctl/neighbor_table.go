package sysctl

import (
	"encoding/binary"
	"math/bits"
	"net/netip"
	"strconv"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// fewServers fit into any neighbor table. It is the default of gc_thresh1, below which the kernel removes no entry.
const fewServers = 128

// NeighborTable is the kernel's table of ARP or of IPv6 neighbor discovery. All network namespaces share it, but only the
// first one has its sysctls.
type NeighborTable struct {
	Family  table.Family
	Servers int // the real servers in this machine's subnets, each of which takes an entry
	NeighborLimits
}

// NeighborLimits are numbers of entries.
type NeighborLimits struct {
	Soft int // gc_thresh2: beyond it, the kernel removes entries after 5 s
	Hard int // gc_thresh3: beyond it, the kernel drops the packets for new neighbors; 0: unknown
}

// Settings returns higher limits if the real servers leave less than a quarter of the table to other neighbors.
// The limits are powers of two, so that they don't change with each new server.
func (t NeighborTable) Settings() []Setting {
	if t.Hard == 0 || t.Servers <= t.Hard/4*3 {
		return nil
	}
	const reason = "otherwise the neighbor table has no room for all real servers, and their health checks time out"
	dir := host.Sysctl("net/ipv4/neigh/default/")
	if t.Family == table.IPv6 {
		dir = "net/ipv6/neigh/default/"
	}
	soft := 1 << bits.Len(uint(t.Servers))
	out := []Setting{{dir + "gc_thresh3", strconv.Itoa(2 * soft), reason}}
	if t.Soft < soft {
		out = append(out, Setting{dir + "gc_thresh2", strconv.Itoa(soft), reason})
	}
	return out
}

// neighborTables returns the tables that have more than a few real servers.
func (n network) neighborTables(cfg *config.Config, limits func(table.Family) NeighborLimits) (tables []NeighborTable) {
	seen := map[netip.Addr]bool{}
	servers := map[table.Family]int{}
	for _, v := range cfg.Virtuals {
		for _, r := range withFallback(v) {
			addr := r.Addr.Addr()
			if !seen[addr] && len(n.subnetsWith(addr)) > 0 {
				seen[addr] = true
				servers[table.FamilyOf(addr)]++
			}
		}
	}
	for _, family := range []table.Family{table.IPv4, table.IPv6} {
		if servers[family] >= fewServers {
			tables = append(tables, NeighborTable{family, servers[family], limits(family)})
		}
	}
	return tables
}

// readNeighborLimits uses netlink, like "ip ntable", which works in every network namespace.
func readNeighborLimits(family table.Family) (limits NeighborLimits) {
	const attrThresh2, attrThresh3 = 3, 4   // NDTA_THRESH2 and NDTA_THRESH3
	header := []byte{unix.AF_INET, 0, 0, 0} // struct ndtmsg
	if family == table.IPv6 {
		header[0] = unix.AF_INET6
	}
	request := nl.NewNetlinkRequest(unix.RTM_GETNEIGHTBL, unix.NLM_F_DUMP)
	request.AddRawData(header)
	messages, _ := request.Execute(unix.NETLINK_ROUTE, 0)
	if len(messages) == 0 || len(messages[0]) < len(header) {
		return limits
	}
	for kind, value := range host.Attributes(messages[0][len(header):]) { // the later messages are about interfaces
		switch {
		case len(value) != 4:
		case kind == attrThresh2:
			limits.Soft = int(binary.NativeEndian.Uint32(value))
		case kind == attrThresh3:
			limits.Hard = int(binary.NativeEndian.Uint32(value))
		}
	}
	return limits
}
