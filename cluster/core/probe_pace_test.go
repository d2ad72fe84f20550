package core

import (
	"fmt"
	"testing"
)

func TestPaceOfProbes(t *testing.T) {
	expect(t, "lb2 holds 5, lb2 silent 180, suspect", func(s *situation) any {
		s.c.paceProbes()
		return s.probe.every
	}, []rule{
		{"unanswered 11", "5ms"},
		{"unanswered 12", "15ms"},
		{"unanswered 12, after 6000", "50ms"},
		{"lb2 answers, after 299", "0s"},
		{"lb2 answers, after 300", "5ms"},
		{"lb2 answers, no machine found 1", "15ms"},
		{"lb2 answers, after 300, lb2 confirms", "0s"},
		{"after 300, lb2 confirms", "5ms"},
		{"after 820, pace, lb2 answers", "15ms"},
		{"after 3820, pace, lb2 answers, after 999", "0s"},
		{"after 3820, pace, lb2 answers, lb2 verified", "15ms"},
		{"directors 5", "0s"},
		{"unanswered 12, directors 5, pace, after 300, pace, directors 3", "5ms"}, // the results are old
		{"lb2 answers, directors 5, pace, after 60, pace, lb3 voting", "5ms"},
	})
}

func TestPaceOfHolderQueries(t *testing.T) {
	expect(t, "", number[AskHolder], []rule{
		{"lb2 pings, after 49, lb2 pings", 1},
		{"lb2 pings, after 50, lb2 pings", 2},
		{"lb2 verified, after 9999, lb2 pings", 0},
	})
	expect(t, "lb2 holds 5, lb2 silent 180, suspect", number[AskHolder], []rule{
		{"pace", 2}, // to the holder and to all
		{"lb2 confirms, pace", 1},
		{"lb2 confirms, after 30, pace", 2},
	})
}

func TestPaceOfWitnessRequests(t *testing.T) {
	expect(t, "witnesses 1, drop isolated, lb2 silent 180, lb3 silent 180", func(s *situation) any {
		s.c.askWitnesses()
		return s.c.witnessInterval
	}, []rule{
		{"", "0s"},
		{"suspect", "5ms"},
		{"suspect 20", "80ms"},
		{"suspect 20, packet loss", "5ms"},
		{"suspect 5000", "250ms"},
		{"suspect, reaches 1", "0s"},
		{"suspect, no quorum", "0s"},
		{"reaches 1, after 1, active, turn, after 100", "5ms"},
		{"reaches 0, active, turn, after 100", "250ms"},
		{"witnesses 2, reaches 2, lb2 silent 0, lb2 holds 5, lb2 reaches 1", "954ms"},
		{"witnesses 2, reaches 2, lb2 silent 0, lb2 holds 5, lb2 reaches 2", "0s"},
		{"witnesses 2, reaches 2, lb2 silent 0, lb2 reaches 1", "0s"}, // a standby repeats no pings
	})
}

func TestPingsAndPongs(t *testing.T) {
	expect(t, "", func(s *situation) any {
		var sent []string
		for _, a := range s.c.Step(s.c.now, Tick{}) {
			if m, ok := a.(Send); ok && (m.Message.Kind == KindPing || m.Message.Kind == KindPong) {
				sent = append(sent, fmt.Sprint(m.Message.Kind, ":", m.To))
			}
		}
		return sent
	}, []rule{
		{"lb2 pings", "[pong:lb2]"},
		{"lb2 silent 124", "[]"},
		{"lb2 silent 125", "[ping:lb2]"},
		{"lb2 silent 125, lb2 left", "[]"},
		{"active, lb2 has ours of 125, lb3 has ours of 125", "[ping:]"},
	})
}

func TestStrangersAreReported(t *testing.T) {
	var ten string
	for n := range 10 {
		ten += fmt.Sprintf("stranger answers %d, ", n)
	}
	expect(t, "active", number[Note], []rule{
		{"stranger claims, stranger claims", 1},
		{"stranger claims, after 3599999, stranger claims", 1},
		{"stranger claims, after 3600000, stranger claims", 2},
		{ten, 9}, // eight, and one about the others
		{ten + "after 60000, " + ten, 10},
	})
}
