package cluster

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/cluster/vip"
)

const never = time.Duration(1<<63 - 1)

const notProbed = "sending an ARP probe or neighbor solicitation failed"

// queryFunc sends an ARP request or a neighbor solicitation, see vip.NeighborWatcher.Query.
type queryFunc func(l vip.Link, addr, from netip.Addr) error

// prober asks the neighbors and the processes of other directors who has the VIPs.
type prober struct {
	*env
	query   queryFunc
	holders *vip.HolderSocket // nil if a test replaces the host
	keyring *gossip.Keyring
	network *localNetwork     // only read
	probes  map[string]*probe // that the core requested, by group
}

// probe sends ARP probes or neighbor solicitations for the VIPs of one group.
type probe struct {
	every  time.Duration
	at     time.Duration      // when the next probes are due
	silent map[netip.Addr]int // consecutive probes without an answer

	answered  netip.Addr // the VIP of the last answer
	examining bool
}

// maxUnanswered is how many consecutive probes of one VIP may remain unanswered
// before the answers of the other VIPs of its group are only partial ones.
const maxUnanswered = 2

// claimPause is the minimum time between two announcements of other machines
// that the core receives for a group that this director holds. The core defends
// the VIPs each time. RFC 5227 warns of machines that do so against each other
// without end, and any machine on the segment can forge announcements from any
// number of MAC addresses. Adverts also show that two directors hold a group.
const claimPause = 100 * time.Millisecond

// probe starts, pauses or stops the probes for the VIPs of a group.
func (w *prober) probe(a core.Probe, now time.Duration) {
	if a.Every <= 0 && !a.Paused {
		delete(w.probes, a.Group)
		return
	}
	p := w.probes[a.Group]
	if p == nil {
		p = &probe{at: never, silent: make(map[netip.Addr]int)}
		w.probes[a.Group] = p
	}
	switch {
	case a.Paused:
		p.at = never
	case p.at == never:
		p.at = now
	default:
		p.at = min(p.at, now+a.Every)
	}
	p.every = a.Every
}

func (w *prober) next() time.Duration {
	at := never
	for _, p := range w.probes {
		at = min(at, p.at)
	}
	return at
}

// ask sends the probes that are due. The core must have all earlier answers by then.
func (w *prober) ask(now time.Duration) {
	for _, name := range sortedKeys(w.probes) {
		p := w.probes[name]
		if now < p.at {
			continue
		}
		p.at = max(p.at+p.every, now+p.every/2)
		failed := make(map[string]bool)
		for _, q := range w.network.probes[name] {
			if err := w.query(q.link, q.addr, netip.Addr{}); err != nil {
				failed[q.link.Name] = true
				w.warnOnce(notProbed, "interface", q.link.Name, "err", err)
				continue
			}
			p.silent[q.addr]++
		}
		for _, face := range w.network.interfaces(name) {
			if !failed[face] { // a probe that was not sent cannot remain unanswered
				w.push(core.Asked{Group: name, Interface: face})
			}
		}
	}
}

// answered handles the answer to a probe for a VIP of a group.
func (w *prober) answered(group string, c vip.Announcement) {
	p := w.probes[group]
	if p == nil {
		return
	}
	p.silent[c.Addr], p.answered = 0, c.Addr
	partial := false
	for _, n := range p.silent {
		partial = partial || n > maxUnanswered
	}
	w.push(core.Answered{Group: group, Interface: c.Interface, MAC: c.MAC, Partial: partial})
}

// claimed handles another machine that announces a VIP of a held group.
func (h *heldGroups) claimed(group string, c vip.Announcement) {
	if le := h.leases[group]; le.claimedAt == 0 || h.now() >= le.claimedAt+claimPause {
		le.claimedAt, le.defenses = h.now(), 0
		h.push(core.Claimed{Group: group, MAC: c.MAC})
	}
}

// announce announces the VIPs of a group again. For a defense, defend does so for those that are claimed.
func (h *heldGroups) announce(a core.Announce) {
	switch le := h.leases[a.Group]; {
	case le != nil && a.Kind == core.Defend:
		le.defenses, le.defended = 1, make(map[netip.Addr]int)
	case le != nil && a.Kind == core.DefendTwice:
		le.defenses, le.defended = 2, make(map[netip.Addr]int)
	case le != nil && a.Kind == core.AfterStranger:
		h.host.AnnounceThese(slices.Collect(maps.Keys(le.contested)), false)
		clear(le.contested)
	default:
		h.host.AnnounceThese(h.addrs(a.Group), true)
	}
}

// defend announces a VIP that another machine claims, if the core wants that.
func (h *heldGroups) defend(group string, a netip.Addr) {
	le := h.leases[group]
	if le == nil {
		return
	}
	le.contested[a] = true
	if le.defended[a] < le.defenses {
		le.defended[a]++
		h.host.AnnounceThese([]netip.Addr{a}, false)
	}
}
