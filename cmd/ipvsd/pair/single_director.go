package pair

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/doctor"
	"github.com/ipvsd/ipvsd/director/status"
)

// SingleDirector returns a function that reports whether it is certain that no failover can take a VIP from this machine.
// The running director must say that it has no cluster and has added the VIP, and there must be no cluster manager.
// The function asks the director at most once.
func SingleDirector(ctx context.Context) func(vip netip.Addr) bool {
	vips := sync.OnceValue(func() []netip.Addr {
		if mayHaveManager("/") {
			return nil
		}
		client := api.NewClient(api.DefaultSocket)
		st, err := client.StatusOf(ctx, status.Part{Director: true})
		if err != nil {
			return nil
		}
		return addedWithoutCluster(&st)
	})
	return func(vip netip.Addr) bool { return slices.Contains(vips(), vip) }
}

// mayHaveManager reports whether heartbeat, Pacemaker or keepalived runs, starts at boot, or could be hidden. root is "/".
func mayHaveManager(root string) bool {
	proc := filepath.Join(root, "proc")
	if _, err := os.Stat(filepath.Join(proc, "1/comm")); err != nil {
		return true // /proc hides the processes of other users
	}
	for _, unit := range []string{"heartbeat", "pacemaker", "pacemaker_remote", "keepalived"} {
		if isEnabled(root, unit) {
			return true
		}
	}
	return doctor.Sources{Proc: proc}.AddressManagerRuns()
}

// addedWithoutCluster returns the VIPs that a director has added, unless it may have a cluster.
func addedWithoutCluster(st *status.Status) (vips []netip.Addr) {
	if st.Cluster != nil {
		return nil
	}
	if st.Config.Error != "" {
		return nil // the file that isn't in effect may have a cluster
	}
	for _, a := range st.Addresses {
		prefix, err := netip.ParsePrefix(a.Address)
		if err == nil && a.State == status.AddressAdded && !a.Unmanaged {
			vips = append(vips, prefix.Addr())
		}
	}
	return vips
}
