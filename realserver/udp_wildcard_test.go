package realserver

import (
	"net/netip"
	"strings"
	"testing"
)

func TestWildcardUDP(t *testing.T) {
	for _, tt := range []struct{ method, sockets, want string }{
		{"dr", "udp/0.0.0.0:53", "UDP on 0.0.0.0:53 may"},
		{"tun", "udp/0.0.0.0:53 udp/[::]:1812", "UDP on 0.0.0.0:53, [::]:1812 may"},
		{"dr", "udp/0.0.0.0:53 udp/192.0.2.10:53", "UDP on 0.0.0.0:53 may"}, // for the other VIP
		{"dr", "udp/0.0.0.0:53 udp/192.0.2.10:53 udp/192.0.2.20:53", ""},
		{"dr", "tcp/0.0.0.0:53 udp/127.0.0.53:53", ""},
		{"dr", "udp/0.0.0.0:68 udp/0.0.0.0:45678", ""},
		{"gue", "udp/0.0.0.0:6080", ""},
		{"nat", "udp/0.0.0.0:53", ""},
	} {
		var sockets []Socket
		for word := range strings.FieldsSeq(tt.sockets) {
			protocol, addr, _ := strings.Cut(word, "/")
			sockets = append(sockets, Socket{protocol, netip.MustParseAddrPort(addr)})
		}
		got := ""
		for _, n := range Check(State{}, mustGoal(t, Options{Method: tt.method, VIPs: []string{"192.0.2.10", "192.0.2.20"}}), sockets).Notes {
			if before, _, ok := strings.Cut(n.What, " reply from"); ok {
				got += before
			}
		}
		if got != tt.want {
			t.Errorf("%s, %s: got %q, want %q", tt.method, tt.sockets, got, tt.want)
		}
	}
}
