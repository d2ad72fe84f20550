package served

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/table"
)

func TestStuck(t *testing.T) {
	for script, want := range map[string]int{
		"x":                   1,
		"y - - - - - - - - -": 1,
		"x/x":                 2,
		"o/x":                 1,
		"o x":                 0,
		"q x":                 0,
		"x o":                 0,
		"x q":                 0,
		"s":                   0,
		"f":                   0,
		"d":                   0,
	} {
		s := simulation{key: web, forward: table.DR, frozen: true} // the simulated counters have answers, which dr lacks
		s.play(script)
		w := Watcher{judge: s.judge, last: time.Unix(180, 0)}
		if got := len(w.Stuck()); got != want {
			t.Errorf("%q: %d real servers are stuck, want %d", script, got, want)
		}
		w.last = w.last.Add(stuckMemory)
		if got := len(w.Stuck()); got != 0 {
			t.Errorf("%q: %d real servers are stuck much later, want none", script, got)
		}
	}
}

func TestTrafficBeforeARestartIsNotStuck(t *testing.T) {
	for name, n := range map[string]struct{ in, bytes, out uint64 }{
		"request":        {7, 480, 0},
		"download":       {1000, 52100, 0},
		"answers by nat": {3, 172, 1},
	} {
		var c table.Counters
		c.Conns, c.PacketsIn = 2, n.in
		c.BytesIn, c.PacketsOut = n.bytes, n.out
		if (Stuck{synSize: 60}).explains(c, n.out > 0) {
			t.Errorf("%s: %+v counts as nothing but SYNs, want as served", name, c)
		}
	}
}
