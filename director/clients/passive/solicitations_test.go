package passive

import (
	"net/netip"
	"testing"
	"time"
)

func TestOneSolicitationForEachNextHop(t *testing.T) {
	s := solicitations{last: map[netip.Addr]time.Duration{}}
	router := netip.MustParseAddr("10.0.0.1")
	if !s.allow(router, 0) || s.allow(router, solicitPause-1) || !s.allow(router.Next(), solicitPause-1) || !s.allow(router, solicitPause) {
		t.Errorf("asked at %v", s.sent)
	}
}

func TestOnlySlowProbesCauseSolicitations(t *testing.T) {
	for _, c := range []struct {
		server string
		after  time.Duration
		want   int
	}{
		{"confirming", solicitAfter, 1},
		{"confirming", solicitAfter - 1, 0},
		{"unverified verifying", solicitAfter, 0},
	} {
		withServers(t, c.server, func(t *testing.T, f *farm, _ *server) {
			f.solicitNextHops(t.Context(), testNow+c.after)
			f.running.Wait()
			if got := len(f.solicited); got != c.want {
				t.Errorf("after %v: got %d solicitations, want %d", c.after, got, c.want)
			}
		})
	}
}
