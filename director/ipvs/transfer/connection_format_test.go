package transfer

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/internal/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

func parseConn(line string) (conn, bool) {
	e, parsed := conns.Parse(line)
	c, ok := connOf(e)
	return c, parsed && ok
}

func listOf(text string) conns.Entries { return conns.Scan(strings.NewReader(text)) }

func TestParseConn(t *testing.T) {
	ap := netip.MustParseAddrPort
	for _, tt := range []struct {
		name, line string
		want       conn
		ok         bool
	}{
		{
			"established", "TCP C0A80001 D431 C0A80069 0050 C0A80065 1F90 ESTABLISHED     897",
			conn{table.TCP, ap("192.168.0.1:54321"), ap("192.168.0.105:80"), ap("192.168.0.101:8080"), 1, true, false, 897},
			true,
		},
		{
			"closing", "TCP C0A80001 D431 C0A80069 0050 C0A80065 0050 FIN_WAIT        110",
			conn{table.TCP, ap("192.168.0.1:54321"), ap("192.168.0.105:80"), ap("192.168.0.101:80"), 4, false, false, 110},
			true,
		},
		{
			"IPv6", "TCP fd00:0000:0000:0000:0000:0000:0000:0001 D431 fd00:0000:0000:0000:0000:0000:0000:0105 0050 fd00:0000:0000:0000:0000:0000:0000:0101 0050 SYN_RECV     59",
			conn{table.TCP, ap("[fd00::1]:54321"), ap("[fd00::105]:80"), ap("[fd00::101]:80"), 3, true, false, 59},
			true,
		},
		{
			"UDP", "UDP C0A80001 D431 C0A80069 0035 C0A80065 0035 UDP         298",
			conn{table.UDP, ap("192.168.0.1:54321"), ap("192.168.0.105:53"), ap("192.168.0.101:53"), 0, false, false, 298},
			true,
		},
		{
			"template", "TCP C0A80000 0000 C0A80069 0050 C0A80065 0050 ASSURED     298",
			conn{table.TCP, ap("192.168.0.0:0"), ap("192.168.0.105:80"), ap("192.168.0.101:80"), 1, false, true, 298},
			true,
		},
		{"template of a mark", "IP  C0A80000 0000 00000005 0000 C0A80065 0050 NONE     298", conn{0, ap("192.168.0.0:0"), ap("0.0.0.5:0"), ap("192.168.0.101:80"), 0, false, true, 298}, true},
		{"header", "Pro FromIP   FPrt ToIP     TPrt DestIP   DPrt State       Expires PEName PEData", conn{}, false},
		{"persistence engine", "UDP C0A80001 0000 C0A80069 13C4 C0A80065 13C4 UDP 298 sip 1234", conn{}, false},
		{"unknown state", "TCP C0A80001 D431 C0A80069 0050 C0A80065 1F90 BUG! 897", conn{}, false},
		{"mixed families", "TCP fd00::1 D431 fd00::105 0050 C0A80065 0050 ESTABLISHED 897", conn{}, false},
		{"empty", "", conn{}, false},
	} {
		got, ok := parseConn(tt.line)
		if ok != tt.ok {
			t.Errorf("%s: ok is %v", tt.name, ok)
			continue
		}
		if diff := cmp.Diff(tt.want, got, cmp.AllowUnexported(conn{}), cmp.Comparer(func(a, b netip.AddrPort) bool { return a == b })); ok && diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}

// TestMessage pins the layout; test/kernel/transfer tests that the kernel accepts it.
func TestMessage(t *testing.T) {
	m := message{syncID: 7}
	four, _ := parseConn("TCP C0A80001 D431 C0A80069 0050 C0A80065 1F90 FIN_WAIT 110")
	six, _ := parseConn("TCP fd00::1 D431 fd00::105 0050 fd00::101 0050 ESTABLISHED 897")
	if m.take() != nil {
		t.Error("a message without connections")
	}
	m.add(four, target{mark: 5})
	m.add(six, target{})
	want := "0007" + "0074" + "02" + "01" + "0000" +
		"00060024" + "00000100" + "0004" + "d431" + "0050" + "1f90" + "00000005" + "0000006e" + "c0a80001" + "c0a80069" + "c0a80065" +
		"01060048" + "00000000" + "0001" + "d431" + "0050" + "0050" + "00000000" + "00000381" +
		"fd000000000000000000000000000001" + "fd000000000000000000000000000105" + "fd000000000000000000000000000101"
	if got := hex.EncodeToString(m.take()); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	n := 0
	for ; !m.full(); n++ {
		m.add(six, target{})
	}
	if b := m.take(); len(b) > datagram || n != (datagram-headerSize)/connSize6 {
		t.Errorf("%d connections in %d bytes", n, len(b))
	}
}

// datagrams counts writes.
type datagrams struct{ n, conns int }

func (d *datagrams) Write(b []byte) (int, error) {
	d.n++
	d.conns += int(b[4])
	return len(b), nil
}

func TestCarry(t *testing.T) {
	vip := netip.MustParseAddr("192.168.0.105")
	real := table.Real{Addr: netip.MustParseAddrPort("192.168.0.101:80")}
	services := []Service{
		{Key: table.ByAddr(table.TCP, netip.MustParseAddrPort("192.168.0.105:80")), Reals: []table.Real{real}},
		{Key: table.ByAddr(table.TCP, netip.MustParseAddrPort("192.168.0.106:80")), Reals: []table.Real{real}},
	}
	ours := "TCP C0A80001 D431 C0A80069 0050 C0A80065 0050 ESTABLISHED     897\n"
	others := "TCP C0A80001 D431 C0A8006A 0050 C0A80065 0050 ESTABLISHED     897\n"
	told := "TCP C0A80001 D431 C0A80069 0050 C0A80065 0050 ESTABLISHED     700\n"
	foreign := "TCP C0A80001 D431 C0A80069 01BB C0A80065 01BB ESTABLISHED     897\n"
	out, timeouts := &datagrams{}, table.Timeouts{TCP: 900, TCPFin: 120}
	n, err := sendSelected(listOf("Pro FromIP\n"+strings.Repeat(ours, 100)+others+told+foreign), out, 1,
		NewFilter(services, []netip.Addr{vip}), timeouts)
	if err != nil || n != 100 || out.conns != 100 || out.n != 3 {
		t.Errorf("%d connections, %d in %d datagrams, %v", n, out.conns, out.n, err)
	}
	late := NewFilter(services, []netip.Addr{vip})
	late.ownOnly = true
	const withOrigin = "TCP C0A80001 D431 C0A80069 0050 C0A80065 0050 ESTABLISHED %-6s     897\n"
	both := fmt.Sprintf(withOrigin+withOrigin+withOrigin, "SYNC", "LOCAL", "SYNC")
	if n, err := sendSelected(listOf(both), &datagrams{}, 1, late, timeouts); err != nil || n != 1 {
		t.Errorf("of one own connection and two of the next director: %d, %v", n, err)
	}
	keepsPort := table.Real{Addr: netip.MustParseAddrPort("192.168.0.101:0")}
	for _, s := range []Service{
		{Key: table.ByMark(table.IPv4, 5), Reals: []table.Real{real}},
		{Key: table.ByMark(table.IPv4, 5), Reals: []table.Real{keepsPort}},
		{Key: table.ByAddr(table.TCP, netip.MustParseAddrPort("192.168.0.106:0")), Reals: []table.Real{keepsPort}},
	} {
		filter := NewFilter([]Service{s}, []netip.Addr{netip.MustParseAddr("192.168.0.106")})
		if n, err := sendSelected(listOf(others), &datagrams{}, 1, filter, timeouts); err != nil || n != 1 {
			t.Errorf("of %s to %s: %d, %v", s.Key, s.Reals[0].Addr, n, err)
		}
	}
	overdue := NewFilter(services, []netip.Addr{vip})
	overdue.halfOpenFrom = time.Now().Add(-time.Second)
	var sent bytes.Buffer
	n, err = sendSelected(listOf(ours+strings.Replace(ours, "ESTABLISHED", "SYN_RECV", 1)), &sent, 1, overdue, timeouts)
	if err != nil || n != 1 || hex.EncodeToString(sent.Bytes()[12:18]) != "00000100"+"0003" {
		t.Errorf("want only the half-open connection, as inactive: %d in %x, %v", n, sent.Bytes(), err)
	}
	cut := conns.Scan(io.MultiReader(strings.NewReader(ours), iotest.ErrReader(context.DeadlineExceeded)))
	if n, err := sendSelected(cut, out, 1, NewFilter(services, []netip.Addr{vip}), timeouts); err == nil || n != 1 {
		t.Error("no error for what was not sent")
	}
}

func TestAlreadySynced(t *testing.T) {
	usual := table.Timeouts{TCP: 900, TCPFin: 120}
	for _, c := range []struct {
		end      string // of the line: state and seconds left
		timeouts table.Timeouts
		want     bool
	}{
		{"ESTABLISHED     700", usual, true},
		{"ESTABLISHED     700", table.Timeouts{}, false},
		{"ESTABLISHED     700", table.Timeouts{TCP: 703}, false},
		{"ESTABLISHED     700", table.Timeouts{TCP: 3600}, false},
		{"FIN_WAIT        100", usual, true},
		{"FIN_WAIT        118", usual, false},
		{"FIN_WAIT         28", table.Timeouts{TCPFin: 30}, false},
		{"TIME_WAIT         3", usual, true},
		{"TIME_WAIT       118", usual, false},
		{"SYN_RECV         20", usual, false},
	} {
		e, _ := conns.Parse("TCP C0A80001 D431 C0A80069 0050 C0A80065 0050 " + c.end)
		if got := alreadySynced(e, c.timeouts); got != c.want {
			t.Errorf("%s with %+v: %t", c.end, c.timeouts, got)
		}
	}
}

func FuzzParseConn(f *testing.F) {
	f.Add("TCP C0A80001 D431 C0A80069 0050 C0A80065 1F90 ESTABLISHED     897")
	f.Add("TCP fd00::1 D431 fd00::105 0050 fd00::101 0050 ESTABLISHED 897")
	f.Fuzz(func(t *testing.T, line string) {
		c, ok := parseConn(line)
		if !ok {
			return
		}
		m := message{}
		if m.add(c, target{}); bytes.Equal(m.take(), nil) {
			t.Errorf("%q: no message", line)
		}
	})
}
