package table

import (
	"net/netip"
	"reflect"
	"slices"
)

// Phase is the position of a step in a plan. All steps of one phase may be sent
// to the kernel as one batch; a phase begins after the previous one has ended.
type Phase uint8

// The phases, in the order of their execution. Traffic must keep flowing at
// every moment, so real servers are added before others are removed:
//
//   - Services are added and edited first, because a real server needs its
//     service. A new service has no real servers until the next phase; its
//     clients are refused, as they were before.
//   - Real servers are added, and weights change to other values above zero. A
//     changed forwarding method is one edit in place, which the kernel does
//     without an interruption. A real server with a changed port is a different
//     server for the kernel: the new one is added here, the old one is deleted
//     below.
//   - The directors of a cluster need the same hash tables (Entry.Hashed). So real
//     servers are added in one order, also those that shall have weight 0; for mh with
//     their last weight, and with weight 0 a moment later.
//   - Weight 0 stops new connections to the servers that should have none,
//     including those that are deleted next. This way no connection is assigned
//     to a server that is deleted a moment later.
//   - Real servers are deleted.
//   - Services are deleted, each with its real servers in one step. Setting
//     their weights to 0 first would be pointless: no other server could take
//     the connections, and clients would only be refused a moment sooner.
const (
	PhaseService Phase = iota + 1
	PhaseServe
	PhaseOrder
	PhaseQuiesce
	PhaseDeleteReal
	PhaseDeleteService
)

func (s Step) Phase() Phase {
	if s.Ordered {
		return PhaseOrder
	}
	switch s.Op {
	case AddService, EditService:
		return PhaseService
	case EditReal:
		if s.Real.Weight == 0 {
			return PhaseQuiesce
		}
		return PhaseServe
	case DeleteReal:
		return PhaseDeleteReal
	case DeleteService:
		return PhaseDeleteService
	}
	return PhaseServe
}

// Plan returns the steps that lead from have to want, ordered by phase, then by
// service and real server. A wanted service is made equal to want, and all
// other real servers in it are deleted, even if another program added them. A
// service that isn't wanted is deleted only if ours reports true for it.
func Plan(have, want State, ours func(ServiceKey) bool) []Step {
	var changed, gone []ServiceKey
	for k, w := range want {
		if h, ok := have[k]; !ok || !same(k, h, w) {
			changed = append(changed, k)
		}
	}
	for k := range have {
		if _, ok := want[k]; !ok && ours(k) {
			gone = append(gone, k)
		}
	}
	if len(changed)+len(gone) == 0 {
		return nil
	}
	slices.SortFunc(changed, ServiceKey.Compare)
	slices.SortFunc(gone, ServiceKey.Compare)
	var p phases
	for _, k := range changed {
		h, exists := have[k]
		s := want[k].Service
		s.ServiceKey = k
		switch s = s.Normal(); {
		case !exists:
			p.add(Step{Op: AddService, Service: s})
		case h.Service.Normal() != s:
			p.add(Step{Op: EditService, Service: s})
		}
		p.reals(k, h, want[k])
	}
	for _, k := range gone {
		p.add(Step{Op: DeleteService, Service: Service{ServiceKey: k}})
	}
	return slices.Concat(p[:]...)
}

// same reports whether the kernel's service k is as wanted. If nothing has
// changed, Plan does nothing else, so same doesn't allocate.
func same(k ServiceKey, have, want Entry) bool {
	want.Service.ServiceKey = k
	if len(have.Reals) != len(want.Reals) || have.Service.Normal() != want.Service.Normal() {
		return false
	}
	if !sharesReals(have, want) {
		for a, w := range want.Reals {
			if h, ok := have.Reals[a]; !ok || h.Normal() != normalAt(w, a) {
				return false
			}
		}
	}
	return want.Hashed == nil || slices.Equal(have.Hashed, want.Hashed)
}

// sharesReals reports whether two entries use one map, so that their real servers need no comparison. That is the usual
// case: reads of the kernel and decisions keep the map of a virtual service until something in it changes.
func sharesReals(a, b Entry) bool {
	return reflect.ValueOf(a.Reals).UnsafePointer() == reflect.ValueOf(b.Reals).UnsafePointer()
}

// normalAt returns the normalized real server with the address that is its key.
func normalAt(r Real, a netip.AddrPort) Real {
	r = r.Normal()
	r.Addr = a
	return r
}

type phases [PhaseDeleteService + 1][]Step

func (p *phases) add(s Step) {
	n := s.Phase()
	p[n] = append(p[n], s)
}

func (p *phases) reals(k ServiceKey, have, want Entry) {
	s := Service{ServiceKey: k}
	done := p.hashed(s, have, want)
	for _, a := range want.Addrs() {
		if done[a] {
			continue
		}
		w := normalAt(want.Reals[a], a)
		h, ok := have.Reals[a]
		switch {
		case !ok:
			p.add(Step{Op: AddReal, Service: s, Real: w})
		case h.Normal() != w:
			p.add(Step{Op: EditReal, Service: s, Real: w, OnlyShield: onlyShieldDiffers(h, w)})
		}
	}
	for _, a := range have.Addrs() {
		if _, ok := want.Reals[a]; ok {
			continue
		}
		// Another program can have set values that no step can express, such as the
		// forwarding method local. Such an entry is deleted as it is.
		h := have.Reals[a]
		if h.Weight > 0 && h.Validate(k) == nil {
			h.Weight = 0
			p.add(Step{Op: EditReal, Service: s, Real: h})
		}
		p.add(Step{Op: DeleteReal, Service: s, Real: Real{Addr: a}})
	}
}
