package status

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
)

func TestFullTrackingComesFirst(t *testing.T) {
	closedPort := &cluster.Status{Details: []cluster.Problem{{Kind: "tcp", Text: "open port 7946"}}}
	full := Status{Cluster: closedPort, Doctor: &Doctor{Error: "full", Outages: []Outage{{Check: "conntrack-full"}}}}
	full.Diagnose(time.Now())
	other := Status{Cluster: closedPort}
	other.Diagnose(time.Now())
	other.AddProblems("lb1", full.Problems, 0)
	for name, s := range map[string]Status{"the full director": full, "the other one": other} {
		if got, want := s.Problems[0].Kind, "conntrack-full"; got != want {
			t.Errorf("%s: the first problem is %s, want %s", name, got, want)
		}
		if got := s.Problems[1].Cure; got != trackingCure {
			t.Errorf("%s: the cure for the port is %q, want %q", name, got, trackingCure)
		}
	}
}
