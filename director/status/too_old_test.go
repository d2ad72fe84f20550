package status

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
)

// The fingerprint of an old release may differ although the files are equal.
func TestTooOldDirectorHasOneProblem(t *testing.T) {
	old := cluster.Member{Name: "lb2", State: "alive", TooOld: true, Skew: true}
	s := Status{Cluster: &cluster.Status{Name: "lb1", Members: []cluster.Member{old}}}
	s.Diagnose(time.Now())
	if len(s.Problems) != 1 || s.Problems[0].Code != "director_too_old" || !strings.Contains(s.Problems[0].Cure, "to 0.11 first") {
		t.Errorf("got %+v, want only director_too_old, with the upgrade to 0.11 as its cure", s.Problems)
	}
}
