package member

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// TestMoveBreaksConnectionsToLoopback has a real server on 127.0.0.1 with weight 0.
func TestMoveBreaksConnectionsToLoopback(t *testing.T) {
	const tcp, byHand = `address = "192.0.2.10:80"`, `family = "ipv4"`
	const udp = tcp + `, protocol = "udp"`
	active, inactive := table.Counters{Active: 1}, table.Counters{Inactive: 1}
	for _, c := range []struct {
		name, keys, moves string
		counters          table.Counters
		want              bool
	}{
		{"a connection", tcp, "192.0.2.10", active, true},
		{"a closed connection", tcp, "192.0.2.10", inactive, false},
		{"a UDP flow", udp, "192.0.2.10", inactive, true},
		{"no UDP flow", udp, "192.0.2.10", table.Counters{}, false},
		{"another VIP moves", tcp, "192.0.2.11", active, false},
		{"a hand-written mark", byHand, "192.0.2.11", active, true},
		{"a VIP of the other family moves", byHand, "2001:db8::10", active, false},
	} {
		key, server := table.ByMark(table.IPv4, 1), netip.MustParseAddrPort("127.0.0.1:80")
		l := localMachine{
			cfg: markedIn(t, c.keys), vips: []netip.Addr{netip.MustParseAddr(c.moves)},
			redirects: func(...netip.AddrPort) string { return "" },
		}
		l.have.State = table.State{key: {Reals: map[netip.AddrPort]table.Real{server: {Addr: server}}}}
		l.have.Reals = map[table.Pair]table.Counters{{Service: key, Real: server}: c.counters}
		if got := l.loss(); (got != "") != c.want {
			t.Errorf("%s: got %q, want a loss: %t", c.name, got, c.want)
		}
	}
}

// TestProgramBesideMarkedPorts has a real server on this director, whose connections survive a move.
func TestProgramBesideMarkedPorts(t *testing.T) {
	vip, server := netip.MustParseAddr("192.0.2.10"), netip.MustParseAddrPort("192.0.2.3:0")
	for port, want := range map[uint16]bool{443: false, 22: true} {
		l := localMachine{
			cfg: markedIn(t, `address = "192.0.2.10:80,443"`), vips: []netip.Addr{vip},
			own: map[netip.Addr]bool{server.Addr(): true}, keeps: map[netip.Addr]bool{vip: true},
			connected: []netip.AddrPort{netip.AddrPortFrom(vip, port)},
			redirects: func(...netip.AddrPort) string { return "" },
		}
		reals := map[netip.AddrPort]table.Real{server: {Addr: server, Forward: table.DR}}
		l.have.State = table.State{table.ByMark(table.IPv4, 1): {Reals: reals}}
		if got := l.loss(); (got != "") != want {
			t.Errorf("a client of port %d: got %q, want a loss: %t", port, got, want)
		}
	}
}

// TestMoveBreaksUnsynchronizedConnections has a real server on another machine.
func TestMoveBreaksUnsynchronizedConnections(t *testing.T) {
	vip, other := netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("192.0.2.11")
	own, moving := config.SNAT{Enabled: true}, config.SNAT{Enabled: true, Address: vip}
	for _, c := range []struct {
		snat        config.SNAT
		sync        bool
		moves       netip.Addr
		connections uint32
		want        string
	}{
		{own, true, vip, 1, "uses snat"},
		{own, true, vip, 0, ""},
		{own, true, other, 1, ""},
		{moving, true, vip, 1, ""},
		{moving, false, vip, 1, "[cluster.sync] is off"},
		{config.SNAT{}, false, vip, 0, ""},
		{config.SNAT{}, false, other, 1, ""},
	} {
		key, server := table.ByMark(table.IPv4, 1), netip.MustParseAddrPort("10.0.0.1:80")
		l := localMachine{
			cfg: markedIn(t, `address = "192.0.2.10:80"`), vips: []netip.Addr{c.moves},
			redirects: func(...netip.AddrPort) string { return "" },
		}
		l.cfg.Virtuals[0].SNAT, l.cfg.Cluster.Sync.Enabled = c.snat, c.sync
		l.have.State = table.State{key: {Reals: map[netip.AddrPort]table.Real{server: {Addr: server}}}}
		l.have.Reals = map[table.Pair]table.Counters{{Service: key, Real: server}: {Active: c.connections}}
		if got := l.forwardedLoss(); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestSNATOfAMarkInTwoGroups(t *testing.T) {
	first, second := netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("192.0.2.11")
	v := &config.Virtual{SNAT: config.SNAT{Enabled: true, Address: first}}
	v.Service.FWMark, v.Marked = 118, []config.Ports{{Addr: first}, {Addr: second}}
	if snatLoss(v, []netip.Addr{first}) == "" || snatLoss(v, []netip.Addr{first, second}) != "" {
		t.Error("want a loss only while one of its VIPs stays")
	}
}
