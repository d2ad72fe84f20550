package served

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/table"
)

const exampleTable = `Pro FromIP   FPrt ToIP     TPrt DestIP   DPrt State       Expires PEName PEData
TCP C6336401 0001 C000020A 0050 0A000001 0050 SYN_RECV         59
TCP C6336401 0002 C000020A 0050 0A000001 0050 FIN_WAIT         70
UDP C6336401 0003 C000020A 0050 0A000001 0050 UDP             299
TCP 2001:0db8:0000:0000:0000:0000:0000:0001 0004 2001:0db8:0000:0000:0000:0000:0000:0010 0050 0A000002 0050 ESTABLISHED     899
`

func TestFindConnections(t *testing.T) {
	at := netip.MustParseAddrPort
	a := arrivals{clients: map[netip.AddrPort][]netip.AddrPort{
		webAddr:                 {at("198.51.100.1:1"), at("198.51.100.1:2"), at("198.51.100.1:3")},
		at("[2001:db8::10]:80"): {at("[2001:db8::1]:4")},
	}}
	find := func(text string, late bool) lookup {
		return findConnections(strings.NewReader(text), a, table.Timeouts{TCP: 900, TCPFin: 120}, 2*time.Second, func() bool { return late })
	}
	got := find(exampleTable, false)
	if !got.whole || len(got.found) != 2 || got.found[flow{at("198.51.100.1:1"), webAddr}] != (connection{realServer(1), "SYN_RECV", 59}) ||
		got.found[flow{at("[2001:db8::1]:4"), at("[2001:db8::10]:80")}].real != realServer(2) {
		t.Errorf("want the first and the last connection, but not the old one and UDP: %+v", got)
	}
	if got := find(strings.Repeat("other\n", maxLines)+exampleTable, false); got.whole || len(got.found) > 0 {
		t.Errorf("read beyond the limit of lines: %+v", got)
	}
	if got := find(strings.Repeat("other\n", 100)+exampleTable, true); got.whole || len(got.found) > 0 {
		t.Errorf("read beyond the limit of time: %+v", got)
	}
}

func FuzzParsers(f *testing.F) {
	for line := range strings.Lines(exampleTable) {
		f.Add([]byte(line))
	}
	f.Add(append([]byte{0x45}, make([]byte, 39)...))
	f.Add(append([]byte{0x4f}, make([]byte, 39)...))
	f.Add(append([]byte{0x60}, make([]byte, 59)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, ok := parseSegment(b); ok && (!s.from.IsValid() || !s.to.IsValid() || s.reset && s.size != 0) {
			t.Errorf("segment %+v", s)
		}
		if flow, c, ok := parseConnection(string(b)); ok && (!flow.to.IsValid() || c.state == "") {
			t.Errorf("connection %+v %+v", flow, c)
		}
	})
}
