package firewall

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/nft"
)

const (
	reviewInterval = 30 * time.Second      // for changes of routes, and of policies in iptables-legacy
	settleTime     = 50 * time.Millisecond // a firewall loads its rules in many steps
)

// Keeper keeps the nftables rules that IPVS needs behind a stateful firewall. Without
// such a firewall it has no rules. One goroutine calls Keep, another one Watch.
type Keeper struct {
	log      *slog.Logger
	nftables worker.Signal // the kernel has it, so watching loads no module
	changed  worker.Signal
	rested   atomic.Pointer[time.Time] // when the next review after a change may begin

	seen      inputs
	review    time.Time
	conntrack bool
	failure   string // as last logged
}

// inputs changes when a review may have another result.
type inputs struct {
	cfg        *config.Config
	generation uint32
	legacy     string
	conntrack  bool
}

func readInputs(cfg *config.Config) inputs {
	return inputs{cfg, nft.Generation(), legacySizes(), conntrackIsOn(cfg)}
}

// NewKeeper returns a Keeper.
func NewKeeper(log *slog.Logger) *Keeper {
	k := &Keeper{log: log, nftables: worker.NewSignal(), changed: worker.NewSignal()}
	k.rested.Store(new(time.Time))
	return k
}

// Keep compares our rules with those that cfg needs behind the present firewall and
// repairs them. It reports whether net.ipv4.vs.conntrack should now be 1. Errors are
// logged once; `ipvsd doctor` says what they mean for clients.
func (k *Keeper) Keep(cfg *config.Config) (conntrack bool) {
	start := time.Now()
	now := readInputs(cfg)
	if now == k.seen && start.Before(k.review) {
		return k.conntrack
	}
	if now.generation != 0 {
		k.nftables.Set()
	}
	err := k.update(cfg, now.conntrack)
	took := time.Since(start)
	k.rested.Store(new(start.Add(10 * took))) // a large rule set that changes often stays cheap
	k.review = start.Add(max(reviewInterval, 1000*took))
	// A policy of iptables-legacy may follow its rules, and changes no size.
	if now.legacy != k.seen.legacy || err != nil && k.failure == "" {
		k.review = start
	}
	k.seen = now
	switch {
	case err == nil:
		k.failure = ""
	case err.Error() != k.failure:
		k.failure = err.Error()
		k.log.Warn("cannot update ipvsd's nftables rules for connection tracking; ipvsd doctor shows whether clients are affected",
			"err", err)
	}
	return k.conntrack
}

func (k *Keeper) update(cfg *config.Config, conntrackOn bool) error {
	rs := &ruleset{}
	if len(cfg.Virtuals) > 0 {
		var err error
		if rs, err = readRuleset(true); err != nil {
			return err
		}
	}
	var a analysis
	k.conntrack = false
	if rs.tracks {
		a = analyze(cfg, rs, readNetwork())
		k.conntrack = a.wantsConntrack() && a.conntrackIsSafe(true)
	}
	changed, err := applyTables(a.services, conntrackOn || k.conntrack && cfg.Sysctl.Manage)
	switch {
	case err != nil:
		k.conntrack = k.conntrack && a.conntrackIsSafe(false)
	case changed && rs.tracks:
		k.log.Info("nftables rules for connection tracking written, because the firewall is stateful", "table", ownTable)
	case changed:
		k.log.Info("nftables rules for connection tracking removed, because nothing needs them", "table", ownTable)
	}
	return err
}

// Changed receives a value soon after a program has changed nftables.
func (k *Keeper) Changed() <-chan struct{} { return k.changed }

// Watch feeds Changed until ctx ends. If it can't, repairs wait for the next call of Keep.
func (k *Keeper) Watch(ctx context.Context) {
	select {
	case <-k.nftables:
	case <-ctx.Done():
		return
	}
	s, err := nl.Subscribe(unix.NETLINK_NETFILTER, unix.NFNLGRP_NFTABLES)
	if err == nil {
		defer context.AfterFunc(ctx, s.Close)() // a closed socket ends Receive
		defer s.Close()
	}
	var due time.Time
	for err == nil || errors.Is(err, unix.ENOBUFS) || errors.Is(err, unix.EINTR) {
		if now := time.Now(); now.After(due) {
			pause := max(settleTime, k.rested.Load().Sub(now))
			due = now.Add(pause)
			time.AfterFunc(pause, k.changed.Set)
		}
		_, _, err = s.Receive()
	}
	if ctx.Err() == nil {
		k.log.Warn("cannot watch nftables, so ipvsd's rules are restored more slowly after a firewall reload", "err", err)
	}
}
