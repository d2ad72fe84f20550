package decide

import (
	"testing"
	"time"
)

func TestPlaceholders(t *testing.T) {
	for _, c := range []struct{ settings, reals, want string }{
		{"sh", "new, up", "0 no-verdict, 5"},
		{"mh", "new, new", "0 no-verdict, 0 no-verdict"},
		{"sh", "new kernel=0, up kernel=5", "0 no-verdict, 5"},
		{"sh", "adopted=3, up", "3 no-verdict, 5"},

		{"", "new, up", "- no-verdict, 5"},
		{"dh", "new, up", "- no-verdict, 5"},
		{"sh cluster", "new, up", "- no-verdict, 5"},
		{"sh exclusive", "new writer, up", "- no-verdict, - reserve"},
		{"sh", "new, up kernel=5", "- no-verdict, 5"},
		{"sh", "down, up", "- down, 5"},
		{"sh", "unchecked, up", "- no-verdict, 5"},
	} {
		t.Run(c.settings+": "+c.reals, func(t *testing.T) { newFarm(t, "not-quiescent "+c.settings, c.reals).expect(t, c.want) })
	}
}

func TestPlaceholderEnds(t *testing.T) {
	f := newFarm(t, "sh not-quiescent", "new, up")
	f.expect(t, "0 no-verdict, 5")
	f.have.State = f.Last.Table()
	f.now = start.Add(placeholderTime - 1)
	f.expect(t, "0 no-verdict, 5")
	f.now = start.Add(placeholderTime)
	f.expect(t, "- no-verdict, 5")
}

// No later decision would remove it.
func TestNoPlaceholderWithoutTime(t *testing.T) {
	f := newFarm(t, "sh not-quiescent", "new, up")
	f.now = time.Time{}
	f.expect(t, "- no-verdict, 5")
}

func TestPlaceholderSetsNextDecision(t *testing.T) {
	soon, end, late := start.Add(time.Second), start.Add(placeholderTime), start.Add(time.Minute)
	for _, c := range []struct {
		reals      string
		pool, want time.Time
	}{
		{"new, up", time.Time{}, end},
		{"new, up", late, end},
		{"new, up", soon, soon},
		{"new, new", late, late}, // without a weight, placeholders have no end
	} {
		f := newFarm(t, "not-quiescent", c.reals)
		s := f.decide()
		s.Next, f.v.Service.Scheduler = c.pool, "sh"
		if f.addPlaceholders(s, f.v); !s.Next.Equal(c.want) {
			t.Errorf("%s, with %v from the pool: got %v, want %v", c.reals, c.pool, s.Next, c.want)
		}
	}
}

func TestWhichServersAreOrdered(t *testing.T) {
	for _, c := range []struct {
		settings, reals string
		want            int
	}{
		{"sh ldirectord", "up, up", 2},
		{"sh ldirectord", "up kernel=5, up", 0},
		{"ldirectord", "up, up", 0},
		{"mh cluster hash-fallback", "up, up backup", 2},
	} {
		if got := newFarm(t, c.settings, c.reals).decide().Entry.Hashed; len(got) != c.want {
			t.Errorf("%s: %s: got %v, want %d real servers", c.settings, c.reals, got, c.want)
		}
	}
}
