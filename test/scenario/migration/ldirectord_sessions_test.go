package migration

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// The second server fails its check with 404, which is how operators let sessions finish.
func TestLdirectordMovesSessionsOfBrokenServer(t *testing.T) {
	for name, fail := range map[string]func(*lab.Web){
		"502":   func(w *lab.Web) { w.Page(farm.TestPage, 502, "") },
		"hangs": func(w *lab.Web) { w.Hang(farm.TestPage) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newDeathFarm(t, direct)
			before := f.startSticky("\tcleanstop=no\n")
			fail(f.web[0])
			f.web[1].Page(farm.TestPage, 404, "")
			f.browse(15 * time.Second)
			if got := f.visit(); !slices.Equal(got, before) {
				t.Errorf("after 15 s, the users are on %q, want %q", got, before)
			}
			f.browse(25 * time.Second)
			wantMoved(t, "web1", before, f.visit())
			scenario.Says(t, scenario.Shielded(f.Host), "192.168.0.102:80")
			if log := f.read(defaultLdLog); strings.Count(log, "Quiescent real server: 192.168.0.102") != 1 {
				t.Errorf("want one line about the second server's weight 0:\n%s", log)
			}

			pid := f.pid("ldirectord")
			f.kill(pid, syscall.SIGKILL)
			lab.Eventually(t, "the daemon has ended", func() bool { return hasEnded(pid) })
			f.want(0, "ipvsd ldirectord-daemons end") // as the package's removal does
			if left := scenario.Shielded(f.Host); left != "" {
				t.Errorf("%s still has a shield", left)
			}
		})
	}
}

func TestLdirectordDrainMovesSessionsOnlyOnRequest(t *testing.T) {
	f := newDeathFarm(t, direct)
	before := f.startSticky("")
	const drain = "ipvsd drain 192.168.0.101 --socket /run/ipvsd-ldirectord/ldirectord.cf.sock"
	f.want(0, drain)
	if got := f.visit(); !slices.Equal(got, before) {
		t.Errorf("during a drain, the users are on %q, want %q", got, before)
	}
	f.want(0, drain+" --move-sessions")
	wantMoved(t, "web1", before, f.visit())
}
