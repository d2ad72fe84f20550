package deadconns

import (
	"context"
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestNoneEstablished(t *testing.T) {
	const (
		handshake   = "TCP C0A80001 0001 C0A80069 0050 C0A80065 0050 SYN_RECV 59"
		open        = "TCP C0A80001 0002 C0A80069 0050 C0A80065 0050 ESTABLISHED 800"
		closed      = "TCP C0A80001 0003 C0A80069 0050 C0A80065 0050 FIN_WAIT 100"
		otherVIP    = "TCP C0A80001 0004 C0A8006A 0050 C0A80065 0050 ESTABLISHED 800"
		otherServer = "TCP C0A80001 0005 C0A80069 0050 C0A80066 0050 ESTABLISHED 800"
		flow        = "UDP C0A80001 0006 C0A80069 0050 C0A80065 0050 UDP 100"
		template    = "IP C0A80001 0000 00000005 0000 C0A80065 0000 NONE 100"
		timeout     = ""
	)
	port := table.ByAddr(table.TCP, netip.MustParseAddrPort("192.168.0.105:80"))
	mark := table.ServiceKey{FWMark: 5}
	for _, tt := range []struct {
		name    string
		service table.ServiceKey
		counted uint32
		lines   []string
		want    bool
	}{
		{"the handshakes explain the count", port, 1, []string{handshake, timeout}, true},
		{"they don't", port, 2, []string{handshake, closed, timeout}, false},
		{"a connection", port, 2, []string{handshake, open}, false},
		{"connections of others", port, 2, []string{otherVIP, otherServer, flow, handshake}, true},
		{"a mark with a UDP flow", mark, 1, []string{handshake, flow}, false},
		{"a mark without one", mark, 2, []string{template, handshake, closed}, true},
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
		pair := table.Pair{Service: tt.service, Real: netip.MustParseAddrPort("192.168.0.101:80")}
		if got := noneEstablished(entries, pair, tt.counted); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
