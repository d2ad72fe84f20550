package director_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/override"
)

// sharedCluster has a group with holders = "all".
type sharedCluster struct{ fakeCluster }

func (*sharedCluster) Snapshot() member.Snapshot {
	return member.Snapshot{Cluster: &cluster.Status{
		Name: "lb1", Members: []cluster.Member{{Name: "lb1"}, {Name: "lb2"}},
		Groups: []cluster.GroupStatus{{Name: "edge", Holders: []string{"lb1", "lb2"}}},
	}}
}

// Only a move may use the minute that the control socket allows.
func TestWithdrawGivesUpOnAStuckLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := director.New(webConfig(true), director.Options{ // it doesn't run
			Kernel: ipvstest.New(), Checks: newFakeChecks(), Cluster: &sharedCluster{}, Log: slog.New(slog.DiscardHandler),
		})
		for _, wish := range []override.Action{override.Withdraw, override.Announce} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			began := time.Now()
			a := d.Withdraw(ctx, override.DirectorRequest{Wish: wish})
			if took := time.Since(began); took != 8*time.Second || !strings.Contains(a.Error, "does not respond") {
				t.Errorf("%s: %q after %v", wish, a.Error, took)
			}
			cancel()
		}
	})
}
