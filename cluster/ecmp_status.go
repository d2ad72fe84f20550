package cluster

import (
	"net/netip"
	"slices"
)

// sharedHolders returns the directors that have a group's addresses, by name.
func (s *sharing) sharedHolders(g *sharedGroup) []string {
	out := []string{}
	if g.up {
		out = append(out, s.history.name)
	}
	for _, p := range s.others(g, s.now()) {
		if p.Holds {
			out = append(out, p.Name)
		}
	}
	slices.Sort(out)
	return out
}

func (s *sharing) publishShared(v *view) {
	v.reports = make(map[string]*report)
	for name, r := range s.reports {
		if s.now()-r.at <= reportLife {
			v.reports[name] = r.report
		}
	}
	for _, g := range s.groups {
		v.shared = append(v.shared, s.sharedStatus(g))
		role := GroupRole{VIPs: g.Addresses, State: g.state}
		for _, p := range s.others(g, s.now()) {
			if p.Holds {
				role.Balancing = append(role.Balancing, v.peers[p.Name].Addr())
			}
		}
		v.sharedRoles = append(v.sharedRoles, role)
	}
}

func (s *sharing) sharedStatus(g *sharedGroup) GroupStatus {
	out := GroupStatus{
		Name: g.Name, State: g.state.String(), Holders: s.sharedHolders(g), Reason: g.Reason, Code: g.Code, Since: g.since,
	}
	switch {
	case g.up:
		out.Holder = s.history.name
	case len(out.Holders) > 0:
		out.Holder = out.Holders[0]
	}
	for _, a := range g.Addresses {
		out.Addresses = append(out.Addresses, netip.PrefixFrom(a, a.BitLen()).String())
	}
	return out
}

// DrainedElsewhere reports whether no other director that holds a shared group has
// connections to a draining real server; id is the one in Serving.Drained. An empty
// group means any. It is true for a group with one holder.
func (n *Node) DrainedElsewhere(group string, id uint64) bool {
	v := n.view.Load()
	for _, r := range v.reports {
		for _, g := range r.Groups {
			name, known := v.ids[g.ID]
			if g.Holds && known && (group == "" || name == group) && !slices.Contains(r.Drained, id) {
				return false
			}
		}
	}
	return true
}

// FirstHolder reports whether this director holds a group and no other holder comes
// before it by name. An empty group means any.
func (n *Node) FirstHolder(group string) bool {
	v := n.view.Load()
	for _, g := range v.shared {
		if (group == "" || g.Name == group) && g.Active() && g.Holders[0] != g.Holder {
			return false
		}
	}
	return n.Active(group)
}
