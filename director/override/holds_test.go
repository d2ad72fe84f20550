package override

import (
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/test/seed"
)

const sharedFarm = `
[[virtual]]
name = "web"
address = "192.0.2.10:80,443"
real = ["10.0.0.1"]
`

func sharedManager(t *testing.T) *Manager {
	cfg, _, err := config.Parse("ipvsd.toml", []byte(sharedFarm))
	if err != nil {
		t.Fatal(err)
	}
	cfg.Director.StateDir = ""
	m := NewManager(cfg, slog.New(slog.DiscardHandler))
	m.restore(Set{})
	return m
}

// run carries out a request, and returns its real servers and the new records.
func run(t *testing.T, m *Manager, r Request, director string) ([]table.Pair, []Override) {
	t.Helper()
	time.Sleep(time.Millisecond)
	before := m.set
	targets, err := FindTargets(m.base, r.Wish, []Request{r})
	if err == nil {
		_, err = m.Apply(r.Wish, targets, director)
	}
	if err != nil {
		t.Fatalf("%+v: %v", r, err)
	}
	return PairsOf(targets), m.set.newsFor(before)
}

func holders(b Set, p table.Pair) (names []string) {
	for _, h := range b.Holds(p) {
		names = append(names, h.By)
	}
	slices.Sort(names)
	return names
}

// TestHoldsInRandomHistories lets users hold and enable a machine or its ports. In each round, each user acts on another
// director, before any of them has the others' records. The model is a set of users for each real server.
func TestHoldsInRandomHistories(t *testing.T) {
	for seed := range seed.Series(60) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { runHolds(t, rand.New(rand.NewPCG(seed, 1)), 1+int(seed%3)) })
		})
	}
}

func runHolds(t *testing.T, r *rand.Rand, atOnce int) {
	users := []string{"anna", "ben", "deploy"}
	directors := []*Manager{sharedManager(t), sharedManager(t), sharedManager(t)}
	targets, _ := FindTargets(directors[0].base, Drain, []Request{{Real: "10.0.0.1"}})
	model := map[table.Pair]map[string]bool{targets[0].Pairs[0]: {}, targets[0].Pairs[1]: {}}
	var sent []Override
	for range 25 {
		r.Shuffle(len(users), func(i, j int) { users[i], users[j] = users[j], users[i] })
		for i, user := range users[:atOnce] {
			request := Request{Wish: pick(r, Drain, Disable), By: user, Real: "10.0.0.1"}
			p := pick(r, targets[0].Pairs...)
			if model[p][user] && r.IntN(5) > 0 {
				request.Wish = Enable
			}
			if r.IntN(2) == 0 {
				request.Real = p.Real.String()
			}
			t.Logf("lb%d: %+v", i, request)
			pairs, records := run(t, directors[i], request, fmt.Sprint("lb", i))
			sent = append(sent, records...)
			for _, p := range pairs {
				model[p][user] = true
				if request.Wish == Enable {
					delete(model[p], user)
				}
			}
		}
		for _, m := range directors { // old records arrive again, too
			r.Shuffle(len(sent), func(i, j int) { sent[i], sent[j] = sent[j], sent[i] })
			for part := range slices.Chunk(sent, 1+r.IntN(20)) {
				m.Merge(part)
			}
		}
		var late Set
		for part := range slices.Chunk(sent, 1+r.IntN(20)) {
			late, _ = late.Merge(part)
		}
		for p, users := range model {
			want := slices.Sorted(maps.Keys(users))
			for i, set := range []Set{directors[0].set, directors[1].set, directors[2].set, late} {
				if got := holders(set, p); !slices.Equal(got, want) {
					t.Fatalf("lb%d has the holders %q of %s, want %q", i, got, p, want)
				}
			}
		}
	}
}

// One person's last command wins, also over one that a director has missed.
func TestEnableWhileDirectorIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		one, two := sharedManager(t), sharedManager(t)
		pairs, records := run(t, one, Request{Wish: Drain, Real: "10.0.0.1", By: "anna"}, "lb1")
		two.Merge(records)
		one.behind.Store(true)
		run(t, two, Request{Wish: Disable, Real: "10.0.0.1", By: "anna"}, "lb2")
		run(t, two, Request{Wish: Disable, Real: "10.0.0.1", By: "ben"}, "lb2")
		run(t, one, Request{Wish: Enable, Real: "10.0.0.1", By: "anna"}, "lb1")
		one.Merge(two.set.Records())
		if got, want := holders(one.set, pairs[0]), []string{"ben"}; !slices.Equal(got, want) {
			t.Errorf("got the holders %q, want %q", got, want)
		}
	})
}

// Holders leave no records behind when the last hold has ended.
func TestSingleHoldNeedsNoRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := sharedManager(t)
		run(t, m, Request{Wish: Drain, Real: "10.0.0.1", By: "anna"}, "lb1")
		run(t, m, Request{Wish: Enable, Real: "10.0.0.1:80", By: "anna"}, "lb1")
		run(t, m, Request{Wish: Enable, Real: "10.0.0.1", By: "ben"}, "lb1")
		if records := m.set.Records(); slices.ContainsFunc(records, func(o Override) bool { return o.Wish != Enable }) {
			t.Errorf("got %+v, want only enables", records)
		}
	})
}
