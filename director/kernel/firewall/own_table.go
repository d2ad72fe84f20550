package firewall

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/kernel/nft"
	"github.com/ipvsd/ipvsd/director/table"
)

// The names of our tables in the families ip and ip6. Package snat keeps the second.
const (
	ownTable  = "ipvsd_tracking"
	snatTable = "ipvsd"
)

const equal, differs = unix.NFT_CMP_EQ, unix.NFT_CMP_NEQ

// tableFor returns our table for the services of one family. conntrack is the sysctl.
//
// notrack does nothing to a packet that has a tracking entry. After connection tracking
// it therefore changes only invalid packets, which no firewall wants, into untracked
// ones, which a rule for the port accepts. Firewall marks exist only later, in the hook input.
func tableFor(family table.Family, services []service, conntrack bool) nft.Table {
	services = slices.DeleteFunc(slices.Clone(services), func(s service) bool { return s.Service.Family != family })
	slices.SortStableFunc(services, func(a, b service) int { return cmp.Compare(a.lookupOrder(), b.lookupOrder()) })
	early := nft.Chain{Name: "prerouting", Type: "filter", Hook: unix.NF_INET_PRE_ROUTING, Priority: priorityConntrack + 1}
	input := nft.Chain{Name: "input", Type: "filter", Hook: unix.NF_INET_LOCAL_IN, Priority: -140} // after mangle
	late := nft.Chain{Name: "postrouting", Type: "nat", Hook: unix.NF_INET_POST_ROUTING, Priority: 99}
	add := func(c *nft.Chain, comment string, parts ...[]*nl.RtAttr) {
		c.Rules = append(c.Rules, nft.Rule{Comment: comment, Expressions: slices.Concat(parts...)})
	}
	untrack, leave := []*nl.RtAttr{nft.Expression("notrack")}, []*nl.RtAttr{nft.Return()}

	var anyVIP netip.Addr // for a firewall mark without an address
	seen := map[netip.Addr]bool{}
	for _, s := range services {
		key := s.Service.ServiceKey
		if key.Protocol == 0 {
			if s.untrack {
				add(&input, key.String()+": untrack if invalid", matchService(key), matchStart(table.TCP, differs), untrack)
			}
			if s.HandMarked() && !seen[anyVIP] && s.untracksICMP() {
				seen[anyVIP] = true
				add(&input, "firewall marks: untrack ICMP for the path MTU", matchTooBig(family), untrack)
			}
		}
		if s.HandMarked() {
			continue
		}
		if len(early.Rules) == 0 {
			state := nft.Expression("ct", nft.Number(unix.NFTA_CT_KEY, unix.NFT_CT_STATE), nft.Number(unix.NFTA_CT_DREG, unix.NFT_REG_1))
			add(&early, "only invalid packets", []*nl.RtAttr{state}, matchBits(nl.Uint32Attr(uint32(stateInvalid)), differs), leave)
		}
		if s.untrack && key.Protocol != 0 {
			add(&early, key.String()+": untrack", matchService(key), matchStart(key.Protocol, differs), untrack)
		}
		for _, vip := range s.VIPs() {
			if !seen[vip] && s.untracksICMP() {
				seen[vip] = true
				add(&early, vip.String()+": untrack ICMP for the path MTU",
					matchAddress(vip), matchTooBig(family), untrack)
			}
		}
	}

	t := nft.Table{Family: family, Name: ownTable}
	if conntrack && slices.ContainsFunc(services, func(s service) bool { return s.forget }) {
		t.Objects = append(t.Objects, nft.TCPTimeout(family, forgetName, nft.SYNSent, 0))
		forget := []*nl.RtAttr{nft.SetTimeout(forgetName)}
		add(&input, "only SYN", matchStart(table.TCP, differs), leave)
		for _, s := range services {
			if key := s.Service.ServiceKey; s.forget {
				add(&input, key.String()+": forget the SYN", matchService(key), matchStart(table.TCP, equal), forget, leave)
			} else if s.request.protocol == table.TCP {
				add(&input, key.String()+": keep the SYN", matchService(key), leave)
			}
		}
	}
	// With the sysctl, the firewall's masquerading would apply to dr, and real servers would answer the
	// director. Only dr sends packets from another machine out to an address of this one.
	if conntrack && slices.ContainsFunc(services, func(s service) bool { return s.direct }) {
		local := nl.Uint32Attr(unix.RTN_LOCAL)
		at, length := nft.Addresses(family)
		add(&late, "dr keeps the client's address", []*nl.RtAttr{
			nft.AddressType(unix.NFTA_FIB_F_DADDR), nft.Compare(equal, local...),
			nft.AddressType(unix.NFTA_FIB_F_SADDR), nft.Compare(differs, local...),
			nft.Payload(unix.NFT_PAYLOAD_NETWORK_HEADER, at, length), nft.SourceNAT(family),
		})
	}
	t.Chains = []nft.Chain{early, input, late}
	return t
}

// lookupOrder is the order in which IPVS looks for the virtual service of a packet.
func (s service) lookupOrder() int {
	switch key := s.Service.ServiceKey; {
	case key.Protocol == 0:
		return 0
	case key.Addr.Port() != 0:
		return 1
	}
	return 2
}

func matchAddress(vip netip.Addr) []*nl.RtAttr {
	return []*nl.RtAttr{nft.Destination(table.FamilyOf(vip)), nft.Compare(equal, vip.AsSlice()...)}
}

func matchProtocol(p byte) []*nl.RtAttr {
	return []*nl.RtAttr{nft.Meta(unix.NFT_META_L4PROTO), nft.Compare(equal, p)}
}

func matchService(key table.ServiceKey) []*nl.RtAttr {
	if key.Protocol == 0 {
		return []*nl.RtAttr{nft.Meta(unix.NFT_META_MARK), nft.Compare(equal, nl.Uint32Attr(key.FWMark)...)}
	}
	out := append(matchAddress(key.Addr.Addr()), matchProtocol(byte(key.Protocol))...)
	if port := key.Addr.Port(); port != 0 {
		out = append(out, nft.Payload(unix.NFT_PAYLOAD_TRANSPORT_HEADER, 2, 2), nft.Compare(equal, byte(port>>8), byte(port)))
	}
	return out
}

// matchBits compares the bits of a mask in the loaded value with the mask.
func matchBits(mask []byte, op uint32) []*nl.RtAttr {
	return []*nl.RtAttr{nft.Expression("bitwise", nft.Number(unix.NFTA_BITWISE_SREG, unix.NFT_REG_1),
		nft.Number(unix.NFTA_BITWISE_DREG, unix.NFT_REG_1), nft.Number(unix.NFTA_BITWISE_LEN, uint32(len(mask))),
		nft.Data(unix.NFTA_BITWISE_MASK, mask), nft.Data(unix.NFTA_BITWISE_XOR, make([]byte, len(mask)))), nft.Compare(op, mask...)}
}

// matchStart matches the packets that start a connection, or with differs the other ones of the protocol.
func matchStart(p table.Protocol, op uint32) []*nl.RtAttr {
	out := matchProtocol(byte(p))
	if p == table.SCTP {
		const chunkInit = 1
		return append(out, nft.Payload(unix.NFT_PAYLOAD_TRANSPORT_HEADER, 12, 1), nft.Compare(op, chunkInit))
	}
	return append(append(out, nft.Payload(unix.NFT_PAYLOAD_TRANSPORT_HEADER, 13, 1)), matchBits([]byte{flagSYN}, op)...)
}

// matchTooBig matches the ICMP type that says that a real server's packet was too big.
// IPVS passes it on to that server.
func matchTooBig(family table.Family) []*nl.RtAttr {
	return append(matchProtocol(byte(icmpProtocols[family])),
		nft.Payload(unix.NFT_PAYLOAD_TRANSPORT_HEADER, 0, 1), nft.Compare(equal, tooBig[family].typ))
}

// forgetName names timeouts with which an unanswered SYN leaves no entry. The
// client's next packet is then new, as it is without the sysctl, and not invalid.
const forgetName = "forget"

// applyTables gives the kernel our tables for these services, and reports whether it had others.
func applyTables(services []service, conntrack bool) (changed bool, err error) {
	if !nft.MayExist() && len(services) == 0 {
		return false, nil
	}
	for _, family := range []table.Family{table.IPv4, table.IPv6} {
		replaced, e := tableFor(family, services, conntrack).Apply()
		changed, err = changed || replaced, cmp.Or(err, e)
	}
	return changed, err
}

// Remove removes the tables of a Keeper from the kernel, and reports whether there were any.
func Remove() (removed bool, err error) { return applyTables(nil, false) }
