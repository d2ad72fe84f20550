package passive

import "testing"

func TestSuspicion(t *testing.T) {
	for _, tt := range []struct {
		name  string
		reads []counts
		want  string // ! for each suspicious read
	}{
		{"short connections", []counts{{0, 2}, {1, 4}, {0, 7}, {2, 9}, {1, 12}}, "....."},
		{"one that doesn't end", []counts{{1, 0}, {1, 0}, {1, 0}}, ".!."},
		{"a death after the last good one", []counts{{1, 5}, {1, 6}, {1, 6}}, "..!"},
		{"a death while old connections end", []counts{{50, 0}, {50, 9}, {60, 11}}, "..!"},
		{"short ones beside an idle one", []counts{{1, 0}, {1, 0}, {1, 3}, {1, 3}, {1, 4}, {1, 4}}, ".!...."},
		{"a death after the idle one has ended", []counts{{1, 0}, {1, 0}, {0, 1}, {1, 1}, {1, 1}}, ".!..!"},
		{"the kernel forgets inactive ones", []counts{{0, 900}, {0, 700}, {0, 710}}, "..."},
		{"one ends while the kernel forgets", []counts{{2, 0}, {1, 0}}, ".."},
		{"short ones pile up", []counts{{0, 9}, {1, 9}, {1, 9}, {2, 9}, {2, 9}}, "..!!."},
		{"long ones pile up", []counts{{1, 0}, {1, 0}, {2, 0}}, ".!."},
	} {
		var stats connStats
		got := ""
		for _, c := range tt.reads {
			if stats.update(c) {
				got += "!"
				stats.acceptOpen()
			} else {
				got += "."
			}
		}
		if got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestStalled(t *testing.T) {
	for _, tt := range []struct {
		name  string
		usual int32
		reads []counts
		want  bool
	}{
		{"short connections stop ending", 0, []counts{{0, 9}, {1, 9}, {1, 9}, {2, 9}}, true},
		{"only one doesn't end", 0, []counts{{0, 9}, {1, 9}, {1, 9}}, false},
		{"they never ended", 0, []counts{{1, 0}, {2, 0}, {9, 0}}, false},
		{"the first two are open", 0, []counts{{1, 0}, {2, 0}}, false},
		{"they end irregularly", 0, []counts{{0, 9}, {1, 9}, {1, 9}, {1, 10}, {2, 10}, {3, 10}}, false},
		{"that is usual", 1, []counts{{0, 9}, {1, 9}, {2, 9}}, false},
		{"more than is usual", 1, []counts{{0, 9}, {1, 9}, {4, 9}}, true},
	} {
		stats, suspicious := connStats{usual: tt.usual}, false
		for _, c := range tt.reads {
			if suspicious = stats.update(c); suspicious {
				stats.acceptOpen()
			}
		}
		if got := suspicious && stats.stalled(); got != tt.want {
			t.Errorf("%s: got %t", tt.name, got)
		}
	}
}

func TestFalseAlarmRaisesUsual(t *testing.T) {
	for _, c := range []struct {
		name  string
		stats connStats
		want  int32
	}{
		{"more than usual", connStats{suspicious: true, unanswered: 2, usual: 1}, 2},
		{"as many as usual", connStats{suspicious: true, unanswered: 1, usual: 1}, 1},
		{"no suspicion", connStats{unanswered: 2, usual: 1}, 1},
	} {
		if c.stats.addProgress(1); c.stats.usual != c.want {
			t.Errorf("%s: got %d, want %d", c.name, c.stats.usual, c.want)
		}
	}
}

// One read is no symptom, because a false alarm costs a test connection that a later failure needs.
func TestBusyServerStalls(t *testing.T) {
	for _, tt := range []struct {
		name  string
		reads []counts
		want  bool
	}{
		{"few have ended by chance", []counts{{5020, 40_010}}, false},
		{"expired entries hide those that end", []counts{{5020, 39_000}}, false},
		{"it happens again after progress", []counts{{5020, 39_000}, {5020, 39_025}, {5040, 38_000}}, false},
		{"none end in two reads", []counts{{5025, 40_000}, {5050, 40_000}}, true},
	} {
		stats := connStats{counts: counts{5000, 39_975}}
		for _, c := range append([]counts{{5000, 40_000}}, tt.reads...) {
			stats.update(c)
		}
		if got := stats.stalled(); got != tt.want {
			t.Errorf("%s: stalled is %t, want %t", tt.name, got, tt.want)
		}
		if got := stats.pilesUp(); got != tt.want {
			t.Errorf("%s: pilesUp is %t, want %t", tt.name, got, tt.want)
		}
	}
}

func TestQuietServerStallsInOneRead(t *testing.T) {
	var stats connStats
	stats.update(counts{0, 300})
	stats.update(counts{stalledFrom, 300})
	if !stats.stalled() {
		t.Error("it isn't stalled, so its death would be noticed one read later")
	}
}

func TestRefusalCountsAtOnce(t *testing.T) {
	var stats connStats
	stats.update(counts{0, busyFrom})
	stats.addRefusal()
	if !stats.stalled() {
		t.Error("a server that has refused a client right after progress isn't stalled")
	}
}
