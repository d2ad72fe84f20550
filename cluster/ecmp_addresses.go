package cluster

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/cluster/worker"
)

// SharedGroup is a group of VIPs that every director holds while it can serve
// them. Routers spread the clients. The VIPs are on the loopback interface, where
// a routing daemon finds them; the election doesn't know them.
type SharedGroup struct {
	Name      string
	Addresses []netip.Addr
	Details   map[netip.Addr]vip.Want // for their Label, Routes and Rules
}

// Serving is the state of this director that decides whether it holds the shared groups.
type Serving struct {
	Problems map[string]string // by group: why this director can't serve it, "" if it can; missing: not every real server was checked yet
	Isolated bool              // no real server answers at all, so the network between is probably at fault
	// Drained has the IDs of the real servers that an operator drains and that
	// have no connections on this director any more.
	Drained []uint64

	WithdrawnFrom map[string]string // by group: an operator's request that this director doesn't hold it
}

// The lifetime of shared addresses in the kernel, and how often it is renewed. A
// routing daemon receives a message at each renewal.
const (
	sharedLifetime = 10 * time.Second
	sharedRenewal  = 3 * time.Second
)

// RoutersFollow is how long routers may take to notice that an address is gone.
// A director that is being stopped continues to forward their packets for this time.
const RoutersFollow = 5 * time.Second

type sharedAddresses struct {
	groups    []*sharedGroup
	serving   Serving
	stopping  bool
	reports   map[string]peerReport // the newest one of each other director
	seq       uint64
	question  uint64        // see report.Question
	reportAt  time.Duration // when the next report is due
	renewAt   time.Duration // when the addresses must be renewed
	removedAt time.Duration // when addresses were last removed; 0: never
}

type peerReport struct {
	*report
	boot uint64
	at   time.Duration // when it was received
}

type sharedGroup struct {
	SharedGroup
	sharedDecision
	up        bool   // the kernel has the addresses
	failure   string // why it doesn't have them although this director wants to hold them
	problem   string // why this director can't serve the group, when it was last known; "": it can
	known     bool
	changedAt time.Duration // when problem began or ended
	aloneAt   time.Duration // when no other director could serve the group, most recently
	state     core.State
	since     time.Time
}

// SetServing sets the state that decides whether this director holds the shared groups.
func (n *Node) SetServing(s Serving) {
	n.post(func(l *loop) {
		l.shared.serving = s
		l.shared.reportAt = 0
		for _, g := range l.opts.Groups {
			l.push(core.Withdrawal{Group: g.Name, On: s.WithdrawnFrom[g.Name] != ""})
		}
		l.flush()
	})
}

func newSharedAddresses(groups []SharedGroup) sharedAddresses {
	s := sharedAddresses{reports: make(map[string]peerReport)}
	s.setGroups(groups)
	return s
}

// setGroups applies the groups of a configuration. Groups that remain keep their
// state.
func (s *sharedAddresses) setGroups(groups []SharedGroup) {
	old := s.groups
	s.groups = nil
	for _, g := range groups {
		i := slices.IndexFunc(old, func(o *sharedGroup) bool { return o.Name == g.Name })
		if i < 0 {
			s.groups = append(s.groups, &sharedGroup{SharedGroup: g, state: core.Init, since: time.Now(), changedAt: -announceDelay})
			continue
		}
		old[i].SharedGroup = g
		s.groups = append(s.groups, old[i])
	}
	s.renewAt, s.reportAt = 0, 0
}

// wants returns the addresses that this director is to have.
func (s *sharedAddresses) wants() (out []vip.Want) {
	for _, g := range s.groups {
		if !g.Hold {
			continue
		}
		for _, a := range g.Addresses {
			d := g.Details[a]
			out = append(out, vip.Want{
				Addr: netip.PrefixFrom(a, a.BitLen()), Interface: vip.Loopback, Lifetime: sharedLifetime,
				Label: d.Label, Routes: d.Routes, Rules: d.Rules,
			})
		}
	}
	return out
}

func (s *sharedAddresses) addresses() (out []netip.Addr) {
	for _, g := range s.groups {
		out = append(out, g.Addresses...)
	}
	return out
}

// adopt finds the groups whose addresses an earlier process left.
func (s *sharedAddresses) adopt(k vip.KernelState) {
	for _, g := range s.groups {
		g.Hold = slices.ContainsFunc(k.Held, func(h vip.Held) bool {
			return h.Managed && h.Loopback && slices.Contains(g.Addresses, h.Addr.Addr())
		})
	}
}

// next returns when turn must run again.
func (s *sharedAddresses) next() time.Duration {
	if len(s.groups) == 0 {
		return never
	}
	return min(s.reportAt, s.renewAt)
}

// turn decides which groups this director holds. It returns the addresses to
// remove, and whether anything changes. fault is why the director can't serve any
// group, or "". programmed reports whether the IPVS table was programmed.
func (s *sharedAddresses) turn(now time.Duration, directors int, programmed bool, fault string) (gone []netip.Addr, changed bool) {
	for _, g := range s.groups {
		problem, known := s.serving.Problems[g.Name]
		if g.known = known && programmed; g.known {
			problem = cmp.Or(problem, fault)
			if (problem == "") != (g.problem == "") {
				g.changedAt, s.reportAt, s.question = now, now, rand.Uint64()
			}
			g.problem = problem
		}
		v := s.view(g, now, directors)
		if v.other(sharedPeer.canServe) == "" {
			g.aloneAt = now
		}
		v.OwnFault = now-g.aloneAt >= withdrawDelay && (v.For >= withdrawDelay || s.serving.Isolated)
		d := v.decide()
		if g.Hold && !d.Hold {
			gone = append(gone, g.Addresses...)
		}
		changed = changed || d.Hold != g.Hold
		g.sharedDecision = d
	}
	return gone, changed
}

// sharing carries out the decisions of sharedAddresses.
type sharing struct {
	*env
	sharedAddresses
	holding   *heldGroups
	history   *history
	broadcast func([]byte) error
}

// share decides which shared groups this director holds, changes the addresses and reports to the other directors.
// faults are those of the director.
func (s *sharing) share(directors int, programmed bool, faults []core.Fault) {
	if len(s.groups)+len(s.holding.shared) == 0 {
		return
	}
	fault := ""
	for _, f := range faults {
		if f.Weight == 0 || f.Weight == core.LastResort { // it makes the director ineligible, or the last resort
			fault = cmp.Or(fault, f.Text)
		}
	}
	gone, changed := s.turn(s.now(), directors, programmed, fault)
	if changed || s.now() >= s.renewAt {
		s.applyShared(gone, changed)
	}
	for _, g := range s.groups {
		s.updateState(g)
	}
	if changed || s.now() >= s.reportAt {
		s.reportShared()
	}
}

func (s *sharedAddresses) view(g *sharedGroup, now time.Duration, directors int) sharedView {
	v := sharedView{
		Holds: g.Hold, Known: g.known, Stopping: s.stopping, Problem: g.problem, For: now - g.changedAt,
		Withdrawn: s.serving.WithdrawnFrom[g.Name],
		Isolated:  s.serving.Isolated, Others: s.others(g, now), Silent: directors - 1,
	}
	for _, r := range s.reports {
		if r.Stopping || now-r.at <= reportLife {
			v.Silent--
		}
	}
	return v
}

// others returns what the other directors have reported recently about a group.
func (s *sharedAddresses) others(g *sharedGroup, now time.Duration) (out []sharedPeer) {
	for _, name := range sortedKeys(s.reports) {
		if r := s.reports[name]; now-r.at <= reportLife {
			of := r.group(core.ID(g.Name))
			out = append(out, sharedPeer{name, of.Holds, of.Serves, slices.Contains(r.Answers, s.question)})
		}
	}
	return out
}

// applyShared adds, renews and removes the addresses.
func (s *sharing) applyShared(gone []netip.Addr, changed bool) {
	s.holding.shared = s.wants()
	o := s.holding.order()
	o.Drop, o.Granted = gone, append(o.Granted, addrsOf(s.holding.shared)...)
	limit := renewLimit
	if changed {
		limit = kernelLimit
	}
	s.renewAt = s.now() + sharedRenewal
	statuses, err := s.holding.apply(o, limit)
	if err != nil {
		s.renewAt = s.now() + time.Second
		s.warnOnce("updating the active-active VIPs is slow, trying again", "err", err)
		return
	}
	if len(gone) > 0 {
		s.removedAt = s.now()
	}
	s.setUp(statuses)
}

// setUp records for which groups the kernel has the addresses.
func (s *sharedAddresses) setUp(statuses []vip.Status) {
	for _, g := range s.groups {
		g.up, g.failure = g.Hold, ""
		for _, a := range g.Addresses {
			i := slices.IndexFunc(statuses, func(s vip.Status) bool { return s.Addr.Addr() == a })
			switch {
			case !g.Hold || i >= 0 && statuses[i].State == vip.Holding:
			case i >= 0 && statuses[i].State == vip.Own:
				g.failure = fmt.Sprintf("%s was added to %s by the host's own configuration, so it can't be withdrawn", a, statuses[i].Interface)
			case i >= 0:
				g.failure = cmp.Or(statuses[i].Err, string(statuses[i].State))
			}
		}
		g.up = g.up && g.failure == ""
	}
}

// updateState derives the state of a group as for the groups with one holder, and
// reports a change.
func (s *sharing) updateState(g *sharedGroup) {
	state := core.Standby
	switch {
	case g.Hold && g.failure != "":
		state, g.Code, g.Reason = core.Faulty, string(core.AddressFailed), "VIP error: "+g.failure
	case g.up:
		state = core.Active
	case !g.known && !s.stopping:
		state = core.Init
	}
	if wait := s.routersFollow(s.now()); s.stopping && wait > 0 {
		g.Reason = fmt.Sprintf("stopping; packets that routers still send here are forwarded until %s",
			time.Now().Add(wait).Format(time.TimeOnly))
	}
	if state == g.state {
		return
	}
	from := g.state
	g.state, g.since = state, time.Now()
	s.history.changed = true
	s.history.transitions[state.String()]++
	s.log.Info("group changed state", "group", g.Name, "from", from, "to", state, "reason", g.Reason, "code", g.Code)
	if was, is := roleOf(from), roleOf(state); was != is {
		s.history.onRoleChange(RoleChange{Group: g.Name, From: was, To: is, Time: g.since, Holder: s.sharedStatus(g).Holder, Reason: g.Reason})
	}
}

// acceptPackets accepts the packets for all shared addresses, whether this
// director has them or not.
func (s *sharing) acceptPackets(addrs []netip.Addr) {
	if err := s.holding.host.AcceptPackets(addrs); err != nil {
		s.warnOnce("packets that routers still send after a withdrawal will be lost", "err", err)
	}
}

// routersFollow returns how long routers may still send packets to this director
// after it removed addresses.
func (s *sharedAddresses) routersFollow(now time.Duration) time.Duration {
	if s.removedAt == 0 {
		return 0
	}
	return max(s.removedAt+RoutersFollow-now, 0)
}

// stopSharing removes the shared addresses. The kernel continues to accept and
// forward packets for them.
func (n *Node) stopSharing(ctx context.Context) error {
	return n.do(ctx, func(l *loop) {
		l.shared.stopping = true
		l.share()
		if wait := l.shared.routersFollow(l.now()); wait > 0 {
			l.log.Info("active-active VIPs removed; still forwarding while the routers update their routes",
				"for", wait.Round(time.Second).String())
		}
	})
}

// awaitRouters waits until no router sends packets to this director any more, and
// then stops accepting them.
func (n *Node) awaitRouters(ctx context.Context) {
	var wait time.Duration
	_ = n.do(ctx, func(l *loop) { wait = l.shared.routersFollow(l.now()) })
	worker.Sleep(ctx, wait)
	_ = n.do(ctx, func(l *loop) { l.shared.acceptPackets(nil) })
}
