package decide

import (
	"strings"
	"testing"
	"time"
)

func TestServersThatOnlyTheKernelHas(t *testing.T) {
	for _, c := range []struct{ settings, reals, want string }{
		{"not-quiescent", "new kernel=3", "3 no-verdict"},
		{"", "up, unconfigured kernel=3 busy disabled", "5, - gone"},
		{"", "new, unconfigured kernel=3 busy drained", "0 no-verdict, 0 leaving"},
		{"exclusive", "new writer, unconfigured kernel=3", "0 no-verdict, - gone"},
	} {
		t.Run(c.settings+": "+c.reals, func(t *testing.T) { newFarm(t, c.settings, c.reals).expect(t, c.want) })
	}
}

// Discovery has removed the second real server.
func TestUnlistedServer(t *testing.T) {
	for _, c := range []struct {
		settings, reals string
		ago             time.Duration
		want, why       string
	}{
		{"", "down, unconfigured kernel=3", time.Minute - 1, "0 down, 3 stand-in", "until a listed real server is up"},
		{"", "new, unconfigured kernel=3", time.Minute, "0 no-verdict, 3 stand-in", "until another real server has a check result"},
		{"", "down, unconfigured kernel=3", time.Minute, "0 down, - gone", "not in the configuration"},
		{"", "down bad-cert, unconfigured kernel=3", 0, "0 down, 3 stand-in", "until a listed real server is up"},
		{"", "down bad-cert, unconfigured kernel=3", time.Minute, "5 pooled, - gone", "not in the configuration"},
		{"", "down bad-cert, unconfigured kernel=0", 0, "5 pooled, - gone", "not in the configuration"},
		{"", "up, unconfigured kernel=3", 0, "5, - gone", "not in the configuration"},
		{"", "down, unconfigured kernel=3 agent=0", 0, "0 down, - gone", "not in the configuration"},
		{"exclusive", "down, unconfigured kernel=3 writer", 0, "- down, - gone", "not in the configuration"},
	} {
		t.Run(c.settings+": "+c.reals, func(t *testing.T) {
			f := newFarm(t, c.settings, c.reals)
			f.Reals.Change(server(2), func(r *RealServer) { r.Unlisted = start.Add(-c.ago) })
			f.expect(t, c.want)
			if got := f.Last.Reason(server(2)).Why; !strings.Contains(got, c.why) {
				t.Errorf("got %q, want %q", got, c.why)
			}
		})
	}
}

func TestNoServerIsUnlistedWithoutTime(t *testing.T) {
	f := newFarm(t, "", "down, unconfigured kernel=3")
	f.now = time.Time{}
	f.expect(t, "0 down, - gone")
}
