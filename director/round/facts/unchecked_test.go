package facts

import (
	"testing"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/decide"
)

// voidCounts is a checker with so many void results for each check.
type voidCounts struct {
	Checker
	counts map[checker.ID]uint64
}

func (v voidCounts) Status(id checker.ID) (checker.Status, bool) {
	return checker.Status{Void: v.counts[id]}, true
}

func TestWhoServesUnchecked(t *testing.T) {
	cfg, _, err := config.Parse("ipvsd.toml", []byte(`virtual = [
		{ address = "192.0.2.10:80", real = ["192.0.2.11", "192.0.2.12"] },
		{ address = "192.0.2.10:81", real = ["192.0.2.13"] }]`))
	if err != nil {
		t.Fatal(err)
	}
	run := Running{}.With(cfg)
	const unknown, up, down = checker.Unknown, checker.Up, checker.Down
	type states = [3]checker.State // the last one is of the second virtual service
	for _, c := range []struct {
		name         string
		waiting      bool
		voids        [3]uint64
		states, want states
	}{
		{"one void check each", true, [3]uint64{1, 1, 1}, states{}, states{}},
		{"the first has had two", true, [3]uint64{2, 1, 1}, states{}, states{up, up, unknown}},
		{"the second has had two", true, [3]uint64{1, 2, 0}, states{}, states{up, up, unknown}},
		{"a check still runs", true, [3]uint64{2, 0, 0}, states{}, states{up, unknown, unknown}},
		{"one is down", true, [3]uint64{2, 2, 0}, states{unknown, down}, states{up, down, unknown}},
		{"the services don't wait", false, [3]uint64{2, 2, 2}, states{}, states{}},
	} {
		checks, known := voidCounts{counts: map[checker.ID]uint64{}}, map[checker.ID]checker.State{}
		for i, id := range run.ids {
			checks.counts[id], known[id] = c.voids[i], c.states[i]
		}
		f := New(checks)
		f.Last = decide.Decision{}
		for key := range run.Virtuals {
			f.Last[key] = &decide.Service{Waiting: c.waiting}
		}
		f.updateVerdicts(run, known)
		var got states
		for i, id := range run.ids {
			got[i] = f.Verdicts[id]
		}
		if got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
