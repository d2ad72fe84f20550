package doctor

import (
	"net/netip"
	"strings"

	"github.com/ipvsd/ipvsd/checker"
)

// A QUIC server answers a packet of an unknown version with a list of its own versions, if the datagram has 1,200 bytes.
// It keeps no state for that. See RFC 9000, sections 5.2.2, 15 and 17.2.1.
const (
	quicUnknownVersion = "c0" + "1a2a3a4a" // a long header, and a version that is reserved for this purpose
	quicVersionList    = "00000000"
	quicConnectionID   = "08" + "6970767364000001" // its length, and any bytes
	quicHeader         = quicUnknownVersion + quicConnectionID + quicConnectionID
	quicDatagram       = 1200
)

var quicRequest = "hex:" + quicHeader + strings.Repeat("00", quicDatagram-len(quicHeader)/2)

// quicCheck returns a check that any server of HTTP/3 should pass.
func quicCheck(source netip.Addr, target netip.AddrPort) checker.Spec {
	return checker.Spec{
		Type: checker.UDP, Protocol: "udp", Source: source, Target: target,
		Send: quicRequest, Expect: "hex:" + quicVersionList + quicConnectionID,
	}
}
