package nft

import (
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/table"
)

// TCPState is a state of a conntrack entry, as in CTA_TIMEOUT_TCP_….
type TCPState int

// The states whose timeouts ipvsd changes.
const (
	SYNSent  TCPState = 1
	TimeWait TCPState = 7
)

// TCPTimeout returns an object with the timeout of one state. It keeps the others as the sysctls are when the kernel gets it.
func TCPTimeout(family table.Family, name string, state TCPState, seconds uint32) []*nl.RtAttr {
	const attrNetwork, attrTransport, attrTimeouts = 1, 2, 3 // NFTA_CT_TIMEOUT_…
	return []*nl.RtAttr{
		Text(unix.NFTA_OBJ_NAME, name), Number(unix.NFTA_OBJ_TYPE, unix.NFT_OBJECT_CT_TIMEOUT),
		Nested(unix.NFTA_OBJ_DATA, nl.NewRtAttr(attrNetwork, []byte{0, Family(family)}),
			nl.NewRtAttr(attrTransport, []byte{unix.IPPROTO_TCP}), Nested(attrTimeouts, Number(int(state), seconds))),
	}
}

// SetTimeout gives a new TCP connection the timeouts of an object.
func SetTimeout(name string) *nl.RtAttr {
	return Expression("objref", Number(unix.NFTA_OBJREF_IMM_TYPE, unix.NFT_OBJECT_CT_TIMEOUT), Text(unix.NFTA_OBJREF_IMM_NAME, name))
}
