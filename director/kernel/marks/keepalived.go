package marks

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/nft"
	"github.com/ipvsd/ipvsd/director/table"
)

// With nftables_ipvs, keepalived marks the packets of each group. Its table outlives a killed keepalived, and keeps
// sending clients to virtual services that nobody checks. The table may have any name, so it is known by its parts.
const (
	keepalivedChain = "in"
	adoptedChain    = "adopted_by_ipvsd" // an empty one; it allows a director to delete the table
)

var keepalivedMaps = map[string]table.Protocol{"tcp_map": table.TCP, "udp_map": table.UDP, "sctp_map": table.SCTP}

// KeepalivedTable is a table of nftables in which keepalived gives firewall marks.
type KeepalivedTable struct {
	nft.TableID
	Adopted bool
	Entries []KeepalivedEntry
}

// KeepalivedEntry gives the mark of a virtual service to some ports of consecutive addresses.
type KeepalivedEntry struct {
	Service  table.ServiceKey
	Ports    config.Ports // at the first address
	LastAddr netip.Addr
}

// OfKeepalived returns keepalived's tables that mark a port of the configuration.
// It leaves out a table from which a virtual service without an address gets its mark.
func OfKeepalived(cfg *config.Config) ([]KeepalivedTable, error) {
	if len(cfg.Virtuals) == 0 {
		return nil, nil
	}
	maps, err := nft.MarkMaps()
	if len(maps) == 0 {
		return nil, err
	}
	chains, err := nft.Chains()
	return keepalivedTables(cfg, chains, maps), err
}

// Adopted returns those of OfKeepalived that `ipvsd adopt` has marked. The doctor reports an error in reading them.
func Adopted(cfg *config.Config) []KeepalivedTable {
	tables, _ := OfKeepalived(cfg)
	return slices.DeleteFunc(tables, func(t KeepalivedTable) bool { return !t.Adopted })
}

func keepalivedTables(cfg *config.Config, chains map[nft.TableID][]string, maps []nft.MarkMap) []KeepalivedTable {
	var list []KeepalivedTable
	for id, names := range chains {
		t := KeepalivedTable{TableID: id, Adopted: slices.Contains(names, adoptedChain)}
		isForeign := func(name string) bool { return name != keepalivedChain && name != adoptedChain }
		if slices.ContainsFunc(names, isForeign) {
			continue
		}
		for _, m := range maps {
			if m.Table == id {
				t.Entries = append(t.Entries, keepalivedEntries(m)...)
			}
		}
		if slices.ContainsFunc(cfg.Virtuals, t.Marks) && !slices.ContainsFunc(cfg.Virtuals, t.feeds) {
			list = append(list, t)
		}
	}
	slices.SortFunc(list, func(a, b KeepalivedTable) int { return int(a.Family) - int(b.Family) })
	return list
}

// keepalivedEntries returns nil for another program's map.
func keepalivedEntries(m nft.MarkMap) (entries []KeepalivedEntry) {
	const portLength = 4 // with its padding
	addrLength := map[uint8]int{unix.NFPROTO_IPV4: 4, unix.NFPROTO_IPV6: 16}[m.Table.Family]
	protocol, isKnown := keepalivedMaps[m.Name]
	if !isKnown || addrLength == 0 {
		return nil
	}
	split := func(key []byte) (netip.Addr, uint16) {
		addr, _ := netip.AddrFromSlice(key[:addrLength])
		return addr, binary.BigEndian.Uint16(key[addrLength:])
	}
	for _, e := range m.Elements {
		if len(e.First) != addrLength+portLength || len(e.Last) != len(e.First) {
			return nil
		}
		entry := KeepalivedEntry{Ports: config.Ports{Protocol: protocol}}
		entry.Ports.Addr, entry.Ports.First = split(e.First)
		entry.LastAddr, entry.Ports.Last = split(e.Last)
		entry.Service = table.ByMark(table.FamilyOf(entry.LastAddr), e.Mark)
		entries = append(entries, entry)
	}
	return entries
}

// Marks reports whether the entry marks a port of the virtual service.
func (e KeepalivedEntry) Marks(v config.Virtual) bool {
	return slices.ContainsFunc(v.VIPs(), func(vip netip.Addr) bool {
		ports := e.Ports
		ports.Addr = vip
		return !vip.Less(e.Ports.Addr) && !e.LastAddr.Less(vip) && v.Overlaps(ports)
	})
}

// Marks reports whether the table marks a port of the virtual service.
func (t KeepalivedTable) Marks(v config.Virtual) bool {
	return slices.ContainsFunc(t.Entries, func(e KeepalivedEntry) bool { return e.Marks(v) })
}

// feeds reports whether a virtual service needs the table.
func (t KeepalivedTable) feeds(v config.Virtual) bool {
	return v.HandMarked() && slices.Contains(t.Services(), v.Service.ServiceKey)
}

// Services returns the virtual services to which the table sends clients.
func (t KeepalivedTable) Services() (keys []table.ServiceKey) {
	for _, e := range t.Entries {
		keys = append(keys, e.Service)
	}
	slices.SortFunc(keys, table.ServiceKey.Compare)
	return slices.Compact(keys)
}

// Adopt leaves the table and its virtual services to the next director that starts. It changes no packet's way.
func (t KeepalivedTable) Adopt() error { return t.AddChain(adoptedChain) }
