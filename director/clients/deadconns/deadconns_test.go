package deadconns

import (
	"io/fs"
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

var web1 = table.Pair{
	Service: table.ByAddr(table.TCP, netip.MustParseAddrPort("192.168.0.105:80")), Real: netip.MustParseAddrPort("192.168.0.101:80"),
}

func TestWhoIsBack(t *testing.T) {
	failures := map[string]*checker.Result{"refused": {Refused: true}, "silent": {NoAnswer: true}, "503": {}}
	for story, want := range map[string]bool{
		"up":                             false,
		"up refused down":                false,
		"up refused down up":             true,
		"up silent down 503 up":          true,
		"up 503 down refused up":         true,
		"up 503 down up":                 false,
		"up refused down up 503 down up": false,
		"refused down gone 503 down up":  false,
	} {
		f := New(nil, nil, nil, func(table.ServiceKey) bool { return true }, nil)
		var s checker.Status
		for word := range strings.FieldsSeq(story) {
			if word == "gone" {
				f.Forget(web1)
				s = checker.Status{}
				continue
			}
			if failures[word] != nil {
				s.LastFailure = failures[word]
				continue
			}
			was := s.State
			s.State = map[string]checker.State{"up": checker.Up, "down": checker.Down}[word]
			clear(f.back)
			f.Observe(web1, was, s)
		}
		if f.back[web1] != want {
			t.Errorf("%s: back is %v", story, !want)
		}
	}
}

func TestWhoIsAsked(t *testing.T) {
	const list = `TCP C0A80001 0001 C0A80069 0050 C0A80065 0050 ESTABLISHED 897
TCP C0A80001 0002 C0A80069 0050 C0A80065 0050 SYN_RECV 59
TCP C0A80001 0003 C0A80069 0050 C0A80066 0050 ESTABLISHED 897
TCP C0A80001 0004 C0A80069 01BB C0A80065 01BB ESTABLISHED 897
SCTP C0A80001 0005 C0A80069 0050 C0A80065 0050 ESTABLISHED 897
`
	for _, tt := range []struct {
		name    string
		forward table.Forward
		active  uint32
		holds   bool
		asks    bool
	}{
		{"dr", table.DR, 1, true, true},
		{"tun", table.Tun, 1, true, true},
		{"nat", table.NAT, 1, true, false},
		{"no connections", table.DR, 0, true, false},
		{"a standby", table.DR, 1, false, false},
	} {
		have := table.Have{
			State: table.State{web1.Service: {Reals: map[netip.AddrPort]table.Real{web1.Real: {Addr: web1.Real, Forward: tt.forward}}}},
			Reals: map[table.Pair]table.Counters{web1: {Active: tt.active}},
		}
		pick := New(nil, nil, nil, func(table.ServiceKey) bool { return tt.holds }, nil).filterFor(map[table.Pair]bool{web1: true}, have)
		if (pick != nil) != tt.asks {
			t.Fatalf("%s: the filter is %v", tt.name, pick)
		}
		if pick == nil {
			continue
		}
		endsEarly := func(yield func(conns.Entry, error) bool) {
			for e := range conns.Scan(strings.NewReader(list)) {
				yield(e, nil)
			}
			yield(conns.Entry{}, fs.ErrClosed)
		}
		if got, _ := established(endsEarly, pick, nil); got != nil {
			t.Errorf("%s: asks %v without the VIP", tt.name, got)
		}
		own := map[netip.Addr]bool{web1.Service.Addr.Addr(): true}
		if got, err := established(endsEarly, pick, own); len(got) != 1 || got[0].Client.Port() != 1 || err == nil {
			t.Errorf("%s: asks %v, error %v", tt.name, got, err)
		}
	}
}
