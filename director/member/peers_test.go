package member

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/director/config"
)

func TestFewerReals(t *testing.T) {
	track := config.Track{Kind: config.TrackFewerReals, FewerReals: 2, Weight: 20, Rise: 2, Fall: 3}
	own := func(up int) HealthSummary { return HealthSummary{ConfigHash: 7, Up: up, All: 4, Complete: true} }
	other := func(name string, up int) PeerSummary {
		return PeerSummary{name, HealthSummary{ConfigHash: 7, Up: up, All: 4, Complete: true}}
	}
	unlike, unready := other("lb3", 4), other("lb3", 4)
	unlike.ConfigHash, unready.Complete = 8, false
	const bad = "1 of 4 real servers are up here, 3 on lb2"
	for _, tc := range []struct {
		name   string
		own    []HealthSummary
		others []PeerSummary
		want   []string
	}{
		{"after fall looks", []HealthSummary{own(1), own(1), own(1), own(1)}, []PeerSummary{other("lb2", 3)}, []string{"", "", bad, bad}},
		{"one look is good", []HealthSummary{own(1), own(1), own(3), own(1), own(1), own(1)}, []PeerSummary{other("lb2", 3)}, []string{"", "", "", "", "", bad}},
		{"after rise looks", []HealthSummary{own(1), own(1), own(1), own(2), own(1), own(2), own(2)}, []PeerSummary{other("lb2", 3)}, []string{"", "", bad, bad, bad, bad, ""}},
		{"the difference is too small", []HealthSummary{own(2), own(2), own(2)}, []PeerSummary{other("lb2", 3)}, []string{"", "", ""}},
		{"the best other counts", []HealthSummary{own(1), own(1), own(1)}, []PeerSummary{other("lb3", 2), other("lb2", 3), other("lb4", 1)}, []string{"", "", bad}},
		{"no verdict here yet", []HealthSummary{{ConfigHash: 7}, {ConfigHash: 7}, {ConfigHash: 7}, {ConfigHash: 7}}, []PeerSummary{other("lb2", 4)}, []string{"", "", "", ""}},
		{"none there yet", []HealthSummary{own(1), own(1), own(1)}, []PeerSummary{unready}, []string{"", "", ""}},
		{"another file", []HealthSummary{own(1), own(1), own(1)}, []PeerSummary{unlike}, []string{"", "", ""}},
		{"nobody else", []HealthSummary{own(0), own(0), own(0)}, nil, []string{"", "", ""}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var f fewerReals
			for i, own := range tc.own {
				f.update(track, own, tc.others)
				if got := f.why(); got != tc.want[i] {
					t.Errorf("look %d: %q, want %q", i+1, got, tc.want[i])
				}
			}
		})
	}
}

func FuzzCensus(f *testing.F) {
	f.Add(HealthSummary{ConfigHash: 1 << 60, Up: 2, All: 3, Complete: true, Faults: "1 of 3 real servers are up here"}.encode())
	f.Add(HealthSummary{Faults: "eth0 is down", HashTables: 1 << 60, UpReals: "\x03\x00"}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		c, ok := decodeSummary(b)
		if !ok {
			return
		}
		again, ok := decodeSummary(c.encode())
		if !ok || len(c.Faults)+len(c.UpReals) < 380 && again != c {
			t.Errorf("%+v, then %+v", c, again)
		}
	})
}

// TestLaterVersionAnswers reads what a director of a later version says: with
// more flags and more fields.
func TestLaterVersionAnswers(t *testing.T) {
	want := HealthSummary{ConfigHash: 7, Up: 2, All: 3, Complete: true, Faults: "eth0 has no carrier"}
	b := append(want.encode(), "\x00more"...)
	b[0], b[1] = summaryVersion+1, 0xff
	if got, ok := decodeSummary(b); !ok || got != want {
		t.Errorf("%+v, %v; want %+v", got, ok, want)
	}
	b[0] = summaryVersion - 1
	if got, ok := decodeSummary(b); ok {
		t.Errorf("a version that is too old: %+v", got)
	}
}

func TestSummaryFits(t *testing.T) {
	long := HealthSummary{Faults: strings.Repeat("ä", 400)}
	c, ok := decodeSummary(long.encode())
	if !ok || len(c.Faults) < 300 || strings.ContainsRune(c.Faults, '\uFFFD') {
		t.Errorf("%v, %d bytes", ok, len(c.Faults))
	}
	long.UpReals = strings.Repeat("\xff", 300)
	b := long.encode()
	if c, _ = decodeSummary(b); len(b) > gossip.MaxMeta || !c.isUp(0) || c.isUp(8*maxUpReals) || !strings.HasPrefix(long.Faults, c.Faults) {
		t.Errorf("%d bytes: %+v", len(b), c)
	}
}

func TestFaultText(t *testing.T) {
	got := faultText([]core.Fault{{Name: "fewer_reals", Text: "1 of 3 up", Weight: 20}, {Name: "interface", Text: "eth1 is down"}})
	if want := "1 of 3 up (priority -20); eth1 is down (it can't be active)"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
