package addresses

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// balanced is a routed network with ipvsd and BIRD on each director, and four real
// servers of which the last is down.
type balanced struct {
	*routed
	lbs []*farm.Director
}

func newBalanced(t *testing.T, directors int) *balanced {
	t.Helper()
	b := &balanced{routed: newRouted(t, directors)}
	b.bird(b.router, "router", "BGP")
	for i := range 4 {
		h := b.net.Behind(fmt.Sprintf("web%d", i+1), 21+i)
		farm.SetUpNode(h, "dr", sharedVIP4, sharedVIP6)
		if i < 3 {
			h.Echo("tcp", ":7", h.Name)
		}
	}
	for i, h := range b.directors {
		l := farm.NewDirector(t, h)
		b.lbs = append(b.lbs, l)
		l.Start(b.file(i))
		b.bird(h, "director", "BGP")
	}
	b.awaitPaths(directors)
	return b
}

func (b *balanced) file(i int) string {
	var join strings.Builder
	for j := range b.directors {
		fmt.Fprintf(&join, "\"192.0.2.%d:7946\", ", 11+j)
	}
	return fmt.Sprintf(`
[director]
state_dir = %q

[cluster]
name = "lb%d"
listen = "192.0.2.%d:7946"
join = [%s]
insecure = true
sync = { enabled = false }

[check]
type = "connect"
interval = "500ms"
timeout = "400ms"

[[group]]
name = "edge"
vips = [%q, %q]
holders = "all"

[[vip]]
address = %[6]q
interface = "lo"

[[virtual]]
name = "echo"
address = "203.0.113.10:7"
scheduler = "mh"
scheduler_flags = ["mh-port", "mh-fallback"]
real = [{ address = "192.0.2.21" }, { address = "192.0.2.22" }, { address = "192.0.2.23" }, { address = "192.0.2.24" }]
`, b.lbs[i].StateDir(), i+1, 11+i, join.String(), sharedVIP4, sharedVIP6)
}

// TestManyDirectors has four directors with the same address behind a router, 200
// established connections and a new one every 20 ms.
func TestManyDirectors(t *testing.T) {
	b := newBalanced(t, 4)
	var held []*lab.Hold
	for range 200 {
		held = append(held, b.client.Hold("tcp", scenario.Target(sharedVIP4, 7), 4*time.Second))
	}
	const (
		noneLost = detection               // no connection's first packet was lost
		repeated = 1500 * time.Millisecond // one was, and the client repeated it after a second
	)
	step := func(what string, patience time.Duration, do func()) {
		t.Helper()
		load := b.client.Load("tcp://"+scenario.Target(sharedVIP4, 7), lab.Deadline(20*time.Second))
		time.Sleep(500 * time.Millisecond)
		do()
		time.Sleep(2 * time.Second)
		r := load.Stop()
		t.Logf("%s: %v", what, r)
		scenario.NoneFailed(t, r)
		if r.Slowest > patience {
			t.Errorf("%s: a new connection waited for %v, want at most %v", what, r.Slowest, patience)
		}
		broken := 0
		for _, h := range held {
			if h.Report().Broken != nil {
				broken++
			}
		}
		if broken > 0 {
			t.Fatalf("%s: %d of %d established connections broke", what, broken, len(held))
		}
	}
	one, two, three, four := b.lbs[0], b.lbs[1], b.lbs[2], b.lbs[3]

	step("withdraw", noneLost, func() { one.WantExit(0, "withdraw", "lb2"); b.awaitPaths(3) })
	step("announce", noneLost, func() { two.WantExit(0, "announce"); b.awaitPaths(4) })
	step("stop", noneLost, func() { three.Stop(); b.awaitPaths(3) })
	step("start", noneLost, func() { three.Start(b.file(2)); b.awaitPaths(4) })
	step("kill", noneLost, func() { two.Proc.Kill(); b.awaitPaths(3) })
	step("start after kill", noneLost, func() { two.Start(b.file(1)); b.awaitPaths(4) })
	step("cut off", repeated, func() { four.Host.Cut(); b.awaitPaths(3) })
	step("reboot while a real server is down", noneLost, func() {
		four.Proc.Kill()
		four.Host.Run("ipvsadm", "-C")
		four.Host.Run("ip", "addr", "flush", "dev", "lo", "scope", "global")
		four.Host.Heal()
		four.Start(b.file(3))
		b.awaitPaths(4)
	})

	// Unknown hardware addresses: neither checks nor connections reach a real server.
	unreachable := func(l *farm.Director, yes bool) {
		for n := range 4 {
			real := fmt.Sprintf("192.0.2.%d", 21+n)
			if yes {
				l.Host.Run("ip", "neigh", "replace", real, "lladdr", "02:00:00:00:00:99", "dev", "eth0", "nud", "permanent")
			} else {
				l.Host.Run("ip", "neigh", "del", real, "dev", "eth0")
			}
		}
	}
	step("no real server for one director", repeated, func() { unreachable(one, true); b.awaitPaths(3) })
	step("one director reaches them again", noneLost, func() { unreachable(one, false); b.awaitPaths(4) })

	// Nobody can serve, but somebody must have the address when the real servers return.
	for _, l := range b.lbs {
		unreachable(l, true)
	}
	time.Sleep(10 * time.Second)
	if b.paths(sharedVIP4) == 0 {
		t.Error("no director has the address while all checks fail")
	}
	for _, l := range b.lbs {
		unreachable(l, false)
	}
	lab.Eventually(t, "clients are served again", func() bool {
		_, err := b.client.Get("tcp://"+scenario.Target(sharedVIP4, 7), time.Second)
		return err == nil
	})
}
