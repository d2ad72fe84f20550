package status

import (
	"testing"
	"time"
)

func TestRealServerLacksVIPOnAnotherDirector(t *testing.T) {
	since := time.Unix(2e9, 0)
	farm := func(second Real) *Status {
		second.Address = "10.0.0.2:80"
		first := Real{Address: "10.0.0.1:80", State: StateUp}
		return &Status{Virtuals: []Virtual{{Name: "web", Serving: true, Reals: []Real{first, second}}}}
	}
	active := farm(Real{State: StateUp, MissingVIP: "192.0.2.10", LacksVIP: true, LacksVIPSince: since})
	active.Diagnose(since)
	for state, want := range map[string]bool{StateUp: true, StateDown: false} {
		standby := farm(Real{State: state})
		standby.AddProblems("lb1", active.Problems, 0)
		first, second := standby.Virtuals[0].Reals[0], standby.Virtuals[0].Reals[1]
		if first.KeptOut() || second.KeptOut() != want {
			t.Errorf("%s: kept out: got %t and %t, want false and %t", state, first.KeptOut(), second.KeptOut(), want)
		}
		if want && !second.LacksVIPSince.Equal(since) {
			t.Errorf("since %v, want %v", second.LacksVIPSince, since)
		}
	}
}
