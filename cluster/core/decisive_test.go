package core

import "testing"

func TestDecisiveTracksOnBothDirectors(t *testing.T) {
	const proxy, minor, third = 1, 2, 4
	failing := func(priority int, tracks ...uint64) Ability {
		a := Ability{Degraded: true, Priority: priority}
		for _, track := range tracks {
			a.Tracks |= track
			a.Penalty += Decisive
		}
		return a
	}
	for _, c := range []struct {
		name          string
		holder, other Ability
		impaired      bool
	}{
		{"the other has a higher priority", failing(100, proxy), failing(150, minor), true},
		{"the holder has it", failing(150, proxy), failing(100, minor), false},
		{"it outweighs a second track", failing(150, minor, third), failing(100, proxy), false},
		{"equal priorities", failing(100, proxy), failing(100, minor), false},
		{"equal priorities and a second track", failing(100, proxy, third), failing(100, minor), true},
		{"a minor track fails on both", failing(100, minor), failing(150, proxy, minor), false},
		{"the same track", failing(100, proxy), failing(150, proxy), false},
	} {
		if got := c.holder.Compare(c.other); got.Impaired != c.impaired || got.Impaired && got.Degraded {
			t.Errorf("%s: got %+v, want Impaired: %v", c.name, got, c.impaired)
		}
	}
}
