package status

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
)

func TestConnectionWait(t *testing.T) {
	const warning = "connections break if lb2 takes over: why"
	for _, c := range []struct {
		to      string
		states  []string // of lb2, one for each second; the last one stays
		waits   time.Duration
		warning string
	}{
		{"", []string{"complete"}, 0, ""},
		{"", []string{"failing"}, 0, warning},
		{"", []string{"receiving", "receiving", "complete"}, 2 * time.Second, ""},
		{"", []string{"receiving", "failing"}, time.Second, warning},
		{"lb2", []string{"receiving"}, time.Minute, warning},
		{"lb3", []string{"receiving"}, 0, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			wait := ConnectionWait{To: c.to, Limit: time.Minute, Every: time.Second, Cluster: func() cluster.Status {
				state := c.states[min(int(time.Since(began).Seconds()), len(c.states)-1)]
				lb2 := cluster.Member{Name: "lb2", Sync: &cluster.MemberSync{State: state, Reason: "why"}}
				return cluster.Status{Members: []cluster.Member{{Name: "lb1"}, lb2}}
			}}
			if _, warnings := wait.Run(t.Context()); warnings["lb2"] != c.warning || time.Since(began) != c.waits {
				t.Errorf("got %q after %v, want %+v", warnings, time.Since(began), c)
			}
		})
	}
}
