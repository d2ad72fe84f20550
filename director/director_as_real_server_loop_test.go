package director_test

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/round/decide"
)

// TestWeightsFollowTheRole runs a director that is also the real server web1.
func TestWeightsFollowTheRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake, checks, kernel := &fakeCluster{groupsChanged: make(chan struct{}, 1)}, newFakeChecks(), ipvstest.New()
		role := func(s core.State) {
			fake.mu.Lock()
			defer fake.mu.Unlock()
			fake.groups = []cluster.GroupRole{{VIPs: []netip.Addr{webKey.Addr.Addr()}, State: s}}
			fake.groupsChanged <- struct{}{}
		}
		want := func(when string, want map[string]uint32) {
			t.Helper()
			synctest.Wait()
			have, err := kernel.ReadState(context.Background())
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, weights(have[webKey])); diff != "" {
				t.Errorf("%s: weights (-want +got):\n%s", when, diff)
			}
		}
		d := director.New(webConfig(true), director.Options{
			Kernel: kernel, Checks: checks, Cluster: fake, SysctlRoot: t.TempDir(), Log: slog.New(slog.DiscardHandler),
			OwnAddresses: func() (map[netip.Addr]bool, error) { return map[netip.Addr]bool{web1.Addr(): true}, nil },
		})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		role(core.Standby)
		go func() { done <- d.Run(ctx) }()
		checks.say(pair(web1), checker.Up, "status 200")
		checks.say(pair(web2), checker.Up, "status 200")
		alone, both := map[string]uint32{web1.String(): 3, web2.String(): 0}, map[string]uint32{web1.String(): 3, web2.String(): 5}
		want("standby", alone)
		if r := d.Status(ctx).Virtuals[0].Reals[1]; r.WeightReason != decide.StandbyReason || !r.Spare {
			t.Errorf("status on the standby: %+v", r)
		}
		checks.say(pair(web1), checker.Down, "connection refused")
		want("standby whose own check fails", alone)
		checks.say(pair(web1), checker.Up, "status 200")
		role(core.Active)
		want("active", both)
		if r := d.Status(ctx).Virtuals[0].Reals[1]; r.WeightReason != "" || r.Spare {
			t.Errorf("status on the active director: %+v", r)
		}

		// The VIPs move to another director because this one stops.
		role(core.Standby)
		cancel()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		want("stopped", alone)
	})
}
