package shadow

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// state returns a table whose one real server has this weight, or is missing for '-'.
func state(weight byte) table.State {
	key, addr := table.ByAddr(table.TCP, netip.MustParseAddrPort("192.0.2.10:80")), netip.MustParseAddrPort("192.0.2.11:80")
	e := table.Entry{Service: table.Service{ServiceKey: key, Scheduler: "rr"}, Reals: map[netip.AddrPort]table.Real{}}
	if weight != '-' {
		e.Reals[addr] = table.Real{Addr: addr, Weight: uint32(weight - '0')}
	}
	return table.State{key: e}
}

// play compares once a second; each text has one weight for each second.
func play(ours, kernel string) status.Shadow {
	var h history
	at := time.Unix(0, 0)
	for i := range ours {
		at = at.Add(time.Second)
		h.update(tables{state(ours[i]), state(kernel[i])}, at, func(table.Pair, *status.Difference) {})
	}
	return h.report(at)
}

func TestKinds(t *testing.T) {
	for _, c := range []struct{ ours, kernel, want string }{
		{"1100", "1100", ""},
		{"1000", "1110", "out_sooner 2s"},
		{"11-", "1--", "out_later 1s"},
		{"0111", "0001", "in_sooner 2s"},
		{"001", "011", "in_later 1s"},
		{"1001", "1111", "out 2s"},
		{"111", "101", "in 1s"},
		{"00", "10", "out 1s"}, // nobody knows when it began
		{"1221", "1111", "weight 2s"},
		{"10001", "11--1", "out_sooner 1s"},
		{"1--1", "1001", "settings 2s"}, // the removal would cut connections
		{"1000", "1111", "open out 2s"},
	} {
		r := play(c.ours, c.kernel)
		var got []string
		for i, d := range slices.Concat(r.Recent, r.Open) {
			text := d.Kind + " " + (time.Duration(d.Seconds) * time.Second).String()
			if i >= len(r.Recent) {
				text = "open " + text
			}
			got = append(got, text)
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("ipvsd %s, kernel %s: %q, want %q", c.ours, c.kernel, got, c.want)
		}
	}
}

func TestHistoryIsBounded(t *testing.T) {
	r := play(strings.Repeat("1000", 5000), strings.Repeat("1110", 5000))
	if want := (status.DifferenceTotal{Count: 5000, Seconds: 10000, Longest: 2}); len(r.Recent) != kept || r.Totals[status.OutSooner] != want {
		t.Errorf("%d kept, %+v", len(r.Recent), r.Totals)
	}
}

func TestFallbackFlagIsNoDifference(t *testing.T) {
	withFlags := func(flags table.Flags) table.State {
		s := state('1')
		for key, e := range s {
			e.Service.Scheduler, e.Service.Flags = "sh", flags
			s[key] = e
		}
		return s
	}
	for _, c := range []struct {
		ours, kernel table.Flags
		want         int
	}{
		{table.Sched1, 0, 0},
		{table.Sched1 | table.Sched2, table.Sched2, 0},
		{table.Sched1, table.Sched2, 1},
		{0, table.Sched1, 1},
	} {
		if got := (tables{withFlags(c.ours), withFlags(c.kernel)}).differences(); len(got) != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
