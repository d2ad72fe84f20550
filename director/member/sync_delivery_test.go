package member

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/internal/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestCountOrigins(t *testing.T) {
	const rest = " D2F0 C0A80069 0050"
	line := func(client, state string) string {
		return strings.Replace(client, " ", " 0A0000", 1) + rest + " C0A80065 0050 " + state + " 57\n"
	}
	const titles = "Pro FromIP   FPrt ToIP     TPrt DestIP   DPrt State       Origin Expires\n"
	few := line("TCP 01", "ESTABLISHED LOCAL") + line("TCP 02", "ESTABLISHED LOCAL") + line("TCP 03", "FIN_WAIT LOCAL") +
		line("TCP 04", "SYN_RECV LOCAL") + line("UDP 05", "UDP LOCAL") + line("TCP 06", "ESTABLISHED SYNC") + line("TCP 07", "CLOSE SYNC") + "\n"
	from := func(client string) flow {
		return flow{table.TCP, netip.MustParseAddrPort(client + ":54000"), netip.MustParseAddrPort("192.168.0.105:80")}
	}
	earlier, enough := flows{from("10.0.0.1"): true, from("10.0.0.3"): true}, share{originLines, originLines}
	for _, tt := range []struct {
		name, table string
		udp         bool
		want        origins
		open        int
	}{
		{"empty", "", true, origins{}, 0},
		{"few", few, true, origins{Own: share{4, 1}, Synced: share{2, 1}, Seconds: 114}, 3},
		{"not all UDP flows are sent", few, false, origins{Own: share{3, 1}, Synced: share{2, 1}, Seconds: 114}, 2},
		{"large", strings.Repeat(line("TCP 03", "FIN_WAIT LOCAL"), 2000), true, origins{Own: share{originLines, 0}, Synced: enough}, 0},
		{"flood", strings.Repeat(line("TCP 04", "SYN_RECV LOCAL"), 2000), true, origins{Synced: enough}, 0},
	} {
		got, open, err := countOrigins(conns.Scan(strings.NewReader(titles+tt.table)), earlier, tt.udp)
		if got != tt.want || len(open) != tt.open || err != nil {
			t.Errorf("%s: %+v, %v, %v; want %+v and %d open", tt.name, got, open, err, tt.want, tt.open)
		}
	}
}

func TestDelivery(t *testing.T) {
	type step struct {
		own, synced share
		left        uint32 // seconds of each synchronized connection, on average
		broken      bool
	}
	for name, steps := range map[string][]step{
		"blocked, then opened": {
			{own: share{20, 0}}, {own: share{20, 20}, broken: true}, {share{21, 20}, share{1, 0}, 120, false},
		},
		"one connection":                       {{own: share{1, 0}}, {own: share{1, 1}, broken: true}},
		"the first ones are on their way":      {{own: share{1, 0}}, {share{200, 1}, share{1, 1}, 900, false}},
		"a new standby lacks only an idle one": {{share{50, 1}, share{49, 0}, 60, false}, {share{50, 1}, share{49, 0}, 60, false}},
		"it knows only closed ones":            {{share{120, 0}, share{100, 0}, 60, false}, {share{120, 20}, share{100, 0}, 55, true}},
		"what it knew expires": {
			{share{100, 0}, share{100, 0}, 15, false}, {share{100, 0}, share{50, 0}, 10, false}, {share{100, 0}, share{9, 0}, 5, true},
		},
	} {
		var d delivery
		for i, s := range steps {
			d = d.next(origins{Own: s.own}, origins{Synced: s.synced, Seconds: s.left * uint32(s.synced.All)})
			if d.broken != s.broken {
				t.Errorf("%s, step %d: broken is %v", name, i, d.broken)
			}
		}
	}
}

// A connection that ended before the sync daemons ran is no sign that they don't work. An open one would break.
func TestDeliveryOfFewConnections(t *testing.T) {
	for own, want := range map[share]bool{{1, 0}: false, {fewClosed - 1, 0}: false, {fewClosed, 0}: true, {1, 1}: true} {
		sender := origins{Own: own}
		if got := (delivery{}).next(sender, origins{}).next(sender, origins{}).broken; got != want {
			t.Errorf("%+v: broken is %t", own, got)
		}
	}
}
