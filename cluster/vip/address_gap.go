package vip

import (
	"errors"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// While an interface lacks its own address, the machine sends health checks and ARP requests from a VIP. Real servers with
// direct routing have the VIP too, so they never answer. This file keeps that from lasting longer than the gap itself.

// maxExcuse is for how long a gap excuses failed health checks. After that it could hide a dead real server for ever.
const maxExcuse = 30 * time.Second

// gap is the last time in which an interface with VIPs lacked its own address.
type gap struct{ from, to time.Time } // to is zero while it lasts

// Excuse returns why a health check that began at this time and has failed says nothing about the real server, or "".
func (k *Keeper) Excuse(began time.Time) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	if g := k.gap; !g.from.IsZero() && began.Sub(g.from) < maxExcuse && (g.to.IsZero() || began.Before(g.to)) {
		return "this director's own IP address was missing during the check"
	}
	return ""
}

// trackGap records which interfaces lack their own address now. corrected are those on which a VIP has just stopped being
// ahead of it: their gap may have been too short to be seen.
func (k *Keeper) trackGap(kernel KernelState, lacking, corrected []string) {
	back := slices.DeleteFunc(k.loop.lacking, func(name string) bool { return slices.Contains(lacking, name) })
	back = append(back, corrected...)
	k.loop.lacking = lacking
	if len(lacking)+len(back) == 0 {
		return
	}
	slices.Sort(back)
	for _, name := range slices.Compact(back) {
		if link, ok := kernel.Link(name); ok {
			if err := k.sys.RetryNeighbors(link); err != nil {
				k.log.Warn("cannot retry ARP for the neighbors of an interface", "interface", name, "err", err)
			}
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	now := time.Now()
	if k.gap.from.IsZero() || !k.gap.to.IsZero() {
		k.gap = gap{from: now}
	}
	if len(lacking) == 0 {
		k.gap.to = now
	}
}

// RetryNeighbors removes the entries of neighbors that have not answered yet. The kernel would ask again only after a second.
func (k *linux) RetryNeighbors(l Link) error {
	list, err := host.NeighborsOn(l.Index)
	if errors.Is(err, netlink.ErrDumpInterrupted) {
		err = nil // those that the list lacks only wait longer
	}
	for _, n := range list {
		if n.State != netlink.NUD_INCOMPLETE {
			continue
		}
		if failed := netlink.NeighDel(&n); !errors.Is(failed, unix.ENOENT) {
			err = errors.Join(err, failed)
		}
	}
	return err
}
