package cluster

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
)

// A director that has lost its own address or a route probably can't serve, but may serve better than none. So its priority
// is 0, and it is faulty only while an intact director is there to serve instead. With its address it may have lost the
// cluster's messages, too. Then ARP shows whether such a director is there.

const (
	lossGrace  = 400 * time.Millisecond // for a network manager to put things back, and for the others to report the same loss
	lossHeard  = 300 * time.Millisecond // messages or answers that arrive again may be the first sign that the loss is over
	lossProbe  = 250 * time.Millisecond // between two ARP requests
	lossAnswer = 300 * time.Millisecond // how long an answer counts
	lossWeigh  = 50 * time.Millisecond  // between two decisions
)

// lostNetwork is what this director knows about the own addresses and routes that it has lost.
type lostNetwork struct {
	vip.Losses
	intact   vip.KernelState              // before the losses
	groups   map[string]*loss             // those that have one
	heard    map[string]time.Duration     // when each director's last message arrived during a loss
	answered map[netip.Addr]time.Duration // when another machine last answered for an address during a loss
	at       time.Duration                // when ARP requests are due
	turn     int                          // selects the VIP that is asked for
}

// loss is the state of a group for which something is missing.
type loss struct {
	text    string
	since   time.Duration
	heirs   []witness     // the intact directors when the loss began, if this one held the group; without a link: not a neighbor
	yielded time.Duration // when this director gave up the group without a message; 0: it has not
	unheard time.Duration // when no intact director was heard, most recently
	noHeir  time.Duration // when none of the heirs answered, most recently
	faulty  bool
}

// survey returns the local network for the kernel's last state, and finds the losses.
func (l *loop) survey() localNetwork {
	f, n := l.kernelState, &l.lost
	p := newLocalNetwork(f, l.keepInterfaces())
	var wants []vip.Want
	for _, g := range l.opts.Groups {
		wants = append(wants, p.wants[g.Name]...)
	}
	texts, old := n.Update(f, wants), n.groups
	n.groups = nil
	for _, g := range l.opts.Groups {
		text := ""
		for _, w := range p.wants[g.Name] {
			text = cmp.Or(text, texts[w.Addr.Addr()])
		}
		if text = cmp.Or(text, l.lostListenAddress(p.wants[g.Name])); text == "" {
			continue
		}
		if n.groups == nil {
			n.groups = map[string]*loss{}
		}
		s := old[g.Name]
		if s == nil {
			s = &loss{since: l.now(), heirs: l.heirs(g.Name)}
		}
		if s.text != text {
			s.text = text
			l.log.Warn("this director serves only if no other one can", "group", g.Name, "reason", text)
		}
		n.groups[g.Name] = s
		for _, h := range s.heirs {
			p.listen(h.link, h.addr)
		}
	}
	for name, s := range old {
		delete(l.history.notes, lossNote+name)
		if n.groups[name] == nil {
			l.log.Info("own address and routes are back", "group", name, "after", (l.now() - s.since).Round(time.Millisecond))
		}
	}
	if n.groups == nil {
		n.intact, n.heard, n.answered = f, nil, nil
	} else {
		l.keepWitnesses(&p)
	}
	if n.groups != nil && n.heard == nil {
		n.heard, n.answered = map[string]time.Duration{}, map[netip.Addr]time.Duration{}
	}
	for name, s := range n.groups {
		p.faults[name] = append(p.faults[name], core.Fault{Name: "network", Text: s.text, Weight: core.LastResort})
		l.history.notes[lossNote+name] = note{text: name + ": " + s.text + ", so this director serves only if no other one can", lasting: true}
	}
	l.dirty = true
	return p
}

// Excuse is vip.Keeper.Excuse for the VIPs that this director holds.
func (n *Node) Excuse(began time.Time) string {
	if m, ok := n.host.(machine); ok {
		return m.Excuse(began)
	}
	return ""
}

// lossNote begins the key of a group's note.
const lossNote = "loss "

// keepInterfaces returns the options, with the last interface for each VIP that names none and can't find it now.
func (l *loop) keepInterfaces() Options {
	o, f := l.opts, l.kernelState
	o.Groups = slices.Clone(o.Groups)
	for i, g := range o.Groups {
		last := map[netip.Addr]string{}
		for _, w := range l.network.wants[g.Name] {
			last[w.Addr.Addr()] = w.Interface
		}
		o.Groups[i].Addresses = slices.Clone(g.Addresses)
		for j, w := range g.Addresses {
			a := w.Addr.Addr()
			if _, exists := f.Link(last[a]); w.Interface != "" || !exists {
				continue
			}
			if _, err := f.InterfaceForPrefix(w.Addr); err != nil || l.lost.Stays(f, a, last[a]) {
				o.Groups[i].Addresses[j].Interface = last[a]
			}
		}
	}
	return o
}

// keepWitnesses keeps asking the neighbors that were witnesses, although their subnet or route is gone. Without an answer,
// no director could take over.
func (l *loop) keepWitnesses(p *localNetwork) {
	for _, w := range l.network.witnesses {
		link, _ := l.kernelState.Link(w.link.Name)
		i := slices.IndexFunc(p.witnesses, func(o witness) bool { return o.addr == w.addr })
		w.link, w.from = link, source(l.kernelState, link, w.addr)
		switch {
		case !link.Ethernet:
			continue
		case i >= 0 && !p.witnesses[i].link.Ethernet:
			p.witnesses[i] = w
		case i < 0 && len(l.opts.Witnesses) == 0 && len(p.witnesses) < core.MaxWitnesses:
			p.witnesses = append(p.witnesses, w)
		default:
			continue
		}
		p.listen(link, w.addr)
	}
}

// lostListenAddress describes the loss if the interface of one of these VIPs had the cluster's address, and now has another.
func (l *loop) lostListenAddress(wants []vip.Want) string {
	listen := l.opts.Gossip.Listen.Addr().WithZone("")
	is := func(h vip.Held) bool { return h.Addr.Addr() == listen }
	i := slices.IndexFunc(l.lost.intact.Held, is)
	if i < 0 || slices.ContainsFunc(l.kernelState.Held, is) {
		return ""
	}
	name := l.lost.intact.Held[i].Interface
	if !slices.ContainsFunc(wants, func(w vip.Want) bool { return w.Interface == name }) {
		return "" // only the messages are lost
	}
	return fmt.Sprintf("%s has lost its own address %s, which is in [cluster] listen", name, listen)
}

// intactPeers returns the names of the live directors that could serve a group and have lost nothing.
func intactPeers(s core.Status, group string) (names []string) {
	for _, p := range s.Peers {
		if p.Alive && slices.ContainsFunc(p.Groups, func(g core.GroupState) bool {
			return g.ID == core.ID(group) && g.Flags&core.Eligible != 0 && g.Priority > 0 && g.State != core.Init && g.State != core.Faulty
		}) {
			names = append(names, p.Name)
		}
	}
	return names
}

// heirs returns how to ask for the directors that could take a group from this one.
func (l *loop) heirs(group string) (out []witness) {
	if l.holding.leases[group] == nil {
		return nil
	}
	for _, name := range intactPeers(l.core.Status(), group) {
		h := witness{addr: l.peers[name].Addr().WithZone("")}
		for _, q := range l.network.probes[group] {
			near := func(own vip.Held) bool { return own.Interface == q.link.Name && own.Addr.Contains(h.addr) }
			if slices.ContainsFunc(l.lost.intact.Held, near) {
				h.link = q.link
			}
		}
		out = append(out, h)
	}
	return out
}

// received records a message of another director.
func (n *lostNetwork) received(from string, now time.Duration) {
	if n.heard != nil {
		n.heard[from] = now
	}
}

// announced records that another machine has an address.
func (n *lostNetwork) announced(a netip.Addr, now time.Duration) {
	if n.answered != nil {
		n.answered[a] = now
	}
}

// faults returns the hard fault of a group, if its loss is one now.
func (n *lostNetwork) faults(group string) []core.Fault {
	if s := n.groups[group]; s != nil && s.faulty {
		return []core.Fault{{Name: "network", Text: s.text, Brief: true}}
	}
	return nil
}

// weighLosses decides which losses make this director faulty. It returns when it must be called again.
func (l *loop) weighLosses() time.Duration {
	n := &l.lost
	if n.groups == nil {
		return never
	}
	now, status, timers := l.now(), l.core.Status(), cmp.Or(l.opts.Core.Timers, core.Standard)
	answers := func(a netip.Addr, counts time.Duration) bool { return n.answered[a] > max(now-counts, 0) }
	vipAnswer := (lossProbe + lossAnswer) * time.Duration(len(n.groups)) // the groups take turns, and one request may be lost
	heirs := map[witness]bool{}
	var others []probeTarget // a VIP of each group that another director may hold
	for _, name := range sortedKeys(n.groups) {
		s, vips := n.groups[name], l.network.probes[name]
		v := lossView{holds: l.holding.leases[name] != nil, cutOff: true}
		for _, p := range status.Peers {
			v.cutOff = v.cutOff && !p.Alive
		}
		v.intactPeer = slices.ContainsFunc(intactPeers(status, name), func(peer string) bool { return n.heard[peer] > s.since })
		v.heirAnswers = slices.ContainsFunc(s.heirs, func(h witness) bool { return !h.link.Ethernet || answers(h.addr, lossAnswer) })
		v.vipAnswers = slices.ContainsFunc(vips, func(q probeTarget) bool { return answers(q.addr, vipAnswer) })
		if was := s.faulty; s.update(v, now, timers) != was {
			l.push(l.health(name))
		}
		othersHeard := !v.cutOff && now >= s.since+lossGrace
		if v.intactPeer || othersHeard {
			continue
		}
		for _, h := range s.heirs {
			if v.holds && h.link.Ethernet {
				heirs[h] = true
			}
		}
		if !v.holds && len(vips) > 0 {
			others = append(others, vips[0])
		}
	}
	if now >= n.at {
		n.at = now + lossProbe
		l.askDuringLoss(heirs, others)
	}
	l.flush()
	return min(n.at, now+lossWeigh)
}

// askDuringLoss asks for the heirs, and for one of the VIPs. A request that can't be sent remains unanswered.
func (l *loop) askDuringLoss(heirs map[witness]bool, vips []probeTarget) {
	for h := range heirs {
		_ = l.host.Query(h.link, h.addr, netip.Addr{})
	}
	if len(vips) > 0 {
		l.lost.turn++
		q := vips[l.lost.turn%len(vips)]
		_ = l.host.Query(q.link, q.addr, netip.Addr{})
	}
}

// lossView is what a director with a loss knows about the others.
type lossView struct {
	holds       bool // this director holds the group
	cutOff      bool // no messages arrive
	intactPeer  bool // messages of an intact director arrive
	heirAnswers bool // a director that was intact still has its own address, as far as ARP can show
	vipAnswers  bool // another machine answers for a VIP of the group
}

// update decides whether the director is faulty.
func (s *loss) update(v lossView, now time.Duration, t core.Timers) bool {
	if !v.heirAnswers {
		s.noHeir = now
	}
	// Before Dead the others would not take over.
	if v.holds && v.cutOff && s.yielded == 0 && now >= max(s.since+max(t.Dead, lossGrace), s.noHeir+lossHeard) {
		s.yielded = now
	}
	yielding := s.yielded > 0 && now < s.yielded+time.Second+24*t.Burst // twice the probes that a takeover needs
	if !v.intactPeer {
		s.unheard = now
	}
	replaceable := v.intactPeer && (s.faulty || now >= s.unheard+lossHeard)
	s.faulty = now >= s.since+max(lossGrace, t.Interval*5/4) && (replaceable || v.cutOff && (yielding || !v.holds && v.vipAnswers))
	return s.faulty
}
