package checker

import (
	"net"
	"net/netip"
	"testing"
	"time"
)

func TestOnlyAnAnswerShowsTheSourceOfUDPReplies(t *testing.T) {
	server, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort("127.0.0.1:0")))
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	answer := func(from netip.AddrPort, request []byte) error {
		_, err := server.WriteToUDPAddrPort(request, from)
		return err
	}
	silent := func(netip.AddrPort, []byte) error { return nil }
	for _, tt := range []struct {
		name, expect string
		forward      Forwarder
		timeout      time.Duration
		want         bool
	}{
		{"an answer", "hello", answer, 20 * time.Second, true},
		{"silence", "hello", silent, 50 * time.Millisecond, false},
		{"silence without expect", "", silent, 50 * time.Millisecond, false},
	} {
		target := netip.MustParseAddrPort(server.LocalAddr().String())
		spec := Spec{Type: UDP, Target: target, Send: "hello", Expect: tt.expect, Timeout: tt.timeout}
		if got := AnswersFromTarget(t.Context(), spec, tt.forward); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}
