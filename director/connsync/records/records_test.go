package records

import (
	"encoding/hex"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

func parseConn(line string) (Conn, bool) {
	e, parsed := conns.Parse(line)
	c, ok := ConnOf(e)
	return c, parsed && ok
}

func TestParseConn(t *testing.T) {
	ap := netip.MustParseAddrPort
	for _, tt := range []struct {
		name, line string
		want       Conn
		ok         bool
	}{
		{
			"established", "TCP C0A80001 D431 C0A80069 0050 C0A80065 1F90 ESTABLISHED     897",
			Conn{table.TCP, ap("192.168.0.1:54321"), ap("192.168.0.105:80"), ap("192.168.0.101:8080"), 1, true, false, 897},
			true,
		},
		{
			"closing", "TCP C0A80001 D431 C0A80069 0050 C0A80065 0050 FIN_WAIT        110",
			Conn{table.TCP, ap("192.168.0.1:54321"), ap("192.168.0.105:80"), ap("192.168.0.101:80"), 4, false, false, 110},
			true,
		},
		{
			"IPv6", "TCP fd00:0000:0000:0000:0000:0000:0000:0001 D431 fd00:0000:0000:0000:0000:0000:0000:0105 0050 fd00:0000:0000:0000:0000:0000:0000:0101 0050 SYN_RECV     59",
			Conn{table.TCP, ap("[fd00::1]:54321"), ap("[fd00::105]:80"), ap("[fd00::101]:80"), 3, true, false, 59},
			true,
		},
		{
			"UDP", "UDP C0A80001 D431 C0A80069 0035 C0A80065 0035 UDP         298",
			Conn{table.UDP, ap("192.168.0.1:54321"), ap("192.168.0.105:53"), ap("192.168.0.101:53"), 0, false, false, 298},
			true,
		},
		{
			"template", "TCP C0A80000 0000 C0A80069 0050 C0A80065 0050 ASSURED     298",
			Conn{table.TCP, ap("192.168.0.0:0"), ap("192.168.0.105:80"), ap("192.168.0.101:80"), 1, false, true, 298},
			true,
		},
		{"template of a mark", "IP  C0A80000 0000 00000005 0000 C0A80065 0050 NONE     298", Conn{0, ap("192.168.0.0:0"), ap("0.0.0.5:0"), ap("192.168.0.101:80"), 0, false, true, 298}, true},
		{
			"invalid template of Linux 7.1", "IP  C0A80000 0000 00000005 0000 C0A80065 FFFF NONE     298",
			Conn{0, ap("192.168.0.0:0"), ap("0.0.0.5:65535"), ap("192.168.0.101:65535"), 0, false, true, 298},
			true,
		},
		{"header", "Pro FromIP   FPrt ToIP     TPrt DestIP   DPrt State       Expires PEName PEData", Conn{}, false},
		{"persistence engine", "UDP C0A80001 0000 C0A80069 13C4 C0A80065 13C4 UDP 298 sip 1234", Conn{}, false},
		{"unknown state", "TCP C0A80001 D431 C0A80069 0050 C0A80065 1F90 BUG! 897", Conn{}, false},
		{"mixed families", "TCP fd00::1 D431 fd00::105 0050 C0A80065 0050 ESTABLISHED 897", Conn{}, false},
		{"empty", "", Conn{}, false},
	} {
		got, ok := parseConn(tt.line)
		if ok != tt.ok {
			t.Errorf("%s: ok is %v", tt.name, ok)
			continue
		}
		if diff := cmp.Diff(tt.want, got, cmp.AllowUnexported(Conn{}), cmp.Comparer(func(a, b netip.AddrPort) bool { return a == b })); ok && diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}

// TestRecord pins the layout; test/kernel/handover tests that the kernel accepts it.
func TestRecord(t *testing.T) {
	four, _ := parseConn("TCP C0A80001 D431 C0A80069 0050 C0A80065 1F90 FIN_WAIT 110")
	six, _ := parseConn("TCP fd00::1 D431 fd00::105 0050 fd00::101 0050 ESTABLISHED 897")
	want := "00060024" + "00000100" + "0004" + "d431" + "0050" + "1f90" + "00000005" + "0000006e" + "c0a80001" + "c0a80069" + "c0a80065" +
		"01060048" + "00000000" + "0001" + "d431" + "0050" + "0050" + "00000000" + "00000381" +
		"fd000000000000000000000000000001" + "fd000000000000000000000000000105" + "fd000000000000000000000000000101"
	if got := hex.EncodeToString(six.append(four.append(nil, target{mark: 5}), target{})); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestSelection(t *testing.T) {
	at := netip.MustParseAddrPort
	real, keepsPort := []table.Real{{Addr: at("192.168.0.101:80")}}, []table.Real{{Addr: at("192.168.0.101:0")}}
	web := Service{Key: table.ByAddr(table.TCP, at("192.168.0.105:80")), Reals: real}
	mark := Service{Key: table.ByMark(table.IPv4, 5), Reals: real}
	const ours, theirs, nobodys = "TCP C0A80001 D431 C0A80069 0050 C0A80065 0050 ", "TCP C0A80001 D431 C0A8006A 0050 C0A80065 0050 ",
		"TCP C0A80001 D431 C0A8006B 0050 C0A80065 0050 "
	for _, tt := range []struct {
		name           string
		service        Service
		line           string
		halfOpen, want bool
	}{
		{"a resting connection", web, ours + "ESTABLISHED 3", false, true},
		{"one that another director has made", web, ours + "ESTABLISHED SYNC 700", false, true},
		{"another group's", Service{Key: table.ByAddr(table.TCP, at("192.168.0.106:80")), Reals: real}, theirs + "ESTABLISHED 897", false, false},
		{"another program's", web, "TCP C0A80001 D431 C0A80069 01BB C0A80065 01BB ESTABLISHED 897", false, false},
		{"a mark", mark, nobodys + "ESTABLISHED 897", false, true},
		{"a mark in another group", mark, theirs + "ESTABLISHED 897", false, false},
		{"a mark that keeps the port", Service{Key: mark.Key, Reals: keepsPort}, ours + "ESTABLISHED 897", false, true},
		{"all ports", Service{Key: table.ByAddr(table.TCP, at("192.168.0.105:0")), Reals: keepsPort}, ours + "ESTABLISHED 897", false, true},
		{"a handshake", web, ours + "SYN_RECV LOCAL 59", true, true},
		{"another director's handshake", web, ours + "SYN_RECV SYNC 59", true, false},
		{"no handshake", web, ours + "ESTABLISHED LOCAL 897", true, false},
	} {
		filter := NewFilter([]Service{tt.service}, []netip.Addr{netip.MustParseAddr("192.168.0.105")})
		filter.HalfOpen, filter.Others = tt.halfOpen, []netip.Addr{netip.MustParseAddr("192.168.0.106")}
		if e, ok := conns.Parse(tt.line); !ok || (filter.Append(nil, e) != nil) != tt.want {
			t.Errorf("%s: want selected: %t", tt.name, tt.want)
		}
	}
}

func TestParseAndEnding(t *testing.T) {
	for _, line := range []string{
		"TCP C0A80001 D431 C0A80069 0050 C0A80065 1F90 ESTABLISHED 897", "TCP fd00::1 D431 fd00::105 0050 fd00::101 0050 SYN_RECV 59",
		"UDP C0A80001 D431 C0A80069 0035 C0A80065 0035 UDP 298", "IP  C0A80000 0000 00000005 0000 C0A80065 0050 ASSURED 298",
		"SCTP C0A80001 D431 C0A80069 0050 C0A80065 0050 ESTABLISHED 897",
	} {
		c, _ := parseConn(line)
		if got, ok := Parse(c.append(nil, target{real: table.Real{Addr: c.Real}})); !ok || got != c {
			t.Errorf("%s: got %+v", line, got)
		}
		end, _ := Parse(c.Ending())
		if end.Left != 1 || end.Active || end.HalfOpen() || end.Real != c.Real || end.Template != c.Template {
			t.Errorf("%s ends with %+v", line, end)
		}
	}
}

func FuzzParse(f *testing.F) {
	c, _ := parseConn("TCP fd00::1 D431 fd00::105 0050 fd00::101 0050 ESTABLISHED 897")
	f.Add(c.Ending())
	f.Fuzz(func(t *testing.T, b []byte) {
		for record := range Split(b) {
			if c, _ := Parse(record); !c.Real.IsValid() || c.Key() != KeyOf(record) && record[0] <= typeIPv6 {
				t.Errorf("%x: %+v", record, c)
			}
		}
	})
}

func FuzzParseConn(f *testing.F) {
	f.Add("TCP C0A80001 D431 C0A80069 0050 C0A80065 1F90 ESTABLISHED     897")
	f.Add("TCP fd00::1 D431 fd00::105 0050 fd00::101 0050 ESTABLISHED 897")
	f.Fuzz(func(t *testing.T, line string) {
		if c, ok := parseConn(line); ok {
			if n := len(c.append(nil, target{})); n != connSize4 && n != connSize6 {
				t.Errorf("%q: a record of %d bytes", line, n)
			}
		}
	})
}
