package sysctl

import (
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// guarded is a machine with the sysctls of a MemoryGuard.
type guarded struct {
	t    *testing.T
	root string
	cfg  *config.Config
}

var guardedKeys = []host.Sysctl{conns.DropRate, conns.DropPacket, sloppyTCP, sloppySCTP}

func newGuarded(t *testing.T, values string) guarded {
	m := guarded{t, t.TempDir(), &config.Config{Sysctl: config.Sysctl{Manage: true}}}
	m.cfg.Director.StateDir = t.TempDir()
	if err := os.MkdirAll(m.root+"/net/ipv4/vs", 0o755); err != nil {
		t.Fatal(err)
	}
	for i, value := range strings.Fields(values) {
		if err := os.WriteFile(m.root+"/"+string(guardedKeys[i]), []byte(value), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

func (m guarded) start() *MemoryGuard {
	g := &MemoryGuard{Config: func() *config.Config { return m.cfg }, Changed: func() {}, Log: slog.New(slog.DiscardHandler)}
	g.adopt(m.root)
	return g
}

// measure gives the guard a measurement, and returns the values of guardedKeys.
func (m guarded) measure(g *MemoryGuard, share float64) string {
	g.update(m.root, usage{uint64(share * 1e9), share})
	synctest.Wait() // for the file
	var got []string
	for _, key := range guardedKeys {
		value, _ := key.Get(m.root)
		got = append(got, value)
	}
	return strings.Join(got, " ")
}

func (m guarded) expect(g *MemoryGuard, share float64, want string) {
	m.t.Helper()
	if got := m.measure(g, share); got != want {
		m.t.Errorf("at %v: %s, want %s", share, got, want)
	}
}

func TestMemoryGuard(t *testing.T) {
	type step struct {
		share float64
		want  string
	}
	for name, tt := range map[string]struct {
		start string
		steps []step
	}{
		"a flood": {"10 0 1 0", []step{
			{0.24, "10 0 1 0"}, {0.25, "1 0 0 0"}, {0.75, "1 3 0 0"}, {0.74, "1 0 0 0"}, {0.21, "1 0 0 0"}, {0.19, "10 0 1 0"},
		}},
		"the operator's values":   {"20 3 0 1", []step{{0, "20 3 0 1"}, {0.3, "1 0 0 0"}, {0.9, "1 3 0 0"}, {0, "20 3 0 1"}}},
		"after a crash":           {"1 3 0 0", []step{{0, "10 0 0 0"}}},
		"after a crash, and full": {"1 3 0 0", []step{{0.9, "1 3 0 0"}, {0, "10 0 0 0"}}},
		"a crash during a flood":  {"1 3 0 0", []step{{0.8, "1 0 0 0"}, {0.81, "1 3 0 0"}, {0, "10 0 0 0"}}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newGuarded(t, tt.start)
				g := m.start()
				for _, s := range tt.steps {
					m.expect(g, s.share, s.want)
				}
				if why := g.Excuse(time.Now().Add(-time.Hour)); why != "" {
					t.Errorf("no check goes through IPVS, but %s", why)
				}
			})
		})
	}
}

func TestOperatorsValuesSurviveOtherGuards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const operators, full = "20 1 1 1", "1 3 0 0"
		m := newGuarded(t, operators)
		m.expect(m.start(), 0.9, full) // and it is killed
		m.expect(m.start(), 0, operators)

		first, second := m.start(), m.start()
		m.expect(first, 0.9, full)
		m.expect(second, 0.9, full)
		m.expect(first, 0, operators)
		m.expect(second, 0, operators)

		m.expect(m.start(), 0.9, full)
		if err := RestoreAfterGuard(m.root, m.cfg.Director.StateDir); err != nil || conns.ReadPressure(m.root) != conns.Normal {
			t.Errorf("after RestoreAfterGuard: %v, %v", readGuardValues(m.root), err)
		}
		m.expect(m.start(), 0, operators)
	})
}

// TestFloodsOfAllLengths simulates floods whose entries stay for 15 minutes, and clients whose entries stay for 2.
func TestFloodsOfAllLengths(t *testing.T) {
	const clients = 0.0004 // shares of the memory in a second, as are the rates of the floods
	type batch struct {
		share   float64
		expires time.Time
	}
	for _, rate := range []float64{0.0009, 0.002, 0.02, 0.2} {
		for _, length := range []time.Duration{10 * time.Second, 5 * time.Minute, 12 * time.Minute, 18 * time.Minute} {
			synctest.Test(t, func(t *testing.T) {
				m := newGuarded(t, "10 0 0 0")
				g, end := m.start(), time.Now().Add(length)
				var queues [2][]batch
				var share float64
				admit := func(q int, part float64, life time.Duration) {
					share += part
					queues[q] = append(queues[q], batch{part, time.Now().Add(life)})
				}
				for time.Since(end) < 5*time.Minute {
					g.level = g.decide(usage{uint64(share * 1e9), share})
					pause := g.interval()
					if g.level != conns.Full {
						admit(0, clients*pause.Seconds(), 2*time.Minute)
						if time.Now().Before(end) {
							admit(1, rate*pause.Seconds(), 15*time.Minute)
						}
					} else if time.Since(end) > 2*time.Minute {
						t.Fatalf("rate %v for %v: refused %v after the end, at %.2f", rate, length, time.Since(end), share)
					}
					if share > 0.95 {
						t.Fatalf("rate %v for %v: the table has %.2f of the memory", rate, length, share)
					}
					time.Sleep(pause)
					for i := range queues {
						for ; len(queues[i]) > 0 && time.Now().After(queues[i][0].expires); queues[i] = queues[i][1:] {
							share = max(0, share-queues[i][0].share)
						}
					}
				}
			})
		}
	}
}
