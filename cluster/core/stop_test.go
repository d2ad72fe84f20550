package core

import (
	"testing"
	"time"
)

func TestStopJustAfterStart(t *testing.T) {
	for _, p := range []plan{{n: 2, quorum: Witness}, {n: 3, quorum: Majority}} {
		for i, want := range []string{"lb2", "lb1"} {
			w := idle(1, p)
			n := w.nodes[i]
			n.kill()
			w.cut[0][1] = true
			w.after(ms(100), w.heal)
			n.start()
			process := n.core
			n.step(Stop{})
			if gap := w.gap(3 * time.Second); gap > 0 {
				t.Errorf("%s of %d: no holder for %v, want 0", n.name, p.n, gap)
			}
			if got := process.Status().Groups[0].Holder; got != want {
				t.Errorf("%s of %d: the holder that it knew at its end: got %q, want %q", n.name, p.n, got, want)
			}
		}
	}
}
