package checker

import (
	"net"
	"net/netip"
	"sync"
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

func TestDNSNeedsNoExpectToShowTheSourceOfReplies(t *testing.T) {
	server, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort("127.0.0.1:0")))
	if err != nil {
		t.Fatal(err)
	}
	var direct sync.WaitGroup
	defer direct.Wait()
	defer server.Close()
	answersTo := dnsReply(zone("www.example.org. A 192.0.2.1"))
	answer := func(from netip.AddrPort, request []byte) error {
		_, err := server.WriteToUDPAddrPort(answersTo(request)[0], from)
		return err
	}
	direct.Go(func() {
		request := make([]byte, 512)
		if n, from, err := server.ReadFromUDPAddrPort(request); err == nil {
			_ = answer(from, request[:n])
		}
	})
	target := netip.MustParseAddrPort(server.LocalAddr().String())
	spec := Spec{Type: DNS, Protocol: "udp", Target: target, Request: "www.example.org", Timeout: 20 * time.Second}
	if !AnswersFromTarget(t.Context(), spec, answer) {
		t.Error("got no answer, want one from the server's own address")
	}
}
