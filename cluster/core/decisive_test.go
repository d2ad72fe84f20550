package core

import "testing"

func TestDecisiveTracksOnBothDirectors(t *testing.T) {
	failing := func(priority int, kinds ...string) Ability {
		a := Ability{Degraded: true, Priority: priority, Faults: map[string]int{}}
		for _, kind := range kinds {
			a.Faults[kind] += Decisive
			a.Penalty += Decisive
		}
		return a
	}
	for _, c := range []struct {
		name          string
		holder, other Ability
		impaired      bool
	}{
		{"the other has a higher priority", failing(100, "process"), failing(150, "command"), true},
		{"the holder has it", failing(150, "process"), failing(100, "command"), false},
		{"it outweighs a second track", failing(150, "command", "command"), failing(100, "process"), false},
		{"equal priorities", failing(100, "process"), failing(100, "command"), false},
		{"equal priorities and a second track", failing(100, "process", "command"), failing(100, "command"), true},
		{"a minor track fails on both", failing(100, "command"), failing(150, "process", "command"), false},
		{"the same track", failing(100, "process"), failing(150, "process"), false},
	} {
		if got := c.holder.Compare(c.other); got.Impaired != c.impaired || got.Impaired && got.Degraded {
			t.Errorf("%s: got %+v, want Impaired: %v", c.name, got, c.impaired)
		}
	}
}
