package locate

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestWhatCountsAsAClient(t *testing.T) {
	at := netip.MustParseAddrPort
	s := Server{
		Reals: []netip.AddrPort{at("10.0.0.1:0"), at("10.0.0.2:80")},
		Services: map[table.ServiceKey]table.Service{
			table.ByAddr(table.TCP, at("192.0.2.1:80")):  {PrefixLen: 32},
			table.ByAddr(table.TCP, at("192.0.2.1:443")): {PrefixLen: 24},
			table.ByAddr(table.TCP, at("192.0.2.2:21")):  {PrefixLen: 25},
			table.ByMark(table.IPv4, 7):                  {PrefixLen: 26},
		},
	}
	const connection, session = "[{198.51.100.0 1 0}]", "[{198.51.100.0 0 1}]"
	for line, want := range map[string]string{
		"TCP C6336400 1000 C0000201 0050 0A000001 0050 ESTABLISHED 9": connection,
		"TCP C6336400 1000 C0000201 0050 0A000002 0050 ESTABLISHED 9": connection,
		"UDP C6336400 1000 C0000201 0035 0A000001 0035 UDP 9":         connection,
		"TCP C6336400 1000 C0000201 0050 0A000002 0051 ESTABLISHED 9": "[]", // another port
		"TCP C6336400 1000 C0000201 0050 0A000003 0050 ESTABLISHED 9": "[]", // another machine
		"TCP C6336400 1000 C0000201 0050 0A000001 0050 SYN_RECV 9":    "[]",
		"TCP C6336400 1000 C0000201 0050 0A000001 0050 FIN_WAIT 9":    "[]",

		"TCP C6336400 0000 C0000201 0050 0A000001 0050 ASSURED 9": session,
		"TCP C6336400 0000 C0000209 0050 0A000001 0050 ASSURED 9": session, // of a removed virtual service
		"TCP C6336400 0000 C0000201 01BB 0A000001 01BB NONE 9":    "[{198.51.100.0/24 0 1}]",
		"TCP C6336400 0000 C0000202 0000 0A000001 0000 NONE 9":    "[{198.51.100.0/25 0 1}]",
		"IP C6336400 0000 00000007 0000 0A000001 0000 NONE 9":     "[{198.51.100.0/26 0 1}]",
		"UDP C6336400 0000 C0000201 FFFF 0A000001 FFFF NONE 9":    "[]", // the client has moved
		"TCP C6336400 0000 C0000202 9000 0A000001 9000 LISTEN 9":  "[]", // announced by FTP
	} {
		if got := fmt.Sprint(s.Busiest(conns.Scan(strings.NewReader(line))).Busiest); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

var busyServer = Server{Reals: []netip.AddrPort{netip.MustParseAddrPort("10.0.0.1:80")}}

// crowd has one connection for each client, then another one of the last client but 100, and then the error.
func crowd(clients int, last error) conns.Entries {
	entry := func(n int) conns.Entry {
		client := netip.AddrPortFrom(netip.AddrFrom4([4]byte{100, 64, byte(n >> 8), byte(n)}), 1000)
		return conns.Entry{Protocol: table.TCP, Client: client, Real: busyServer.Reals[0], State: "ESTABLISHED"}
	}
	return func(yield func(conns.Entry, error) bool) {
		for n := range clients {
			yield(entry(n), nil)
		}
		yield(entry(clients-101), nil)
		if last != nil {
			yield(conns.Entry{}, last)
		}
	}
}

func TestHandshakesAreOnlyCounted(t *testing.T) {
	const list = "TCP C6336400 1000 C0000201 0050 0A000001 0050 SYN_RECV 9\n" +
		"TCP C6336400 1001 C0000201 0050 0A000002 0050 SYN_RECV 9\n"
	if got := busyServer.Busiest(conns.Scan(strings.NewReader(list))).Handshakes; got != 1 {
		t.Errorf("got %d handshakes, want 1", got)
	}
}

func TestBusiestAmongTooManyClients(t *testing.T) {
	found := busyServer.Busiest(crowd(maxCounted+7, nil))
	got := fmt.Sprint(found.Busiest[:2], len(found.Busiest), found.Others, found.Uncounted)
	if want := "[{100.64.194.242 2 0} {100.64.0.0 1 0}] 20 49980 7"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestBusiestSaysHowTheListEnded(t *testing.T) {
	for err, want := range map[error]status.Search{
		nil:                      {Read: 201},
		conns.ErrApproximate:     {Read: 201, Approximate: true},
		conns.ErrTooSlow:         {Read: 201, Incomplete: "time limit"},
		context.DeadlineExceeded: {Read: 201, Incomplete: "time limit"},
		context.Canceled:         {Read: 201, Incomplete: "context canceled"},
	} {
		if got := busyServer.Busiest(crowd(200, err)).Search; got != want {
			t.Errorf("%v: got %+v, want %+v", err, got, want)
		}
	}
}
