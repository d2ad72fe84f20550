package checker

import (
	"net/netip"
	"testing"
	"time"
)

func TestProxyHeader(t *testing.T) {
	for _, tt := range []struct{ version, from, to, want string }{
		{"v1", "192.0.2.1:1000", "192.0.2.2:80", "PROXY TCP4 192.0.2.1 192.0.2.2 1000 80\r\n"},
		{"v1", "[fe80::1]:1000", "[fe80::2%eth0]:80", "PROXY TCP6 fe80::1 fe80::2 1000 80\r\n"},
		{"v2", "192.0.2.1:258", "192.0.2.2:80", "\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c\xc0\x00\x02\x01\xc0\x00\x02\x02\x01\x02\x00\x50"},
	} {
		if got := proxyHeader(tt.version, netip.MustParseAddrPort(tt.from), netip.MustParseAddrPort(tt.to)); string(got) != tt.want {
			t.Errorf("%q, want %q", got, tt.want)
		}
	}
}

func TestProxyProtocol(t *testing.T) {
	tryAll(t, Spec{Type: HTTP, ProxyProtocol: "v1"}, []trial{
		{name: "first", serve: plays("< PROXY TCP", "< GET /", "* "+page("x")), ok: true, reason: "status 200"},
	})
	for spec, valid := range map[Spec]bool{
		{Type: Connect, ProxyProtocol: "v2"}:                            true,
		{Type: SMTP, ProxyProtocol: "v3"}:                               false,
		{Type: Ping, ProxyProtocol: "v1"}:                               false,
		{Type: SIP, Protocol: "udp", ProxyProtocol: "v1"}:               false,
		{Type: DNS, Protocol: "tcp", Request: ".", ProxyProtocol: "v1"}: true,
	} {
		spec.Interval, spec.Timeout, spec.Target = time.Second, time.Second, netip.MustParseAddrPort("192.0.2.1:53")
		if got := spec.Validate(); (len(got) == 0) != valid {
			t.Errorf("%s with %s: %v", spec.Type, spec.ProxyProtocol, got)
		}
	}
}
