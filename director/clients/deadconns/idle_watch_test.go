package deadconns

import (
	"context"
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
)

func TestNoneEstablished(t *testing.T) {
	const (
		handshake   = "TCP C0A80001 0001 C0A80069 0050 C0A80065 0050 SYN_RECV 59"
		open        = "TCP C0A80001 0002 C0A80069 0050 C0A80065 0050 ESTABLISHED 800"
		closed      = "TCP C0A80001 0003 C0A80069 0050 C0A80065 0050 FIN_WAIT 100"
		otherVIP    = "TCP C0A80001 0004 C0A8006A 0050 C0A80065 0050 ESTABLISHED 800"
		otherServer = "TCP C0A80001 0005 C0A80069 0050 C0A80066 0050 ESTABLISHED 800"
		otherPort   = "TCP C0A80001 0007 C0A80069 01BB C0A80065 01BB ESTABLISHED 800"
		twin        = "TCP C0A80001 0008 C0A80069 0050 C0A80065 0051 SYN_RECV 59"
		flow        = "UDP C0A80001 0006 C0A80069 0050 C0A80065 0050 UDP 100"
		template    = "IP C0A80001 0000 00000005 0000 C0A80065 0000 NONE 100"
		timeout     = ""
	)
	const port, mark, both = "80/tcp", "", "80/tcp 80/udp"
	for _, tt := range []struct {
		name    string
		ports   string
		counted uint32
		lines   []string
		want    bool
	}{
		{"the handshakes explain the count", port, 1, []string{handshake, timeout}, true},
		{"they don't", port, 2, []string{handshake, closed, timeout}, false},
		{"a connection", port, 2, []string{handshake, open}, false},
		{"connections of others", port, 2, []string{otherVIP, otherServer, flow, handshake}, true},
		{"a connection to another port", port, 1, []string{otherPort}, true},
		{"all ports", "0/tcp", 1, []string{otherPort}, false},
		{"data of FTP", "21/tcp", 1, []string{otherPort}, false},
		{"a handshake of the machine's other server", port, 1, []string{twin, open}, false},
		{"a mark with a UDP flow", mark, 1, []string{handshake, flow}, false},
		{"a mark without one", mark, 2, []string{template, handshake, closed}, true},
		{"a mark beside an address, and others' connections", both, 2, []string{otherVIP, otherPort, closed}, true},
		{"a mark beside an address, and its UDP flow", both, 2, []string{closed, flow}, false},
		{"a mark with a range", "400-500/tcp", 1, []string{otherPort}, false},
	} {
		entries := func(yield func(conns.Entry, error) bool) {
			for _, line := range tt.lines {
				var err error
				e, ok := conns.Parse(line)
				if !ok {
					err = context.DeadlineExceeded
				}
				if !yield(e, err) {
					return
				}
			}
		}
		var ports []config.Ports
		for text := range strings.FieldsSeq(tt.ports) {
			ports = append(ports, config.ParsePorts("192.168.0.105:"+text))
		}
		if got := noneEstablished(entries, ports, netip.MustParseAddrPort("192.168.0.101:80"), tt.counted); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
