package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
)

const notAsked = "cannot send or answer a query for the active director on the VIPs' network"

// probeTargets returns the VIPs of a group that are probed on an interface.
func (w *prober) probeTargets(group, face string) []probeTarget {
	if w.holders == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(w.network.probes[group]), func(q probeTarget) bool { return q.link.Name != face })
}

// askHolder asks the process of another director whether it holds the VIPs of a group.
func (w *prober) askHolder(a core.AskHolder) {
	for _, q := range w.probeTargets(a.Group, a.Interface) {
		err := w.holders.Ask(vip.HolderFrame{Link: q.link.Index, MAC: a.MAC, Addr: q.addr})
		if err == nil && a.Probe {
			err = w.holders.Probe(q.link, q.addr, a.MAC)
		}
		if err != nil && q.link.Carrier {
			w.warnOnce(notAsked, "interface", q.link.Name, "err", err)
		}
	}
}

// handleHolderFrame answers a holder query, or passes an answer to the core. The loop itself
// answers, so that a process whose loop hangs doesn't.
func (w *prober) handleHolderFrame(f vip.HolderFrame, lifetime func(group string) time.Duration) {
	group, ours := w.network.groups[f.Addr]
	i := slices.IndexFunc(w.network.probes[group], func(q probeTarget) bool { return q.link.Index == f.Link })
	if !ours || i < 0 || slices.Contains(w.network.own, f.MAC) {
		return
	}
	link := w.network.probes[group][i].link
	if f.Readiness {
		w.handleReadinessFrame(f, group, link)
		return
	}
	if f.Answer {
		from, signed := w.holders.Verify(f, w.holderKeys())
		w.push(core.HolderAnswered{Group: group, Interface: link.Name, MAC: from, Lifetime: f.Lifetime, Unsigned: !signed})
		return
	}
	f.Answer, f.Lifetime = true, lifetime(group)
	if err := w.holders.Send(f.Signed(link.MAC, w.holderKeys()[0])); err != nil {
		w.warnOnce(notAsked, "interface", link.Name, "err", err)
	}
}

// holderKeys returns the cluster keys, the one that signs first. A cluster without a key signs with an empty one.
func (w *prober) holderKeys() (keys [][]byte) {
	for _, k := range w.keyring.Keys() {
		keys = append(keys, k[:])
	}
	if keys == nil {
		return [][]byte{nil}
	}
	return keys
}

// examine returns a function that finds out whether a machine or only a switch answers for the VIPs of a group, or nil.
// Any goroutine may call it, and the loop must call its result. Examinations would count each other's answers, so a
// group has one at a time.
func (w *prober) examine(a core.Examine) func(context.Context) (report func()) {
	targets, p := w.probeTargets(a.Group, a.Interface), w.probes[a.Group]
	if len(targets) == 0 || p == nil || p.examining {
		return nil
	}
	q := targets[0]
	if i := slices.IndexFunc(targets, func(q probeTarget) bool { return q.addr == p.answered }); i >= 0 {
		q = targets[i]
	}
	p.examining = true
	return func(ctx context.Context) func() {
		ping, machine, err := vip.Examine(ctx, q.link, q.addr, a.MAC)
		return func() {
			p.examining = false
			if err != nil {
				w.warnOnce(notProbed, "interface", q.link.Name, "err", err)
			} else if w.probes[a.Group] == p {
				w.push(core.Examined{Group: a.Group, Ping: ping, Machine: machine})
			}
		}
	}
}
