package passive

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

// testNow is the time in withServers, counted from Watcher.began.
const testNow = time.Hour

// withServers runs a subtest that takes single steps of a Watcher. The servers are separated by commas, and have the
// words of farm.describe. Without words, a server is serving, and has a budget of four attempts.
func withServers(t *testing.T, servers string, test func(t *testing.T, f *farm, first *server)) {
	t.Run(servers, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			descriptions := strings.Split(servers, ",")
			f := newFarm(len(descriptions), checkOf(80, time.Minute), checker.Up, accepts)
			f.use(*f.input.Load())
			time.Sleep(testNow)
			for i, words := range descriptions {
				for word := range strings.FieldsSeq(words) {
					f.describe(t, f.all[i], word)
				}
			}
			t.Cleanup(f.running.Wait)
			test(t, f, f.all[0])
		})
	})
}

func (f *farm) describe(t *testing.T, s *server, word string) {
	word, number, hasNumber := strings.Cut(word, "=")
	n, err := strconv.Atoi(number)
	if hasNumber && err != nil {
		t.Fatal(err)
	}
	switch word {
	// The configuration.
	case "elsewhere":
		s.reals[0].service = &table.ServiceKey{FWMark: 1}
	case "removed":
		s.reals = nil
	case "rare-checks":
		s.rareChecks = true
	case "frequent-checks":
		s.checkRuns = limitConnections + 1
	case "sticky":
		s.sticky = &stickyReals{delay: shortRestart}

	// The state.
	case "serving":
	case "unverified":
		s.state, s.checked = stateUnverified, false
	case "verifying", "confirming":
		s.stopRetransmitting = func() {}
		f.beginProbe(s, onSYN, testNow)
	case "refused", "silent": // for n seconds
		s.state = stateFailed
		f.setFailure(s, &Failure{Kind: map[string]Kind{"refused": Refusing}[word], Since: time.Now().Add(-time.Duration(n) * time.Second)})
	case "retransmitting":
		s.state, s.stopRetransmitting = stateSilent, func() {}
	case "outdated", "readmitted": // for a second
		s.outdate(testNow - time.Second)
		s.failure.Readmitted = word == "readmitted"
		f.publish()
	case "budget":
		for s.budget(testNow) > n {
			s.attempts.add(testNow)
		}
	case "ignores-pings":
		s.ignoresPings = true
	case "round-trip": // in milliseconds
		s.roundTrip = time.Duration(n) * time.Millisecond

	// The health check. All servers have the same result, from before their failures.
	case "down":
		s.down = true
	case "check-passed":
		f.lastCheck = accepts
	case "check-refused":
		f.lastCheck = refuses

	// The clients.
	case "clients":
		s.conns.active = 1
	case "suspicious":
		s.conns.suspicious = true
	case "unanswered":
		s.conns.unanswered = int32(n)
	default:
		t.Fatalf("unknown word %q", word)
	}
}
