package problems

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/status"
)

// statusWith returns a diagnosed status of lb1, whose virtual service has these real servers.
func statusWith(reals ...status.Real) status.Status {
	s := status.Status{
		Cluster:  &cluster.Status{Name: "lb1", Members: []cluster.Member{{Name: "lb2", State: "alive"}}},
		Virtuals: []status.Virtual{{Name: "web", Serving: true, Reals: reals}},
	}
	s.Diagnose(time.Now())
	return s
}

func TestDrainThatOneDirectorHasMissed(t *testing.T) {
	const addr = "10.0.0.1:80"
	until := time.Unix(2e9, 0)
	down := status.Real{Address: addr, State: status.StateDown}
	up := status.Real{Address: addr, State: status.StateUp}
	leaves := status.Real{Address: addr, State: status.StateUp, AgentDrains: true, DrainStatusUntil: &until}
	for _, c := range []struct {
		name        string
		here, there status.Real
		drains      []Drain // there
		want        string
	}{
		{"missed here", down, leaves, []Drain{{"web", addr, until}}, "draining, 0 problems"},
		{"missed there", leaves, down, nil, "draining, 0 problems"},
		{"missed by both", down, down, nil, "down, 2 problems"},
		{"back here", up, leaves, []Drain{{"web", addr, until}}, "up, 0 problems"},
		{"down only there", up, down, nil, "up, 1 problems"},
		{"another virtual service", down, down, []Drain{{"mail", addr, until}}, "down, 2 problems"},
		{"another real server", down, down, []Drain{{"web", "10.0.0.2:80", until}}, "down, 2 problems"},
	} {
		synctest.Test(t, func(t *testing.T) {
			other := &Exchange{
				Own:    func() []status.Problem { return statusWith(c.there).Problems },
				Drains: func() []Drain { return c.drains },
			}
			s := statusWith(c.here)
			(&Exchange{Peers: onePeer{other.Answer}}).AddTo(&s)
			r := &s.Virtuals[0].Reals[0]
			if got := fmt.Sprintf("%s, %d problems", r.ShownState(), len(s.Problems)); got != c.want {
				t.Errorf("%s: got %q, want %q", c.name, got, c.want)
			}
			if r.LeavesByItself() && !r.DrainStatusUntil.Equal(until) {
				t.Errorf("%s: the drain ends at %v, want %v", c.name, r.DrainStatusUntil, until)
			}
		})
	}
}

func TestManyDrainsFitOnTheirPages(t *testing.T) {
	for all, want := range map[int]int{30: 30, 31: 31, 500: maxDrainPages * drainsPerPage} {
		var drains []Drain
		var reals []status.Real
		for i := range all {
			addr := fmt.Sprint("10.0.0.1:", i)
			drains = append(drains, Drain{"web", addr, time.Unix(2e9, 0)})
			reals = append(reals, status.Real{Address: addr, State: status.StateDown})
		}
		synctest.Test(t, func(t *testing.T) {
			other := &Exchange{Own: func() []status.Problem { return nil }, Drains: func() []Drain { return drains }}
			s := statusWith(reals...)
			(&Exchange{Peers: onePeer{other.Answer}}).AddTo(&s)
			leaving := slices.DeleteFunc(reals, func(r status.Real) bool { return !r.LeavesByItself() })
			if len(leaving) != want {
				t.Errorf("of %d drains, %d have arrived, want %d", all, len(leaving), want)
			}
		})
	}
}
