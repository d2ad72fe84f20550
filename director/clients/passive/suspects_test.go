package passive

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

func TestProbeOfSuspect(t *testing.T) {
	for servers, want := range map[string]state{
		"budget=3":                  stateConfirming,
		"budget=2":                  statePinging,
		"budget=2 unanswered=3":     stateConfirming,
		"budget=1 unanswered=3":     statePinging,
		"budget=0 unanswered=3":     stateServing,
		"frequent-checks budget=37": stateConfirming,
		"frequent-checks budget=36": statePinging,
		"unverified":                stateVerifying,
		"unverified verifying":      stateVerifying,
		"refused":                   stateFailed,
	} {
		withServers(t, servers, func(t *testing.T, f *farm, s *server) {
			f.suspect(s)
			f.probeSuspects(t.Context(), testNow)
			if s.state != want {
				t.Errorf("got state %d, want %d", s.state, want)
			}
		})
	}
}

func TestFailedSYN(t *testing.T) {
	noAnswer := checker.Result{NoAnswer: true}
	for _, c := range []struct {
		server string
		answer answer
		want   state
	}{
		{"confirming", answer{Result: refuses}, stateFailed},
		{"confirming", answer{Result: checker.Result{Void: true}}, stateServing},
		{"confirming", answer{Result: noAnswer, pingLost: true}, stateSilent},
		{"confirming unanswered=1", answer{Result: noAnswer, pingAnswered: true}, stateServing},
		{"confirming unanswered=2", answer{Result: noAnswer, pingAnswered: true}, stateSilent},
		{"confirming unanswered=2", answer{Result: noAnswer, pingAnswered: true, pingLost: true}, stateInconclusive},
	} {
		withServers(t, c.server, func(t *testing.T, f *farm, s *server) {
			f.applyFailedSYN(s, c.answer, false, testNow)
			if s.state != c.want {
				t.Errorf("got state %d, want %d", s.state, c.want)
			}
		})
	}
}

func TestFailedPing(t *testing.T) {
	for _, c := range []struct {
		server string
		echo   checker.Result
		want   state
	}{
		{"serving", silent, statePingFailed},
		{"serving", checker.Result{Void: true}, stateServing},
		{"ignores-pings", silent, stateServing},
		{"removed", silent, stateServing},
	} {
		withServers(t, c.server, func(t *testing.T, f *farm, s *server) {
			f.ping(t.Context(), s, testNow)
			a := <-f.Watcher.answers
			a.apply(answer{Result: c.echo}, testNow)
			if s.state != c.want {
				t.Errorf("got state %d, want %d", s.state, c.want)
			}
		})
	}
}

func TestRoundTrip(t *testing.T) {
	for _, c := range []struct {
		name   string
		answer answer
		want   time.Duration
	}{
		{"accepted", answer{Result: accepts}, time.Second},
		{"accepted after a silence", answer{Result: accepts, late: true}, 0},
		{"no answer", answer{Result: silent}, 0},
	} {
		var s server
		c.answer.Duration = time.Second
		if s.noteRoundTrip(c.answer); s.roundTrip != c.want {
			t.Errorf("%s: got %v, want %v", c.name, s.roundTrip, c.want)
		}
	}
}
