package core

import (
	"slices"
	"testing"
	"time"
)

func TestPrepareHandover(t *testing.T) {
	const limit = 500 * time.Millisecond
	hard, sure := Health{Faults: []Fault{{Name: "track"}}}, Health{Faults: []Fault{{Name: "track", Weight: 90, Sure: true}}}
	for _, c := range []struct {
		name     string
		inputs   []Input
		prepares bool
		waits    bool
	}{
		{"operator", []Input{Failover{ID: 1}}, true, true},
		{"stop", []Input{Stop{}}, true, true},
		{"prepared in time", []Input{Failover{ID: 1}, Prepared{"web"}}, true, false},
		{"an answer from before", []Input{Prepared{"web"}, Stop{}}, true, true},
		{"a fault", []Input{hard}, false, false},
		{"a fault meanwhile", []Input{Failover{ID: 1}, hard}, true, false},
		{"a sure fault meanwhile", []Input{Failover{ID: 1}, sure}, true, false},
	} {
		r, _ := active(t, func(cfg *Config) { cfg.PrepareTimeout = limit })
		for _, in := range c.inputs {
			r.step(in)
		}
		if c.waits {
			if r.run(limit - ms(10)); r.state() != Active {
				t.Errorf("%s: %s before the limit", c.name, r.state())
			}
			r.run(ms(10))
		}
		prepares := slices.DeleteFunc(r.since(), func(a Action) bool { _, ok := a.(Prepare); return !ok })
		if r.state() != Releasing || c.prepares != (len(prepares) == 1) {
			t.Errorf("%s: %s after %v", c.name, r.state(), prepares)
		}
	}
}

func TestNoPreparationWithoutSuccessor(t *testing.T) {
	r, lb2 := active(t, func(cfg *Config) { cfg.PrepareTimeout = time.Second })
	lb2.send(&Message{Kind: KindLeave})
	if r.step(Stop{}); r.state().Holds() {
		t.Errorf("%s after %q", r.state(), briefly(r.since()))
	}
}
