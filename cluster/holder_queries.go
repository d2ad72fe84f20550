package cluster

import (
	"cmp"
	"slices"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
)

const notAsked = "sending a holder query or its answer failed"

// probeTargets returns the VIPs of a group that are probed on an interface.
func (l *loop) probeTargets(group, face string) []probeTarget {
	if l.holders == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(l.network.probes[group]), func(q probeTarget) bool { return q.link.Name != face })
}

// askHolder asks the process of another director whether it holds the VIPs of a group.
func (l *loop) askHolder(a core.AskHolder) {
	for _, q := range l.probeTargets(a.Group, a.Interface) {
		err := l.holders.Ask(vip.HolderFrame{Link: q.link.Index, MAC: a.MAC, Addr: q.addr})
		if err == nil && a.Probe {
			err = l.holders.Probe(q.link, q.addr, a.MAC)
		}
		if err != nil && q.link.Carrier {
			l.warnOnce(notAsked, "interface", q.link.Name, "err", err)
		}
	}
}

// handleHolderFrame answers a holder query, or passes an answer to the core. The loop itself
// answers, so that a process whose loop hangs doesn't.
func (l *loop) handleHolderFrame(f vip.HolderFrame) {
	group, ours := l.network.groups[f.Addr]
	i := slices.IndexFunc(l.network.probes[group], func(q probeTarget) bool { return q.link.Index == f.Link })
	if !ours || i < 0 || slices.Contains(l.network.own, f.MAC) {
		return
	}
	link := l.network.probes[group][i].link
	if f.Answer {
		from, signed := l.holders.Verify(f, l.holderKeys())
		l.push(core.HolderAnswered{Group: group, Interface: link.Name, MAC: from, Lifetime: f.Lifetime, Unsigned: !signed})
		l.flush()
		return
	}
	f.Answer, f.Lifetime = true, 0
	if le := l.holding.leases[group]; le != nil {
		f.Lifetime = le.lifetime
	} else if l.holding.leftovers[group] != nil { // after a restart
		f.Lifetime = cmp.Or(l.opts.Core.Timers, core.Standard).Lifetime
	}
	if err := l.holders.Send(f.Signed(link.MAC, l.holderKeys()[0])); err != nil {
		l.warnOnce(notAsked, "interface", link.Name, "err", err)
	}
}

// holderKeys returns the cluster keys, the one that signs first. A cluster without a key signs with an empty one.
func (l *loop) holderKeys() (keys [][]byte) {
	for _, k := range l.Keyring().Keys() {
		keys = append(keys, k[:])
	}
	if keys == nil {
		return [][]byte{nil}
	}
	return keys
}

// examine finds out in the background whether a machine or only a switch answers for the
// VIPs of a group. Examinations would count each other's answers, so a group has one at a time.
func (l *loop) examine(a core.Examine) {
	targets, p := l.probeTargets(a.Group, a.Interface), l.probes[a.Group]
	if len(targets) == 0 || p == nil || p.examining {
		return
	}
	q := targets[0]
	if i := slices.IndexFunc(targets, func(q probeTarget) bool { return q.addr == p.answered }); i >= 0 {
		q = targets[i]
	}
	p.examining = true
	ctx := l.ctx
	l.tasks.Go(func() {
		ping, machine, err := vip.Examine(ctx, q.link, q.addr, a.MAC)
		l.post(func(l *loop) {
			p.examining = false
			if err != nil {
				l.warnOnce(notProbed, "interface", q.link.Name, "err", err)
			} else if l.probes[a.Group] == p {
				l.push(core.Examined{Group: a.Group, Ping: ping, Machine: machine})
				l.flush()
			}
		})
	})
}
