package checker

import (
	"encoding/binary"
	"fmt"
	"net/netip"
)

func (v *problems) proxyProtocol(s Spec) {
	if s.ProxyProtocol != "" && s.ProxyProtocol != "v1" && s.ProxyProtocol != "v2" {
		v.add("proxy_protocol", `%q is not a version of the PROXY protocol; write "v1" or "v2"`, s.ProxyProtocol)
	}
}

// proxyHeader returns the header of HAProxy's PROXY protocol for a TCP connection. It names the
// true ends of the connection, because not every server accepts UNKNOWN or LOCAL.
func proxyHeader(version string, from, to netip.AddrPort) []byte {
	source, target := from.Addr().Unmap().WithZone(""), to.Addr().Unmap().WithZone("")
	name, family := "TCP4", byte(0x11)
	if target.Is6() {
		name, family = "TCP6", 0x21
	}
	if version == "v1" {
		return fmt.Appendf(nil, "PROXY %s %s %s %d %d\r\n", name, source, target, from.Port(), to.Port())
	}
	const signature, command = "\r\n\r\n\x00\r\nQUIT\n", 0x21 // version 2, PROXY
	ends := append(source.AsSlice(), target.AsSlice()...)
	ends = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(ends, from.Port()), to.Port())
	return append(append([]byte(signature), command, family, 0, byte(len(ends))), ends...)
}
