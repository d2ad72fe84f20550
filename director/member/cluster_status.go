package member

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/director/status"
)

// ownFaults are the reasons why this director is a worse one than it could be.
type ownFaults struct {
	mu      sync.Mutex
	tracked []core.Fault
	stuck   bool
}

func (f *ownFaults) all() []core.Fault {
	if !f.stuck {
		return f.tracked
	}
	// It stays active if no other director can be: the kernel still forwards.
	return append(slices.Clip(f.tracked), core.Fault{Name: "stuck", Text: "an event loop is stuck", Weight: core.LastResort, Sure: true})
}

// Health passes the failed conditions of this director to the election.
func (m *Member) Health(faults []core.Fault) {
	m.faults.mu.Lock()
	defer m.faults.mu.Unlock()
	m.faults.tracked = faults
	m.abilities.SetFaults(faults)
	m.Node.Health("", m.faults.all())
}

// SetStuck tells the election whether an event loop of this director is stuck.
func (m *Member) SetStuck(stuck bool) {
	m.faults.mu.Lock()
	defer m.faults.mu.Unlock()
	m.faults.stuck = stuck
	m.Node.Health("", m.faults.all())
}

// PublishSummary sends the summary of our real servers to the other directors.
func (m *Member) PublishSummary(c HealthSummary) {
	if err := m.Node.Publish(c.encode()); err != nil {
		m.log.Error("health summary not sent to the other directors", "err", err)
	}
}

// PeerSummaries returns the latest summaries of the other directors that are
// alive.
func (m *Member) PeerSummaries() []PeerSummary {
	var out []PeerSummary
	for _, p := range m.Node.Snapshot().Members {
		if c, ok := decodeSummary(p.Published); ok && !p.Self && p.State == gossip.Alive.String() {
			out = append(out, PeerSummary{Name: p.Name, HealthSummary: c})
		}
	}
	return out
}

// Active reports whether this director holds an address.
func (m *Member) Active() bool { return m.Node.Active("") }

// Status returns the state of each address on this director.
func (m *Member) Status() []status.Address { return m.Snapshot().Addresses }

// Updated receives a value when the result of Snapshot may have changed.
func (m *Member) Updated() <-chan struct{} { return m.updated }

// Snapshot returns the cluster's part of a Status at one moment.
func (m *Member) Snapshot() Snapshot {
	s := m.Node.Snapshot()
	m.complete(&s)
	return Snapshot{
		Active:    slices.ContainsFunc(s.Groups, func(g cluster.GroupStatus) bool { return g.Active() }),
		Addresses: m.addresses(s), Cluster: &s, Failures: m.Hooks.Failures(),
	}
}

func (m *Member) addresses(s cluster.Status) []status.Address {
	out := addressStatus(m.Node.Addresses())
	here := map[string]bool{}
	for _, a := range out {
		here[a.Address] = true
	}
	for _, g := range s.Groups {
		for _, addr := range g.Addresses {
			if here[addr] {
				continue
			}
			a := status.Address{Address: addr, State: status.AddressMissing, Since: g.Since}
			fact, reason, _ := g.NoHolder()
			a.Error = strings.TrimSuffix(fact+": "+reason, ": ")
			if g.Holder != "" {
				a.State, a.Error = status.AddressElsewhere, ""
				a.Holder = g.Holder
			}
			out = append(out, a)
		}
	}
	return out
}

// complete fills in what package cluster does not know.
func (m *Member) complete(s *cluster.Status) {
	m.completeSync(s)
	m.reportUnmarked(s)
	if why := m.transfer.Problem(); why != "" {
		s.AddProblem(cluster.Problem{Kind: "handover", Text: "a planned failover to this director may reset new connections: " + why})
	}
	for i := range s.Members {
		p := &s.Members[i]
		if c, ok := decodeSummary(p.Published); ok && p.State == gossip.Alive.String() {
			p.Faults = c.Faults
			if c.Complete {
				p.Reals = &cluster.RealCount{Up: c.Up, All: c.All}
			}
		}
		if p.State == gossip.Alive.String() {
			p.WouldServe = m.abilities.WouldServe(p.Name, s.Groups)
		}
		if p.Self {
			m.describeOwnFaults(p)
		}
	}
}

// faultText describes in one line what lowers a director's priority.
func faultText(faults []core.Fault) string {
	var list []string
	for _, f := range faults {
		if f.Weight == 0 {
			list = append(list, f.Text+" (it can't be active)")
			continue
		}
		list = append(list, fmt.Sprintf("%s (priority -%d)", f.Text, f.Weight))
	}
	return strings.Join(list, "; ")
}

func (m *Member) describeOwnFaults(p *cluster.Member) {
	m.faults.mu.Lock()
	defer m.faults.mu.Unlock()
	p.Faults = faultText(m.faults.tracked)
	for _, f := range m.faults.tracked {
		p.FailedTracks = append(p.FailedTracks, f.Name)
	}
}

// reportUnmarked adds a problem for the first VIP that another program has added. One command cures all of them.
func (m *Member) reportUnmarked(s *cluster.Status) {
	cfg := m.cfg.Load()
	for _, h := range PresentAddresses(cfg, m.Node.Interfaces()) {
		if a := h.Addr.Addr(); !h.Managed && !cfg.IsShared(a) {
			text := fmt.Sprintf(`ipvsd didn't add %s to %s, so it can't move it; if an old program left it, run "ipvsd adopt"`, a, h.Interface)
			s.AddProblem(cluster.Problem{Kind: "unmarked", Text: text})
			return
		}
	}
}
