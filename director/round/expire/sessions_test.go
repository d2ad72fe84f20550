package expire

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/test/seed"
)

// newStickyFarm takes words for the farm, and a list of servers in words. Each server has a virtual service of its own.
func newStickyFarm(t *testing.T, settings, servers string) stickyFarm {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	farm := stickyFarm{borrows: strings.Contains(settings, "cf"), shared: strings.Contains(settings, "shared"), now: now}
	lasting := func(d time.Duration, checks int) outage { return outage{first: now.Add(-d), last: now, checks: checks} }
	for i, text := range strings.FieldsFunc(servers, func(r rune) bool { return r == ',' }) {
		s := stickyServer{pair: table.Pair{Service: table.ByMark(table.IPv4, uint32(i+1))}, othersUp: now.Add(-time.Hour)}
		words := map[string]func(){
			"idle":          func() {},
			"unshieldable":  func() { s.unshieldable = true },
			"evicted":       func() { s.evicted = true },
			"suspended":     func() { s.suspended, s.unfit = true, true },
			"returning":     func() { s.returning = true },
			"draining":      func() { s.drainUntil = now.Add(time.Second) },
			"drained-long":  func() { s.drainUntil = now },
			"unfit":         func() { s.unfit = true },
			"paused":        func() { s.unreachable = lasting(4*time.Second, 2) },
			"dead":          func() { s.unreachable = lasting(5*time.Second, 2) },
			"broken":        func() { s.broken = lasting(20*time.Second, 3) },
			"broken-19s":    func() { s.broken = lasting(19*time.Second, 10) },
			"broken-twice":  func() { s.broken = lasting(time.Minute, 2) },
			"alone":         func() { s.othersUp = time.Time{} },
			"others-return": func() { s.othersUp = now },
		}
		for word := range strings.FieldsSeq(text) {
			if words[word] == nil {
				t.Fatalf("unknown word %q", word)
			}
			words[word]()
		}
		farm.servers = append(farm.servers, s)
	}
	return farm
}

// fate says what the kernel does with a server's sessions.
func (d Sessions) fate(p table.Pair) string {
	switch {
	case !d.Expire:
		return "stay"
	case d.Stay[p]:
		return "shield"
	}
	return "leave"
}

func TestDecideSessions(t *testing.T) {
	for _, tt := range []struct {
		settings, servers string
		want              string // the sysctl, and the fate of each server's sessions; "+": its drain waits for them
	}{
		{"toml", "", "on"},
		{"toml", "idle", "on leave"},
		{"toml", "unfit", "on leave"},
		{"toml", "suspended", "off stay"},
		{"toml", "returning", "off stay"},
		{"toml", "returning unfit", "on leave"},
		{"toml", "draining", "off stay+"},
		{"toml", "draining unfit", "on leave"},
		{"toml", "draining evicted", "on leave"},
		{"toml", "suspended evicted", "on leave"},
		{"toml", "drained-long", "on leave"},
		{"toml", "draining, suspended, returning", "off stay+ stay stay"},
		{"toml", "draining, unfit, suspended", "on shield+ leave shield"},
		{"toml", "draining, drained-long", "on shield+ leave"},
		{"toml", "draining unshieldable", "off stay+"},
		{"toml", "draining unshieldable, draining, unfit", "on leave shield+ leave"},
		{"toml shared", "draining", "on shield+"},

		{"cf", "", "off"},
		{"cf", "idle", "off stay"},
		{"cf", "evicted", "on leave"},
		{"cf", "paused", "off stay"},
		{"cf", "dead", "on leave"},
		{"cf", "dead alone, dead alone", "off stay stay"},
		{"cf", "dead others-return", "off stay"},
		{"cf", "broken", "on leave"},
		{"cf", "broken-19s", "off stay"},
		{"cf", "broken-twice", "off stay"},
		{"cf", "broken alone", "off stay"},
		{"cf", "broken others-return", "off stay"},
		{"cf", "idle, dead, paused, broken", "on shield leave shield leave"},
		{"cf", "idle unshieldable, dead", "off stay stay"},
		{"cf", "idle unshieldable, idle, dead", "off stay stay stay"},
		{"cf shared", "dead", "off stay"},
	} {
		t.Run(tt.settings+": "+tt.servers, func(t *testing.T) {
			farm := newStickyFarm(t, tt.settings, tt.servers)
			d := decideSessions(farm)
			got := map[bool]string{false: "off", true: "on"}[d.Expire]
			for _, s := range farm.servers {
				got += " " + d.fate(s.pair) + map[bool]string{true: "+"}[d.Drains[s.pair]]
			}
			if got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestNoServerDecidesForAnother(t *testing.T) {
	words := strings.Fields("idle evicted suspended returning draining drained-long unfit paused dead broken broken-19s alone")
	for seed := range seed.Series(300) {
		rng := rand.New(rand.NewPCG(seed, 0))
		settings := []string{"toml", "cf"}[rng.IntN(2)]
		var servers []string
		for range 2 + rng.IntN(3) {
			servers = append(servers, words[rng.IntN(len(words))]+" "+words[rng.IntN(len(words))])
		}
		farm := newStickyFarm(t, settings, strings.Join(servers, ","))
		together := decideSessions(farm)
		for i, s := range farm.servers {
			single := farm
			single.servers = []stickyServer{s}
			if alone, got := decideSessions(single).fate(s.pair), together.fate(s.pair); (alone == "leave") != (got == "leave") {
				t.Fatalf("seed %d, %s %q: the sessions of server %d: %s, but alone: %s", seed, settings, servers, i, got, alone)
			}
		}
	}
}
