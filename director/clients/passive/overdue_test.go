package passive

import (
	"testing"
	"time"
)

func TestOverdue(t *testing.T) {
	for _, c := range []struct {
		server    string
		meanwhile func(*farm, *server)
		want      bool
	}{
		{"suspicious", func(*farm, *server) {}, true},
		{"suspicious", func(f *farm, s *server) { f.startOverdueTimer(s, testNow+time.Millisecond) }, true},
		{"suspicious", func(_ *farm, s *server) { s.conns.addProgress(1) }, false},
		{"suspicious", func(_ *farm, s *server) { s.reals = nil }, false},
		{"serving", func(_ *farm, s *server) { s.conns.suspicious = true }, false},
	} {
		withServers(t, c.server, func(t *testing.T, f *farm, s *server) {
			f.startOverdueTimer(s, testNow)
			c.meanwhile(f, s)
			f.suspectOverdue(testNow + overdueAfter)
			if s.overdue != c.want {
				t.Errorf("got %t, want %t", s.overdue, c.want)
			}
		})
	}
}
