package override

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/test/seed"
)

// TestInvariants checks what the package comment promises. Users give random commands to one of two directors,
// and the other one gets the new records in any order.
func TestInvariants(t *testing.T) {
	for seed := range seed.Series(40) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { runCommands(t, rand.New(rand.NewPCG(seed, 2))) })
		})
	}
}

func runCommands(t *testing.T, r *rand.Rand) {
	directors := []*Manager{sharedManager(t), sharedManager(t)}
	for _, m := range directors {
		m.Describe = table.Pair.String
	}
	all := OnMachines(directors[0].base, []string{"10.0.0.1"})
	update := func(m *Manager) { m.Update(time.Now(), func(table.Pair) string { return "up" }) }
	for range 40 {
		time.Sleep(time.Second)
		i := r.IntN(2)
		here, other := directors[i], directors[1-i]
		if r.IntN(3) == 0 { // a drain is over
			p := pick(r, all...)
			here.Merge(finish(here.set.holdsOf(p), p, time.Now(), 0))
		}
		update(here)

		request, before := randomRequest(r), here.set
		t.Logf("lb%d: %+v", i, request)
		targets, err := FindTargets(here.base, request.Wish, []Request{request})
		if err != nil {
			t.Fatal(err)
		}
		_, refusal := here.Apply(request.Wish, targets, fmt.Sprint("lb", i))
		for _, p := range all {
			if refusal == nil && slices.Contains(PairsOf(targets), p) {
				checkNamed(t, request, before.holdsOf(p), here.set.holdsOf(p))
			} else {
				wantSameHolds(t, "not named, or refused", p, before, here.set)
			}
		}

		news := here.set.newsFor(other.set)
		r.Shuffle(len(news), func(i, j int) { news[i], news[j] = news[j], news[i] })
		other.Merge(slices.Concat(news, before.Records()))
		update(other)
		text, _ := here.set.encode()
		restarted, _, _ := decode(text)
		for _, p := range all {
			wantSameHolds(t, "on the other director", p, here.set, other.set)
			wantSameHolds(t, "after a restart", p, here.set, restarted)
		}
	}
}

func randomRequest(r *rand.Rand) Request {
	request := Request{
		Wish:    pick(r, Drain, Drain, Disable, Enable, Enable),
		Real:    pick(r, "10.0.0.1", "10.0.0.1:80", "10.0.0.1:443"),
		Virtual: pick(r, "", "", "web"),
		By:      pick(r, "anna", "anna", "ben", "carl"),
		Reason:  pick(r, "", "disk", "fan", "kernel"),
	}
	switch request.Wish {
	case Drain:
		request.Deadline = pick(r, 0, 0, time.Hour)
	case Enable:
		request.All = r.IntN(5) == 0
	}
	return request
}

// checkNamed compares the holds of a real server before and after a request that names it.
func checkNamed(t *testing.T, request Request, before, after []hold) {
	t.Helper()
	var ended []string
	for _, old := range before {
		if _, remains := holdOf(after, old.override.By); !remains {
			ended = append(ended, old.override.By)
		}
	}
	own, isHeld := holdOf(after, request.By)
	wasOut := slices.ContainsFunc(before, hold.isOut)
	switch {
	case wasOut && after != nil && !after[0].isOut():
		t.Fatalf("got a running drain, want the real server to stay out: %+v", after)
	case request.Wish == Enable:
		checkEnabled(t, request, ended, after)
	case ended != nil:
		t.Fatalf("the holds of %q have ended, want none to end", ended)
	case !isHeld:
		t.Fatalf("got the holds %+v, want one of %s", after, request.By)
	case request.Reason != "" && own.override.Reason != request.Reason:
		t.Fatalf("got the reason %q, want %q", own.override.Reason, request.Reason)
	}
}

func checkEnabled(t *testing.T, request Request, ended []string, after []hold) {
	t.Helper()
	_, isHeld := holdOf(after, request.By)
	switch {
	case isHeld:
		t.Fatalf("got the holds %+v, want none of %s", after, request.By)
	case request.All && after != nil:
		t.Fatalf("got the holds %+v, want none", after)
	case !request.All && len(ended) > 1:
		t.Fatalf("the holds of %q have ended, want at most one to end", ended)
	}
}

func wantSameHolds(t *testing.T, when string, p table.Pair, want, got Set) {
	t.Helper()
	describe := func(b Set) (texts []string) {
		for _, h := range b.holdsOf(p) {
			texts = append(texts, fmt.Sprintf("%+v, out: %t", h.override, h.isOut()))
		}
		return texts
	}
	if diff := cmp.Diff(describe(want), describe(got)); diff != "" {
		t.Fatalf("%s, %s (-want +got):\n%s", p, when, diff)
	}
}
