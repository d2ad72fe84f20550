package nft

import (
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/table"
)

// Expression returns one expression of a rule. The functions below return those that
// load a value into the first register, or use it.
func Expression(name string, attrs ...*nl.RtAttr) *nl.RtAttr {
	return Nested(unix.NFTA_LIST_ELEM, Text(unix.NFTA_EXPR_NAME, name), Nested(unix.NFTA_EXPR_DATA, attrs...))
}

// Meta loads a property of the packet, such as NFT_META_MARK.
func Meta(key uint32) *nl.RtAttr {
	return Expression("meta", Number(unix.NFTA_META_KEY, key), Number(unix.NFTA_META_DREG, unix.NFT_REG_1))
}

// SetMeta gives a property of the packet the loaded value.
func SetMeta(key uint32) *nl.RtAttr {
	return Expression("meta", Number(unix.NFTA_META_KEY, key), Number(unix.NFTA_META_SREG, unix.NFT_REG_1))
}

// Immediate loads a constant.
func Immediate(value []byte) *nl.RtAttr {
	return Expression("immediate", Number(unix.NFTA_IMMEDIATE_DREG, unix.NFT_REG_1), Data(unix.NFTA_IMMEDIATE_DATA, value))
}

// Payload loads bytes from a header, such as NFT_PAYLOAD_TRANSPORT_HEADER.
func Payload(header, offset, length uint32) *nl.RtAttr {
	return Expression("payload", Number(unix.NFTA_PAYLOAD_DREG, unix.NFT_REG_1), Number(unix.NFTA_PAYLOAD_BASE, header),
		Number(unix.NFTA_PAYLOAD_OFFSET, offset), Number(unix.NFTA_PAYLOAD_LEN, length))
}

// Addresses returns where the source address is in the IP header, and its length. The
// destination address follows it.
func Addresses(family table.Family) (offset, length uint32) {
	if family == table.IPv6 {
		return 8, 16
	}
	return 12, 4
}

// Destination loads the destination address.
func Destination(family table.Family) *nl.RtAttr {
	offset, length := Addresses(family)
	return Payload(unix.NFT_PAYLOAD_NETWORK_HEADER, offset+length, length)
}

// AddressType loads the type, such as RTN_LOCAL, of NFTA_FIB_F_SADDR or NFTA_FIB_F_DADDR.
func AddressType(which uint32) *nl.RtAttr {
	return Expression("fib", Number(unix.NFTA_FIB_DREG, unix.NFT_REG_1), Number(unix.NFTA_FIB_RESULT, unix.NFT_FIB_RESULT_ADDRTYPE),
		Number(unix.NFTA_FIB_FLAGS, which))
}

// Compare ends the rule unless the comparison with a value is true.
func Compare(op uint32, value ...byte) *nl.RtAttr {
	return Expression("cmp", Number(unix.NFTA_CMP_SREG, unix.NFT_REG_1), Number(unix.NFTA_CMP_OP, op), Data(unix.NFTA_CMP_DATA, value))
}

// SourceNAT replaces the source address by the loaded one.
func SourceNAT(family table.Family) *nl.RtAttr {
	return Expression("nat", Number(unix.NFTA_NAT_TYPE, unix.NFT_NAT_SNAT), Number(unix.NFTA_NAT_FAMILY, uint32(Family(family))),
		Number(unix.NFTA_NAT_REG_ADDR_MIN, unix.NFT_REG_1))
}

// Return leaves the chain.
func Return() *nl.RtAttr {
	code := int32(unix.NFT_RETURN)
	verdict := Nested(unix.NFTA_DATA_VERDICT, Number(unix.NFTA_VERDICT_CODE, uint32(code)))
	return Expression("immediate", Number(unix.NFTA_IMMEDIATE_DREG, unix.NFT_REG_VERDICT), Nested(unix.NFTA_IMMEDIATE_DATA, verdict))
}
