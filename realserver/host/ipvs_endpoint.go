package host

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"net/netip"
)

// ParseIPVSEndpoint parses an address and port as IPVS prints them in /proc/net: C0A80065:0050, or
// [fd00:0000:…:0101]:0050 with or without the brackets. It returns an invalid value for other text.
func ParseIPVSEndpoint(text []byte) netip.AddrPort {
	colon := bytes.LastIndexByte(text, ':')
	var raw [4]byte
	port, err := hex.AppendDecode(raw[:0], text[colon+1:])
	if colon < 0 || err != nil || len(port) != 2 {
		return netip.AddrPort{}
	}
	p := binary.BigEndian.Uint16(port)
	if b, err := hex.AppendDecode(raw[:0], text[:colon]); err == nil && len(b) == 4 {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte(b)), p)
	}
	a, err := netip.ParseAddr(string(bytes.Trim(text[:colon], "[]")))
	if err != nil || !a.Is6() || a.Zone() != "" {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(a, p)
}
