package director_test

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/state"
	"github.com/ipvsd/ipvsd/director/status"
)

// siteWithDrain returns a site whose first real server has asked for a drain, and the end of that.
func siteWithDrain(t *testing.T) (*site, time.Time) {
	s := runSite(t, leaversFile(""))
	s.answerEach(1, gone, passes)
	time.Sleep(3 * time.Second)
	return s, *s.firstReal().DrainStatusUntil
}

// restartAfter stops the director, calls meanwhile, and starts another with the same kernel and state directory.
func (s *site) restartAfter(t *testing.T, meanwhile func()) {
	t.Helper()
	if err := s.stop(); err != nil {
		t.Fatal(err)
	}
	s.stopChecks()
	meanwhile()
	s.boot(t, s.kernel, leaversFile(""))
}

func (s *site) storedDrains(t *testing.T) string {
	t.Helper()
	text, err := state.DrainStatus.Read(s.dir)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestDrainStatusKeepsItsEndOverRestarts(t *testing.T) {
	for name, answers := range map[string][2]checker.Result{
		"it still asks":         {gone, passes},
		"it has stopped":        {closed, closed},
		"only one check passes": {passes, closed},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, until := siteWithDrain(t)
				s.answerEach(1, answers[0], answers[1])
				for range 2 {
					s.restartAfter(t, func() { time.Sleep(time.Minute) })
				}
				s.wantAfter(time.Until(until)-time.Second, "before the end", "0 1 -", status.StateUp)
				if got := s.d.Status(t.Context()).Problems; len(got) > 0 {
					t.Errorf("got the problems %v, want none", got)
				}
				s.wantAfter(4*time.Second, "after the end", "0 1 -", status.StateDown)
				for range 2 {
					s.restartAfter(t, func() {})
				}
				s.wantAfter(0, "after further restarts", "0 1 -", status.StateDown)
			})
		})
	}
}

func TestServerThatIsBackServesRightAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := siteWithDrain(t)
		s.restartAfter(t, func() { s.answer(1, passes, 0) })
		s.wantAfter(0, "after its first checks", "1 1 -", status.StateUp)
	})
}

func TestEndedDrainHidesNoFailureAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := siteWithDrain(t)
		s.answer(1, passes, 0)
		s.wantAfter(time.Minute, "back", "1 1 -", status.StateUp)
		s.restartAfter(t, func() { s.answer(1, closed, 0) })
		s.wantAfter(0, "crashed", "0 1 -", status.StateDown)
	})
}

func TestDrainStatusOfRemovedServerIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := siteWithDrain(t)
		s.reload(edited(leaversFile(""), `{ address = "10.0.0.1" }, `, ""))
		if diff := cmp.Diff("{\n  \"version\": 1,\n  \"until\": {}\n}\n", s.storedDrains(t)); diff != "" {
			t.Errorf("the file (-want +got):\n%s", diff)
		}
	})
}

func TestStoredDrainStatus(t *testing.T) {
	const first = `{"version": 1, "until": {"192.0.2.10:80/tcp -> 10.0.0.1:80": "2000-01-01T00:10:00Z"}}`
	for _, c := range []struct {
		name, file, want string
		warns            bool
	}{
		{"format 1", first, status.StateUp, false},
		{"another server", edited(first, "10.0.0.1", "10.0.0.9"), status.StateDown, false},
		{"a later format", edited(first, `"version": 1`, `"version": 2`), status.StateDown, true},
		{"damaged", first[:40], status.StateDown, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := runSite(t, leaversFile(""))
			s.restartAfter(t, func() {
				s.answer(1, closed, 0)
				if err := os.WriteFile(state.DrainStatus.Path(s.dir), []byte(c.file), 0o600); err != nil {
					t.Fatal(err)
				}
			})
			s.wantAfter(0, c.name, "0 1 -", c.want)
			if got := strings.Contains(s.log.String(), "cannot read which real servers"); got != c.warns {
				t.Errorf("%s: a warning: got %t, want %t", c.name, got, c.warns)
			}
		})
	}
}

func TestJournalHasNoFailureAsCauseOfContinuedDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := siteWithDrain(t)
		s.restartAfter(t, func() { s.answer(1, closed, 0) })
		const want = "10.0.0.1:80 of web asked for a drain, and is draining; it counts as down at "
		if got := strings.Join(s.story(0), "\n"); !strings.Contains(got, want) {
			t.Errorf("the journal has\n%s\nwant %q in it", got, want)
		}
	})
}
