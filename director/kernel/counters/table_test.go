package counters

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
)

func TestSumConnections(t *testing.T) {
	const heading = "IP Virtual Server version 1.2.1 (size=4096)" +
		"\nProt LocalAddress:Port Scheduler Flags\n  -> RemoteAddress:Port Forward Weight ActiveConn InActConn\n"
	for _, c := range []struct {
		text       string
		sum        uint64
		persistent bool
	}{
		{"", 0, false},
		{"TCP  C0A80069:0050 rr \n  -> C0A80065:0050      Route   100    3          20        \n", 23, false},
		{
			"UDP  C0A80069:0035 rr ops \n  -> C0A80065:0035      Masq    1      0          4000000000\n" +
				"FWM  00000007 wlc persistent 90000 FFFFFFFF\n  -> [fd00:0000:0000:0000:0000:0000:0000:0001]:0000      Tunnel  1      4000000000 1\n",
			8000000001, true,
		},
	} {
		s, persistent, err := parseSize(strings.NewReader(heading + c.text))
		if s.Entries != c.sum || persistent != c.persistent || err != nil {
			t.Errorf("%q: %d, %t, %v; want %d, %t", c.text, s.Entries, persistent, err, c.sum, c.persistent)
		}
	}
}

func FuzzParseSize(f *testing.F) {
	f.Add("IP Virtual Server version 1.2.1 (size=4096)\nTCP  C0A80069:0050 rr persistent 9 FFFFFFFF\n  -> C0A80065:0050 Route 1 3 20\n")
	f.Add("IP Virtual Server version 1.2.1 (size=0)\n-> 1\n-> -1 99999999999999999999\n")
	f.Fuzz(func(t *testing.T, text string) {
		s, persistent, err := parseSize(strings.NewReader(text))
		if err != nil {
			return
		}
		if most := uint64(strings.Count(text, "->")) << 33; s.Entries > most || s.Chain() > float64(s.Entries) {
			t.Errorf("%+v, with chains of %v", s, s.Chain())
		}
		if persistent && !strings.Contains(text, "persistent") {
			t.Error("it counts as persistent")
		}
	})
}

const procText = `IP Virtual Server version 1.2.1 (size=4096)
Prot LocalAddress:Port Scheduler Flags
  -> RemoteAddress:Port Forward Weight ActiveConn InActConn
TCP  C0A80069:0050 rr  persistent 30000 FFFFFFFF
  -> C0A80065:0050      Route   1      3          20        
UDP  C0A80069:0035 rr 
  -> C0A80066:0035      Route   1      0          7         
TCP  [fd00:0000:0000:0000:0000:0000:0000:0105]:0050 wlc 
  -> [fd00:0000:0000:0000:0000:0000:0000:0101]:1F90      Masq    65535  1234567890 0         
FWM  00000007 rr 
  -> C0A80067:0000      Tunnel  0      0          1         
`

func TestParseServers(t *testing.T) {
	want := []Server{
		{netip.MustParseAddrPort("192.168.0.101:80"), 3, 20, true},
		{netip.MustParseAddrPort("192.168.0.102:53"), 0, 7, false},
		{netip.MustParseAddrPort("[fd00::101]:8080"), 1234567890, 0, true},
		{netip.MustParseAddrPort("192.168.0.103:0"), 0, 1, true},
	}
	if got := slices.Collect(parseServers([]byte(procText))); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func FuzzParseServers(f *testing.F) {
	f.Add([]byte(procText))
	f.Add([]byte("TCP\n  -> :\n  -> 00\n  -> "))
	f.Fuzz(func(t *testing.T, text []byte) {
		for s := range parseServers(text) {
			if !s.Addr.IsValid() {
				t.Errorf("invalid address in %q", text)
			}
		}
	})
}
