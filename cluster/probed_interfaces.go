package cluster

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
)

// localNetwork has the interfaces, VIPs and witnesses of this machine. It depends
// only on the state of the kernel and the options.
type localNetwork struct {
	wants     map[string][]vip.Want    // by group, with the names of the interfaces; missing if an interface is unknown
	probes    map[string][]probeTarget // by group: the VIPs to probe
	faults    map[string][]core.Fault  // by group
	groups    map[netip.Addr]string
	unmarked  []netip.Addr // the VIPs that this machine has only from another program
	macs      []core.MAC   // of the interfaces with VIPs
	own       [][6]byte    // of all interfaces
	witnesses []witness
	watched   []vip.WatchedInterface
}

// probeTarget is a VIP to probe on an interface.
type probeTarget struct {
	link vip.Link
	addr netip.Addr
}

// maxProbedAddresses is how many VIPs of each address family are probed on an
// interface. The VIPs of a group come and go together, and probes for hundreds
// of them every few milliseconds would flood the network.
const maxProbedAddresses = 2

func newLocalNetwork(f vip.KernelState, o Options) localNetwork {
	f.Home = f.HomeOf(o.Gossip.Listen.Addr(), o.Gossip.Interfaces)
	p := localNetwork{
		wants: make(map[string][]vip.Want), probes: make(map[string][]probeTarget),
		faults: make(map[string][]core.Fault), groups: make(map[netip.Addr]string),
	}
	for _, l := range f.Links {
		if l.Ethernet {
			p.own = append(p.own, l.MAC)
		}
	}
	for _, g := range o.Groups {
		var wants []vip.Want
		for _, w := range g.Addresses {
			p.groups[w.Addr.Addr()] = g.Name
			link, err := linkFor(f, w)
			if err == nil {
				err = f.Problem(link.Name)
			}
			if err != nil {
				if fault := (core.Fault{Name: "interface", Text: err.Error()}); !slices.Contains(p.faults[g.Name], fault) {
					p.faults[g.Name] = append(p.faults[g.Name], fault)
				}
			}
			if link.Name == "" {
				continue
			}
			w.Interface = link.Name
			wants = append(wants, w)
			if link.Ethernet {
				if mac := core.MAC(link.MAC); !slices.Contains(p.macs, mac) {
					p.macs = append(p.macs, mac)
				}
				p.ask(g.Name, probeTarget{link, w.Addr.Addr()})
				p.listen(link, w.Addr.Addr())
			}
		}
		if len(wants) == len(g.Addresses) {
			p.wants[g.Name] = wants
		}
	}
	p.unmarked = unmarkedAddresses(f, p.groups)
	p.witnesses = findWitnesses(f, o, p.wants)
	for _, w := range p.witnesses {
		p.listen(w.link, w.addr)
	}
	return p
}

// listen watches for the announcements of an address, if the link has any.
func (p *localNetwork) listen(l vip.Link, a netip.Addr) {
	if !l.Ethernet {
		return
	}
	i := slices.IndexFunc(p.watched, func(r vip.WatchedInterface) bool { return r.Link.Index == l.Index })
	if i < 0 {
		i = len(p.watched)
		p.watched = append(p.watched, vip.WatchedInterface{Link: l})
	}
	p.watched[i].Addrs = append(p.watched[i].Addrs, a)
}

func (p *localNetwork) ask(group string, q probeTarget) {
	n := 0
	for _, o := range p.probes[group] {
		if o.link.Index == q.link.Index && o.addr.Is4() == q.addr.Is4() {
			n++
		}
	}
	if n < maxProbedAddresses {
		p.probes[group] = append(p.probes[group], q)
	}
}

// interfaces returns the interfaces on which the VIPs of a group can be probed.
func (p *localNetwork) interfaces(group string) []string {
	var out []string
	for _, q := range p.probes[group] {
		if !slices.Contains(out, q.link.Name) {
			out = append(out, q.link.Name)
		}
	}
	return out
}

// linkFor returns the interface for a VIP. The host may also have the VIP on
// its loopback interface, as a real server does.
func linkFor(f vip.KernelState, w vip.Want) (vip.Link, error) {
	name := w.Interface
	if name == "" {
		seen := f
		seen.Held = slices.DeleteFunc(slices.Clone(f.Held), func(h vip.Held) bool { return h.Loopback })
		var err error
		if name, err = seen.InterfaceForPrefix(w.Addr); err != nil {
			return vip.Link{}, err
		}
		if name == "" {
			return vip.Link{}, fmt.Errorf("%s was added by the host's own configuration, so it cannot move to another director", w.Addr.Addr())
		}
	}
	if l, ok := f.Link(name); ok {
		return l, nil
	}
	return vip.Link{}, fmt.Errorf("there is no interface %s", name)
}
