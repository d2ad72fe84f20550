package core

import (
	"testing"
	"time"
)

// The flags that each advert of these releases has.
const (
	flagsOf010 Flags = 2 | 32 | 64
	flagsOf011 Flags = 2 | 8 | 32 | 64
)

func TestTooOld(t *testing.T) {
	for name, c := range map[string]struct {
		flags Flags
		then  func(*actor)
		want  bool
	}{
		"0.11":              {flagsOf011, (*actor).says, false},
		"this tree":         {newSituation().c.state().Flags, (*actor).says, false},
		"0.10":              {flagsOf010, (*actor).says, true},
		"a first release":   {2 | 8, (*actor).says, true},
		"no advert yet":     {flagsOf011, func(a *actor) { a.send(&Message{Kind: KindYield}) }, false},
		"0.10 that stopped": {flagsOf010, func(a *actor) { a.says(); a.send(&Message{Kind: KindLeave}) }, false},
		"0.10 that died":    {flagsOf010, func(a *actor) { a.says(); a.silent = true; a.r.run(5 * time.Second) }, false},
		"0.10 that was upgraded": {flagsOf010, func(a *actor) {
			a.says()
			a.boot, a.flags = a.boot+1, flagsOf011
			a.r.run(2 * time.Second)
		}, false},
	} {
		r := newRig(t, Config{Directors: 2})
		r.run(time.Second)
		other := r.peer("lb2")
		other.flags = c.flags
		c.then(other)
		if got := r.c.Status().Peers[0].TooOld; got != c.want {
			t.Errorf("%s: too old: %t, want %t", name, got, c.want)
		}
	}
}
