package core

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/seed"
)

// These phrases deliver the Readiness of a director, as in "lb2 ready:AA 2". The number says how many of two witnesses answer it.
func init() {
	for _, letters := range []string{"AA", "A0", "0A", "00", "Aa", "AA!", "TT", "AG", "0G", "AAA"} {
		peerPhrases["ready:"+letters] = func(s *situation) {
			r := Readiness{Group: "web", Director: s.p.name, Priority: 100, Witnesses: 2, Reach: uint8(s.n)}
			r.setAbility(abilityOf(letters))
			r.apply(s.c)
		}
	}
	peerPhrases["ready:degraded"] = func(s *situation) {
		Readiness{Group: "web", Director: s.p.name, Priority: 50, Penalty: 50, Witnesses: 2, Reach: 2}.apply(s.c)
	}
	ownPhrases["is asked"] = func(s *situation) { ReadinessAsked{Group: "web"}.apply(s.c) }
}

const unheardPair = "witnesses 2, lb3 left, lb2 silent 5000, "

func TestWhoAsksForReadiness(t *testing.T) {
	asks := func(s *situation) any {
		s.askReadiness()
		return number[AskReadiness](s) != 0
	}
	expect(t, "active", asks, []rule{
		{unheardPair + "reaches 2, serves:AA", false},
		{unheardPair + "reaches 1, serves:AA", true},
		{unheardPair + "reaches 2, serves:A0", true},
		{unheardPair + "reaches 1, serves:AA, no quorum", false},
		{unheardPair + "reaches 2, serves:Ao, turn, then, after 499", false},
		{unheardPair + "reaches 2, serves:Ao, turn, then, after 500", true},
		{unheardPair + "reaches 2, serves:Ao, turn, then, serves:A0", true},
		{"witnesses 2, reaches 0, serves:00", false},
		{"lb2 silent 5000, serves:00", false},
	})
}

func TestWhoAnswersReadinessQuery(t *testing.T) {
	answers := func(s *situation) any {
		s.apply("is asked")
		return number[SendReadiness](s)
	}
	expect(t, "lb2 holds 5, "+unheardPair+"suspect 100, reaches 2", answers, []rule{
		{"", 1},
		{"active", 1},
		{"after 4000, reaches 0", 0},
		{"fault", 0},
		{"recovering", 0},
		{"init", 0},
		{"withdrawn", 0},
		{"stopping", 0},
		{"restarting", 0},
		{"stalled 1000", 0},
	})
}

func TestYieldForRealServers(t *testing.T) {
	expect(t, unheardPair+"active, reaches 2", stateAfterTurn, []rule{
		{"serves:00, lb2 ready:AA 2", Standby},
		{"serves:A0, lb2 ready:AA 2", Standby},
		{"serves:00, lb2 ready:A0 2", Standby},
		{"serves:00, lb2 ready:AA 1", Standby},
		{"serves:A0, lb2 ready:AA 1", Active},
		{"serves:A0, lb2 ready:A0 2", Active},
		{"serves:A0, lb2 ready:0A 2", Active},
		{"serves:Ao, lb2 ready:AA 2", Active},
		{"serves:A0, lb2 ready:Aa 2", Active},
		{"serves:AM, lb2 ready:AA 2", Active},
		{"serves:A0, lb2 ready:AA! 2", Active},
		{"serves:00, lb2 ready:TT 2", Active},
		{"serves:00, lb2 ready:AAA 2", Active},
		{"serves:00, lb2 silent 0, lb2 ready:AA 2", Active},
	})
}

func TestYieldForWitnesses(t *testing.T) {
	answers := func(n int, what string) string { return strings.Repeat(", after 500, lb2 ready:"+what, n) }
	expect(t, unheardPair+"active, serves:AG", stateAfterTurn, []rule{
		{"reaches 0" + answers(5, "AG 2"), Active},
		{"reaches 0" + answers(6, "AG 2"), Standby},
		{"reaches 1" + answers(10, "AG 2"), Active},
		{"reaches 1" + answers(11, "AG 2"), Standby},
		{"reaches 1" + answers(11, "degraded"), Active},
		{"reaches 0" + answers(6, "degraded"), Standby},
		{"reaches 0" + answers(11, "AG 0"), Active},
		{"reaches 0" + answers(11, "0G 2"), Active},
		{"reaches 0" + answers(5, "AG 2") + ", after 1000" + answers(5, "AG 2"), Active},
	})
}

func TestTakeoverAfterYieldDoesNotWait(t *testing.T) {
	const denies = ", lb2 verified, after 65, unanswered 12"
	expect(t, "lb2 holds 5, "+unheardPair+"suspect 4800, reaches 2, lb2 answers, lb2 confirms", assessment, []rule{
		{"is asked" + denies, HolderDead},
		{denies, HeldRemote},
		{"is asked, after 65, unanswered 12", HeldRemote},
	})
}

func TestFailedTrackBesideLostWitness(t *testing.T) {
	expect(t, "witnesses 2, lb3 left, active, reaches 2, sure fault 50", stateAfterTurn, []rule{
		{"lb2 reaches 2", Releasing},
		{"lb2 reaches 0", Active},
		{"serves:AA~, lb2 serves:AA, lb2 reaches 0", Releasing},
		{"serves:AA~, lb2 serves:AA, lb2 reaches 0, turn, lb2 took 6, after 3000, active", Active},
		{"serves:AA~, lb2 serves:AA, lb2 reaches 0, turn, lb2 took 6, after 3000, no fault, turn, sure fault 50, active", Releasing},
	})
}

func TestReadinessKeepsLevels(t *testing.T) {
	const room = 1280 - 100 // the least MTU of IPv6, without the rest of the frame
	rng := rand.New(rand.NewPCG(seed.Or(1), 2))
	for range 100 {
		var want, names Ability
		for range rng.IntN(maxLevels / 2) {
			s := Service{Level: Level(rng.IntN(5)), Settled: rng.IntN(2) == 0, Untried: rng.IntN(2) == 0}
			n := 1
			if len(want.Services) == 0 {
				n += rng.IntN(2 * math.MaxUint8)
			}
			for range n {
				s.Key = fmt.Sprint(len(want.Services))
				want.Services = append(want.Services, s)
				names.Services = append(names.Services, Service{Key: s.Key})
			}
		}
		sent := Readiness{Director: strings.Repeat("x", MaxName)}
		sent.setAbility(want)
		encoded, _ := json.Marshal(sent)
		if len(encoded) > room {
			t.Fatalf("%d bytes, want at most %d", len(encoded), room)
		}
		if got := sent.ability(abilityOf("AA"), names); !slices.Equal(got.Services, want.Services) {
			t.Fatalf("got %v, want %v", got, want)
		}
	}
}

// Directors of different releases exchange this text.
func TestReadinessFormat(t *testing.T) {
	r := Readiness{Director: "lb2", Priority: 90, Damped: true, Witnesses: 2, Reach: 1}
	r.setAbility(abilityOf("AXoT!"))
	const want = `{"director":"lb2","priority":90,"damped":true,"witnesses":2,"reach":1,` +
		`"keys":13042602205120464969,"levels":"AhQBAQEw","some_down":true,"failed":true}`
	if got, _ := json.Marshal(r); string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
