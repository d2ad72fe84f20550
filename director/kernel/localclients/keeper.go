// Package localclients keeps the routing rules that let programs on a director reach its virtual services with dr and tun.
//
// Such a program would get the VIP as its source, and the kernel would drop answers that come from an address of its own.
// Both follow from the table "local". So lookups for the ports of these services get a table in which the VIP is remote:
//
//	0:     not iif lo to VIPS lookup local
//	32762: ipproto tcp nop
//	32764: iif lo to VIP ipproto tcp dport 80 lookup 4951
//	32765: lookup local
//
// The first rule replaces that of the kernel. It must be the only one in front, because a rule that someone adds without
// a priority gets that of the second rule, less one. The nop makes the kernel read the ports of an answer when it validates
// its source. The first or the last rule alone is enough to serve other machines.
//
// The rules last as long as the IPVS table. They have the kernel's protocol, which network managers leave alone.
package localclients

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

const (
	duty worker.Duty = "local_clients"

	// settleTime lets another program finish a series of changes, such as moving the rule for the table "local".
	settleTime = 50 * time.Millisecond

	// compareEvery is for the changes that Watch doesn't get: those of our routes, and of most others.
	compareEvery = 5 * time.Second
)

var families = []table.Family{table.IPv4, table.IPv6}

// Keeper compares and repairs the rules and their routes. One goroutine calls Keep, another one Watch.
type Keeper struct {
	log     *slog.Logger
	needed  worker.Signal // a configuration has had the key
	changed worker.Signal
	stale   atomic.Bool // the network has changed since the last comparison

	// As at the last comparison:
	cfg      *config.Config
	machine  machine
	onlyHere map[table.ServiceKey]bool
	failed   bool
	time     time.Time
}

// NewKeeper returns a Keeper. Its first call of Keep also removes what an earlier process has left.
func NewKeeper(log *slog.Logger) *Keeper {
	return &Keeper{log: log, needed: worker.NewSignal(), changed: worker.NewSignal()}
}

// Keep gives the kernel the rules that cfg needs with the weights in d. The status shows what it can't do.
// Without the key, it reads the kernel only once for each configuration.
func (k *Keeper) Keep(cfg *config.Config, d decide.Decision) {
	var virtuals []config.Virtual
	if cfg.Director.LocalClients {
		virtuals = cfg.Virtuals
		k.needed.Set()
	}
	if k.isUpToDate(cfg, virtuals, d) {
		return
	}
	err := k.compare(virtuals, d)
	k.cfg, k.failed, k.time = cfg, err != nil, time.Now()
	if err != nil {
		err = errors.New(strings.ReplaceAll(err.Error(), "\n", "; ")) // a problem has one line
	}
	duty.Report(err)
}

// isUpToDate reports whether the last comparison still counts. It clears stale.
func (k *Keeper) isUpToDate(cfg *config.Config, virtuals []config.Virtual, d decide.Decision) bool {
	stale := k.stale.Swap(false) || time.Since(k.time) >= compareEvery
	sameWeights := maps.Equal(k.onlyHere, k.machine.servedOnlyHere(virtuals, d))
	mayDiffer := stale && (len(virtuals) > 0 || k.failed)
	return cfg == k.cfg && sameWeights && !mayDiffer
}

func (k *Keeper) compare(virtuals []config.Virtual, d decide.Decision) (err error) {
	if len(virtuals) > 0 {
		if k.machine, err = readMachine(); err != nil {
			return err
		}
	}
	k.onlyHere = k.machine.servedOnlyHere(virtuals, d)
	for _, family := range families {
		want, obstacles := k.machine.plan(family, virtuals, k.onlyHere)
		changed, failure := apply(family, want)
		if changed {
			k.log.Info("routing rules for local clients changed", "family", family)
		}
		err = errors.Join(err, failure, obstacles)
	}
	return err
}

// Changed receives a value soon after a change of the network. The caller should then call Keep.
func (k *Keeper) Changed() <-chan struct{} { return k.changed }

// Watch feeds Changed until ctx ends.
func (k *Keeper) Watch(ctx context.Context) {
	select {
	case <-k.needed:
	case <-ctx.Done():
		return
	}
	changed := func() {
		if !k.stale.Swap(true) {
			time.AfterFunc(settleTime, k.changed.Set)
		}
	}
	watch := func(ctx context.Context) error {
		return host.WatchNetwork(ctx, changed, unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_NETCONF,
			unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV4_RULE,
			unix.RTNLGRP_IPV6_IFADDR, unix.RTNLGRP_IPV6_ROUTE, unix.RTNLGRP_IPV6_RULE)
	}
	worker.Retry(ctx, watch, func(error) { changed() })
}

// Remove restores the kernel's own rule, and reports whether there were rules of a Keeper.
func Remove() (removed bool, err error) {
	for _, family := range families {
		changed, failure := apply(family, routing{})
		removed, err = removed || changed, errors.Join(err, failure)
	}
	return removed, err
}
