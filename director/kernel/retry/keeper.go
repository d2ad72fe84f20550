package retry

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver/host"
)

const duty worker.Duty = "retry"

// Keeper compares and repairs the filters. One goroutine calls Keep, another one Watch.
type Keeper struct {
	log      *slog.Logger
	needed   worker.Signal // a configuration has had the key
	stale    atomic.Bool   // an interface, a qdisc or a filter has changed since the last comparison
	services []netip.AddrPort
	settled  bool // the last comparison has succeeded
}

// NewKeeper returns a Keeper. Its first call of Keep also removes what an earlier process has left.
func NewKeeper(log *slog.Logger) *Keeper { return &Keeper{log: log, needed: worker.NewSignal()} }

// Keep gives the interfaces the filters that cfg needs. It makes no system call while nothing changes.
func (k *Keeper) Keep(cfg *config.Config) {
	services := servicesOf(cfg)
	same := slices.Equal(services, k.services)
	stale := k.stale.Swap(false) && len(services) > 0
	if same && k.settled && !stale {
		return
	}
	var changed bool
	var err error
	if len(services) == 0 {
		changed, err = Remove()
	} else {
		k.needed.Set()
		changed, err = apply(services)
	}
	if changed && err == nil {
		k.log.Info("filters for retry changed", "virtuals", len(services))
	}
	k.services, k.settled = services, err == nil
	duty.Report(err)
}

// Watch notes changes of the network for Keep, until ctx ends. While it can't, each call of Keep compares.
func (k *Keeper) Watch(ctx context.Context) {
	select {
	case <-k.needed:
	case <-ctx.Done():
		return
	}
	changed := func() { k.stale.Store(true) }
	watch := func(ctx context.Context) error {
		return host.WatchNetwork(ctx, changed, unix.RTNLGRP_LINK, unix.RTNLGRP_TC)
	}
	worker.Retry(ctx, watch, func(error) { changed() })
}
