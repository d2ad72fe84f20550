package ordinary

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// disturbance passes before any health check has a new verdict. Users must not be worse off than in the yardstick: the
// same farm under ldirectord, or without the watch between checks.
type disturbance struct {
	name    string
	do      func(*testFarm)
	refuses time.Duration // each server refuses connections for so long
}

const pause = 2 * time.Second

var disturbances = []disturbance{
	{name: "pause-one", do: func(f *testFarm) { f.lose(100, pause, f.servers[0].Host) }},
	{name: "pause-all", do: func(f *testFarm) { f.lose(100, pause, f.servers[0].Host, f.servers[1].Host) }},
	{name: "pause-director", do: func(f *testFarm) { f.lose(100, pause, f.directors[0].Host) }},
	{name: "packet-loss", do: func(f *testFarm) { f.lose(10, 15*time.Second, f.servers[0].Host, f.servers[1].Host) }},
	rollingRestart("rolling-restart", pause),
	rollingRestart("short-restarts", 800*time.Millisecond),
}

func rollingRestart(name string, lasts time.Duration) disturbance {
	return disturbance{name: name, refuses: lasts, do: func(f *testFarm) {
		for _, s := range f.servers[:2] {
			s.stop()
			time.Sleep(lasts)
			s.start()
			time.Sleep(time.Second)
		}
	}}
}

// lose drops packets in both directions at the machines' ports on the servers' segment.
func (f *testFarm) lose(percent float64, lasts time.Duration, hosts ...*lab.Host) {
	set := func(percent float64) {
		for _, h := range hosts {
			h.LossIn(percent, eth(f.serverSegment()))
			h.LossOut(percent, eth(f.serverSegment()))
		}
	}
	set(percent)
	time.Sleep(lasts)
	set(0)
}

// harm is what the users have noticed.
type harm struct {
	failed      int // requests
	moved       int // users, in a set-up that keeps them on one server
	soon, later int // the share of the busiest server in percent: from a second after the disturbance, and after a minute
}

// Two runs of one farm differ by less than so many points in a share.
const chance = 20

func (d disturbance) run(t *testing.T, s setup) {
	var yardstick harm
	ok := t.Run("yardstick", func(t *testing.T) {
		f := newDisturbedFarm(t, s)
		if s.ldirectord != "" {
			f.startLdirectord()
		} else {
			f.directorKeys = "watch_between_checks = false\n"
			f.startAll()
		}
		yardstick = d.measure(f)
	})
	if !ok {
		return
	}
	f := newDisturbedFarm(t, s)
	f.startAll()
	got := d.measure(f)
	f.expectCleanStatus()
	t.Logf("got %+v, yardstick %+v", got, yardstick)

	atMost := func(what string, got, want int) {
		if got > want {
			t.Errorf("%s: got %d, want at most %d", what, got, want)
		}
	}
	if d.refuses > 0 {
		if yardstick.failed == 0 {
			t.Error("no user of the yardstick has noticed the disturbance")
		}
		yardstick.failed += users // one more request of each may fall into a restart
	}
	if d.refuses < time.Second { // the manual lets a server wait for its next check after a longer restart
		atMost("the busiest server's share soon after", got.soon, yardstick.soon+chance)
	}
	atMost("failed requests", got.failed, yardstick.failed)
	atMost("users who changed their server", got.moved, yardstick.moved)
	atMost("the busiest server's share a minute later", got.later, yardstick.later+chance)
}

// newDisturbedFarm has the default interval and timeout, which leave the watch two SYNs in 30 s.
func newDisturbedFarm(t *testing.T, s setup) *testFarm {
	f := newFarm(t, s, nil)
	f.check = checkKeys{port: webPort, fall: 3, interval: 10 * time.Second, timeout: 5 * time.Second}
	f.clusterKeys += "profile = \"relaxed\"\n"         // it saves the lab's time
	if !strings.Contains(f.virtualKeys, "scheduler") { // with so few connections, wlc has no balance to lose
		f.virtualKeys += "scheduler = \"rr\"\n"
	}
	return f
}

func (d disturbance) measure(f *testFarm) (h harm) {
	c := f.newCrowd()
	time.Sleep(30 * time.Second) // a new director has a smaller budget
	c.visitDuring(func() {})
	if n := c.failed(); n > 0 {
		f.t.Fatalf("%d requests failed before the disturbance: %v", n, c[0].requests)
	}
	began := time.Now()
	var over time.Time
	c.visitDuring(func() {
		time.Sleep(time.Second)
		d.do(f)
		over = time.Now().Add(time.Second)
		time.Sleep(5 * time.Second)
	})
	h.soon = c.busiest(over)

	time.Sleep(time.Until(over.Add(time.Minute)))
	later := time.Now()
	c.visitDuring(func() { time.Sleep(4 * time.Second) })
	h.later = c.busiest(later)
	h.failed = c.failed()
	if f.fallsBack {
		h.moved = c.moved(later)
	} else if f.sticky {
		h.moved = c.moved(began)
	}
	return h
}
