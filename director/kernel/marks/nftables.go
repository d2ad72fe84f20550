package marks

import (
	"encoding/binary"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/kernel/nft"
	"github.com/ipvsd/ipvsd/director/table"
)

// Table is the name of the nftables table.
const Table = "ipvsd_marks"

// priority is in the hook input. So the rules come after routing and after other programs' marks, which can't overwrite
// ours, and before the table for connection tracking, the firewall and IPVS.
const priority = -145

// tableOf returns the table with the rules of one family.
func tableOf(family table.Family, rules []Rule) nft.Table {
	chain := nft.Chain{Name: "input", Type: "filter", Hook: unix.NF_INET_LOCAL_IN, Priority: priority}
	for _, r := range rules {
		if r.Service.Family == family {
			chain.Rules = append(chain.Rules, nft.Rule{Comment: r.String(), Expressions: expressions(r)})
		}
	}
	return nft.Table{Family: family, Name: Table, Chains: []nft.Chain{chain}}
}

// expressions returns what `nft` prints as one of
//
//	ip daddr 192.0.2.10 tcp dport 8000-8010 meta mark set 1 return
//	meta mark 2 return
func expressions(r Rule) []*nl.RtAttr {
	const equal = unix.NFT_CMP_EQ
	mark := nl.Uint32Attr(r.Service.FWMark)
	if r.keeps() {
		return []*nl.RtAttr{nft.Meta(unix.NFT_META_MARK), nft.Compare(equal, mark...), nft.Return()}
	}
	return []*nl.RtAttr{
		nft.Destination(r.Service.Family), nft.Compare(equal, r.Ports.Addr.AsSlice()...),
		nft.Meta(unix.NFT_META_L4PROTO), nft.Compare(equal, byte(r.Ports.Protocol)),
		nft.Payload(unix.NFT_PAYLOAD_TRANSPORT_HEADER, 2, 2),
		nft.Compare(unix.NFT_CMP_GTE, binary.BigEndian.AppendUint16(nil, r.Ports.First)...),
		nft.Compare(unix.NFT_CMP_LTE, binary.BigEndian.AppendUint16(nil, r.Ports.Last)...),
		nft.Immediate(mark), nft.SetMeta(unix.NFT_META_MARK), nft.Return(),
	}
}
