package served

import (
	"context"
	"io"
	"net/netip"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/ipvsd/ipvsd/director/kernel/conns"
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
		r := io.Reader(strings.NewReader(text))
		if late {
			r = io.MultiReader(r, iotest.ErrReader(context.DeadlineExceeded))
		}
		l, err := findConnections(conns.Scan(r), a, table.Timeouts{TCP: 900, TCPFin: 120}, 2*time.Second)
		if err != nil {
			t.Error(err)
		}
		return l
	}
	got := find(exampleTable, false)
	if !got.whole || len(got.found) != 2 || got.found[flow{at("198.51.100.1:1"), webAddr}] != (connection{realServer(1), "SYN_RECV", 59}) ||
		got.found[flow{at("[2001:db8::1]:4"), at("[2001:db8::10]:80")}].real != realServer(2) {
		t.Errorf("want the first and the last connection, but not the old one and UDP: %+v", got)
	}
	const other = "TCP C6336402 0001 C000020A 0050 0A000001 0050 SYN_RECV 59\n"
	if got := find(strings.Repeat(other, maxLines)+exampleTable, false); got.whole || len(got.found) > 0 {
		t.Errorf("read beyond the limit of lines: %+v", got)
	}
	if got := find(exampleTable, true); got.whole || len(got.found) != 2 {
		t.Errorf("at the limit of time, want a sample: %+v", got)
	}
}

func FuzzParsers(f *testing.F) {
	f.Add(append([]byte{0x45}, make([]byte, 39)...))
	f.Add(append([]byte{0x4f}, make([]byte, 39)...))
	f.Add(append([]byte{0x60}, make([]byte, 59)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, ok := parseSegment(b); ok && (!s.from.IsValid() || !s.to.IsValid() || s.reset && s.size != 0) {
			t.Errorf("segment %+v", s)
		}
	})
}
