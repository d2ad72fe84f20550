package passive

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

func TestFollowUp(t *testing.T) {
	type sent struct{ syns, checks int }
	nothing, syn, check := sent{}, sent{syns: 1}, sent{checks: 1}
	for servers, want := range map[string]sent{
		"silent=60 budget=2":             syn,
		"silent=60 budget=2 down":        syn,
		"silent=5 retransmitting":        nothing,
		"silent=60 budget=0 rare-checks": syn,
		"silent=60 budget=0 outdated":    nothing,

		// The last attempt is only for a server that is probably back.
		"silent=60 budget=1":                              nothing,
		"silent=60 budget=1 outdated":                     syn,
		"silent=60 budget=1 outdated down":                check,
		"refused=2 budget=1":                              syn,
		"refused=3 budget=1":                              nothing,
		"silent=2 budget=1":                               nothing,
		"silent=60 budget=1, silent=5 budget=0":           syn,
		"silent=60 budget=1, silent=59 budget=0":          nothing,
		"silent=60 budget=1, silent=5 budget=0 elsewhere": nothing,
	} {
		withServers(t, servers, func(t *testing.T, f *farm, _ *server) {
			f.reviewFailures(t.Context(), testNow)
			synctest.Wait()
			f.do(func() {
				if got := (sent{len(f.syns), f.rechecks}); got != want {
					t.Errorf("got %+v, want %+v", got, want)
				}
			})
		})
	}
}

func TestAnswerToFollowUp(t *testing.T) {
	type outcome struct {
		failed, refused, outdated bool
		checks                    int
	}
	for _, c := range []struct {
		server string
		answer checker.Result
		want   outcome
	}{
		{"silent=60", accepts, outcome{}},
		{"silent=60 down budget=1", accepts, outcome{checks: 1}},
		{"silent=60 down budget=0", accepts, outcome{}},
		{"silent=60", checker.Result{NoAnswer: true}, outcome{failed: true}},
		{"silent=60", refuses, outcome{failed: true, refused: true}},
		{"refused=60 outdated", refuses, outcome{failed: true, refused: true, outdated: true}}, // the SYN left earlier
	} {
		withServers(t, c.server, func(t *testing.T, f *farm, s *server) {
			f.applyFollowUp(t.Context(), s, answer{Result: c.answer}, false, testNow)
			failure, failed := f.Failures()[s.reals[0].pair()]
			if got := (outcome{failed, failure.Kind == Refusing, failure.Outdated, f.rechecks}); got != c.want {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}

// A silent server may only be far away. Then the duration of its check is the best guess at the round-trip time.
func TestRoundTripAfterFailure(t *testing.T) {
	for servers, want := range map[string]time.Duration{
		"silent=5":              700 * time.Millisecond,
		"silent=5 round-trip=1": time.Millisecond,
		"refused=5":             0,
	} {
		withServers(t, servers, func(t *testing.T, f *farm, s *server) {
			f.lastCheck = checker.Result{OK: true, Duration: 700 * time.Millisecond}
			f.endFailure(s, onAccepted, testNow)
			if s.roundTrip != want {
				t.Errorf("got %v, want %v", s.roundTrip, want)
			}
		})
	}
}

// The first server returns.
func TestWhichFailuresAReturnOutdates(t *testing.T) {
	for servers, want := range map[string]bool{
		"silent=9, silent=10":          true,
		"refused=9, refused=8":         true,
		"silent=9, silent=11":          false,
		"silent=9, refused=9":          false,
		"silent=9, silent=9 elsewhere": false,
		"silent=9, silent=9 down":      false,
		"silent=9, silent=9 outdated":  false, // it keeps its earlier time
	} {
		withServers(t, servers, func(t *testing.T, f *farm, s *server) {
			f.endFailure(s, onAccepted, testNow)
			if got := f.all[1].outdatedAt == testNow; got != want {
				t.Errorf("got %t, want %t", got, want)
			}
		})
	}
}

func TestServerIsVerifiedAtOnceAfterAnotherCheck(t *testing.T) {
	withServers(t, "unverified silent=9", func(t *testing.T, f *farm, s *server) {
		f.lastCheck = checker.Result{OK: true, Start: time.Now()}
		f.reviewFailures(t.Context(), testNow)
		f.probe(t.Context(), s, testNow)
		if s.state != stateVerifying {
			t.Errorf("got state %d, want %d", s.state, stateVerifying)
		}
	})
}

func TestClientsRenewAnOutdatedFailure(t *testing.T) {
	for servers, want := range map[string]bool{
		"refused=9 outdated budget=0 suspicious unanswered=2": true,
		"silent=9 outdated budget=0 suspicious unanswered=2":  false,
		"refused=9 outdated budget=1 suspicious unanswered=2": false,
		"refused=9 outdated budget=0 unanswered=2":            false,
		"refused=9 outdated budget=0 suspicious unanswered=1": false,
		"refused=9 outdated check-passed":                     false,
	} {
		withServers(t, servers, func(t *testing.T, f *farm, s *server) {
			if got := f.stillFails(s, testNow); got != want {
				t.Errorf("got %t, want %t", got, want)
			}
		})
	}
}

func TestAllChecksMustPassAfterTheFailure(t *testing.T) {
	withServers(t, "silent=9", func(t *testing.T, f *farm, s *server) {
		f.lastCheck = checker.Result{OK: true, Start: time.Now()}
		for _, c := range []struct {
			second checker.Result
			want   bool
		}{
			{checker.Result{OK: true, Start: time.Now()}, true},
			{checker.Result{Start: time.Now()}, false},
			{checker.Result{OK: true, Start: time.Now().Add(-time.Minute)}, false},
		} {
			f.eachCheck = []checker.Status{{Last: f.lastCheck}, {Last: c.second}}
			if _, got := f.passedCheck(s, s.failure.Since); got != c.want {
				t.Errorf("second check %+v: got %t, want %t", c.second, got, c.want)
			}
		}
	})
}
