package vip

import (
	"context"
	"net/netip"
	"slices"
	"time"
)

// Order is a request to Apply.
type Order struct {
	Wants []Want // all addresses that this machine must hold, as for Set
	// Granted are the wanted addresses whose lifetime is renewed. The lifetimes
	// of the others continue. Nil: all are renewed.
	Granted []netip.Addr
	// Retain are addresses that ipvsd added, that are not wanted, and that must
	// still not be removed: an earlier process left them, and it is not decided
	// yet whether to adopt them.
	Retain []netip.Addr
	// Drop are addresses to remove first, before the kernel's state is read.
	// They must not be in Wants.
	Drop []netip.Addr
}

// Apply is like Set, but waits until the unwanted addresses are removed and the
// wanted ones are added and announced once, or until that has failed. It
// returns the statuses in the order of the wants. Run must be running. An error
// is always that of ctx: the change was not finished in time, and Run continues
// with it.
func (k *Keeper) Apply(ctx context.Context, o Order) ([]Status, error) {
	k.post(o, time.Now())
	var statuses []Status
	err := k.worker.Do(ctx, func() error {
		statuses = k.applyOrder(o.Drop)
		return nil
	})
	if err != nil {
		k.wake.Set() // the loop applies it when it is free again
		return nil, err
	}
	return statuses, nil
}

// AnnounceThese announces some of the held addresses again, as soon as the ARP budget allows.
// With often, it sends the whole burst for a new address at once.
func (k *Keeper) AnnounceThese(addrs []netip.Addr, often bool) {
	k.mu.Lock()
	if k.pending.announceAgain == nil {
		k.pending.announceAgain = make(map[netip.Addr]bool, len(addrs))
	}
	for _, a := range addrs {
		k.pending.announceAgain[a] = k.pending.announceAgain[a] || often
	}
	k.mu.Unlock()
	k.wake.Set()
}

// post stores an order for the loop.
func (k *Keeper) post(o Order, now time.Time) {
	grants := make(map[netip.Addr]time.Time, len(o.Wants))
	granted := setOf(o.Granted)
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, w := range o.Wants {
		a := w.Addr.Addr()
		grants[a] = now
		if since, ok := k.pending.grants[a]; ok && o.Granted != nil && !granted[a] {
			grants[a] = since
		}
	}
	k.pending.wants, k.pending.granted, k.pending.grants = slices.Clone(o.Wants), now, grants
	k.pending.retain, k.pending.observe = slices.Clone(o.Retain), false
}

// applyOrder carries out the last order. It first removes the addresses to drop
// whose interface is known, without reading the kernel's state. The turn that
// follows removes the rest.
func (k *Keeper) applyOrder(drop []netip.Addr) []Status {
	for _, a := range drop {
		t := k.loop.tracks[a]
		if t == nil || t.status.State != Holding || !t.status.Addr.IsSingleIP() {
			continue // the kernel may remove other addresses of the subnet with it; Plan handles that
		}
		s := Step{Op: Delete, Addr: t.status.Addr, Interface: t.link.Name}
		k.loop.stable = nil
		if k.sys.Do(s) == nil { // otherwise the turn that follows tries again and reports the error
			k.log.Info("VIP changed on an interface", "step", s.String())
		}
	}
	now := time.Now()
	k.loop.reconcileAt = now
	k.turn(now)
	k.announceNew()
	k.publish(k.statuses())
	return k.Snapshot()
}

// without returns held without the addresses to retain.
func (m requests) without(held []Held) []Held {
	retain := setOf(m.retain)
	return slices.DeleteFunc(slices.Clone(held), func(h Held) bool { return h.Managed && retain[h.Addr.Addr()] })
}

func setOf(addrs []netip.Addr) map[netip.Addr]bool {
	set := make(map[netip.Addr]bool, len(addrs))
	for _, a := range addrs {
		set[a] = true
	}
	return set
}

// restart restarts the announcements that were requested.
func (m requests) restart(tracks map[netip.Addr]*track, now time.Time) {
	for a, t := range tracks {
		often, asked := m.announceAgain[a]
		switch {
		case often:
			t.schedule = schedule{next: now, pauses: burstPauses}
		case asked && t.schedule.limit == 0: // the burst goes on
			t.schedule.next = now
		case asked:
			t.schedule = schedule{next: now, limit: repairLimit * budgetsFor(len(tracks))}
		}
	}
}
