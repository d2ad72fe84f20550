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

// surveyor derives the local network from the kernel's state, and finds the own addresses and routes that this director
// has lost. The core decides what follows from a loss.
type surveyor struct {
	kernel  vip.KernelState
	network localNetwork // the last one

	losses    vip.Losses
	intact    vip.KernelState    // before the losses
	lost      map[string]string  // by group: what is missing
	directors map[string]witness // during a loss: how to ask for the others; without a link: not a neighbor
}

// survey returns the local network for the kernel's last state, and the losses that have begun, changed or ended.
func (s *surveyor) survey(o Options, peers map[string]netip.AddrPort) (p localNetwork, changed []core.NetworkLoss) {
	p = newLocalNetwork(s.kernel, s.keepInterfaces(o))
	var wants []vip.Want
	for _, g := range o.Groups {
		wants = append(wants, p.wants[g.Name]...)
	}
	texts, before := s.losses.Update(s.kernel, wants), s.lost
	s.lost = map[string]string{}
	for _, g := range o.Groups {
		text := ""
		for _, w := range p.wants[g.Name] {
			text = cmp.Or(text, texts[w.Addr.Addr()])
		}
		if text = cmp.Or(text, s.lostListenAddress(o, p.wants[g.Name])); text != "" {
			s.lost[g.Name] = text
		}
		if text != before[g.Name] {
			changed = append(changed, core.NetworkLoss{Group: g.Name, Text: text})
		}
		delete(before, g.Name)
	}
	for _, removed := range sortedKeys(before) {
		changed = append(changed, core.NetworkLoss{Group: removed})
	}
	if len(s.lost) == 0 {
		s.intact, s.directors = s.kernel, nil
	} else {
		s.keepWitnesses(o, &p)
		s.findDirectors(peers, &p)
	}
	return p, changed
}

// Excuse is vip.Keeper.Excuse for the VIPs that this director holds.
func (n *Node) Excuse(began time.Time) string {
	return n.host.Excuse(began)
}

// keepInterfaces returns the options, with the last interface for each VIP that names none and can't find it now.
func (s *surveyor) keepInterfaces(o Options) Options {
	f := s.kernel
	o.Groups = slices.Clone(o.Groups)
	for i, g := range o.Groups {
		last := map[netip.Addr]string{}
		for _, w := range s.network.wants[g.Name] {
			last[w.Addr.Addr()] = w.Interface
		}
		o.Groups[i].Addresses = slices.Clone(g.Addresses)
		for j, w := range g.Addresses {
			a := w.Addr.Addr()
			if _, exists := f.Link(last[a]); w.Interface != "" || !exists {
				continue
			}
			if _, err := f.InterfaceForPrefix(w.Addr); err != nil || s.losses.Stays(f, a, last[a]) {
				o.Groups[i].Addresses[j].Interface = last[a]
			}
		}
	}
	return o
}

// keepWitnesses keeps asking the neighbors that were witnesses, although their subnet or route is gone. Without an answer,
// no director could take over.
func (s *surveyor) keepWitnesses(o Options, p *localNetwork) {
	for _, w := range s.network.witnesses {
		link, _ := s.kernel.Link(w.link.Name)
		i := slices.IndexFunc(p.witnesses, func(other witness) bool { return other.addr == w.addr })
		w.link, w.from = link, source(s.kernel, link, w.addr)
		switch {
		case !link.Ethernet:
			continue
		case i >= 0 && !p.witnesses[i].link.Ethernet:
			p.witnesses[i] = w
		case i < 0 && len(o.Witnesses) == 0 && len(p.witnesses) < core.MaxWitnesses:
			p.witnesses = append(p.witnesses, w)
		default:
			continue
		}
		p.listen(link, w.addr)
	}
}

// lostListenAddress describes the loss if the interface of one of these VIPs had the cluster's address, and now has another.
func (s *surveyor) lostListenAddress(o Options, wants []vip.Want) string {
	listen := o.Gossip.Listen.Addr().WithZone("")
	is := func(h vip.Held) bool { return h.Addr.Addr() == listen }
	i := slices.IndexFunc(s.intact.Held, is)
	if i < 0 || slices.ContainsFunc(s.kernel.Held, is) {
		return ""
	}
	name := s.intact.Held[i].Interface
	if !slices.ContainsFunc(wants, func(w vip.Want) bool { return w.Interface == name }) {
		return "" // only the messages are lost
	}
	return fmt.Sprintf("%s has lost its own address %s, which is in [cluster] listen", name, listen)
}

// findDirectors finds the other directors that were neighbors before the loss, and listens for their answers.
func (s *surveyor) findDirectors(peers map[string]netip.AddrPort, p *localNetwork) {
	s.directors = map[string]witness{}
	for _, name := range sortedKeys(peers) {
		d := witness{addr: peers[name].Addr().WithZone("")}
		for _, group := range sortedKeys(s.lost) {
			for _, q := range p.probes[group] {
				near := func(own vip.Held) bool { return own.Interface == q.link.Name && own.Addr.Contains(d.addr) }
				if slices.ContainsFunc(s.intact.Held, near) {
					d.link = q.link
				}
			}
		}
		s.directors[name] = d
		p.listen(d.link, d.addr)
	}
}

// target returns what to ask for. It has no link if that is not possible.
func (s *surveyor) target(a core.Reach) witness {
	if vips := s.network.probes[a.Group]; len(vips) > 0 {
		return witness{addr: vips[0].addr, link: vips[0].link}
	}
	return s.directors[a.Director]
}

// reached returns what it means during a loss that another machine has an address.
func (s *surveyor) reached(a netip.Addr) (core.Reached, bool) {
	for name, d := range s.directors {
		if d.addr == a {
			return core.Reached{Director: name}, true
		}
	}
	group := s.network.groups[a]
	return core.Reached{Group: group}, s.lost[group] != ""
}
