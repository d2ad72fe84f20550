package cluster

import (
	"cmp"
	"context"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/cluster/vip"
)

// loop connects the core with the parts that carry out its actions. Each part has its own state. Only the goroutine of Run
// uses them.
type loop struct {
	*env
	node      *Node // for its commands, and to publish the view
	ctx       context.Context
	opts      Options
	host      host
	gossip    *gossip.Gossip
	snapshots <-chan hostSnapshot
	frames    chan vip.HolderFrame
	tasks     sync.WaitGroup // they end with ctx

	core     *core.Core
	config   core.Config     // that the core uses
	stepAt   time.Duration   // when the last input was processed
	stopped  context.Context // ends when the core has stopped
	stopCore context.CancelFunc
	dirty    bool                      // the view may be out of date
	peers    map[string]netip.AddrPort // by the names that they use in messages
	faults   faults

	join      *joinList
	surveyor  surveyor
	holding   *heldGroups
	prober    *prober
	witnesses *witnesses
	shared    *sharing
	history   *history
}

func newLoop(ctx context.Context, n *Node, echoes *icmpProber, snapshots <-chan hostSnapshot) *loop {
	n.mu.Lock()
	o := n.opts
	n.mu.Unlock()
	e := newEnv(n.host.Uptime, n.log)
	l := &loop{
		env: e, node: n, ctx: ctx, opts: o, host: n.host, gossip: n.gossip, snapshots: snapshots,
		frames:    make(chan vip.HolderFrame),
		core:      core.New(o.core(localNetwork{})),
		peers:     make(map[string]netip.AddrPort),
		faults:    faults{own: []core.Fault{{Name: "table", Text: "the IPVS table hasn't been programmed yet", Brief: true}}},
		witnesses: &witnesses{env: e, query: n.host.Query, echoes: echoes, every: witnessEvery},
		history:   newHistory(e, o),
	}
	l.stopped, l.stopCore = context.WithCancel(context.WithoutCancel(ctx))
	l.join = &joinList{env: e, peers: l.peers, senders: make(map[netip.AddrPort]string)}
	l.join.set(o.Gossip.Join)
	l.holding = &heldGroups{
		env: e, ctx: ctx, host: n.host, tasks: &l.tasks, limit: o.changeLimit(),
		leases: make(map[string]*lease), leftovers: make(map[string][]netip.Addr),
	}
	l.prober = &prober{
		env: e, query: n.host.Query, holders: n.holders, keyring: n.Keyring(), network: &l.surveyor.network, probes: make(map[string]*probe),
	}
	l.shared = &sharing{
		env: e, sharedAddresses: newSharedAddresses(o.Shared), holding: l.holding, history: l.history, broadcast: n.gossip.BroadcastReport,
	}
	return l
}

// run processes events until l.ctx ends.
func (l *loop) run() {
	if holders := l.prober.holders; holders != nil {
		defer holders.Close()
		l.tasks.Go(func() { holders.Receive(l.ctx, l.log, l.frames) })
	}
	l.push(l.health(""))
	kernel, err := l.host.Read()
	l.shared.adopt(kernel)
	l.holding.adopt(kernel, l.opts.Groups, l.shared.wants())
	l.applySnapshot(hostSnapshot{kernel, err})
	for tick := true; l.ctx.Err() == nil; {
		due := l.host.WakeAt(l.startUptime + l.turn(tick))
		tick = false
		select {
		case <-l.ctx.Done():
		case <-due:
			tick = true
		case m := <-l.gossip.Received():
			l.received(m)
		case c := <-l.host.Announcements():
			l.handleAnnouncement(c)
		case f := <-l.frames:
			l.prober.handleHolderFrame(f, l.lifetime)
		case e := <-l.witnesses.echoes.heard:
			l.witnesses.witnessed(witness{addr: e})
		case <-l.node.wake:
			for _, f := range l.node.takeCommands() {
				f(l)
			}
		case s := <-l.snapshots:
			l.applySnapshot(s)
		case statuses := <-l.holding.change.done:
			l.holding.finishChange(statuses)
		case <-l.host.Changed():
			l.checkAddresses()
			l.opts.OnChange()
		case <-l.gossip.Changed():
			l.opts.OnChange()
		}
		l.flush()
	}
}

// turn does everything that is due. It processes received messages before it
// sends probes or checks deadlines: after a stall, they contain what was
// missed. It returns when the next turn is due. tick says that this time has come;
// without it, turn does only what was due at the last input.
func (l *loop) turn(tick bool) time.Duration {
	for more := true; more; {
		select {
		case m := <-l.gossip.Received():
			l.received(m)
		case c := <-l.host.Announcements():
			l.handleAnnouncement(c)
		case f := <-l.frames:
			l.prober.handleHolderFrame(f, l.lifetime)
		case e := <-l.witnesses.echoes.heard:
			l.witnesses.witnessed(witness{addr: e})
		case statuses := <-l.holding.change.done:
			l.holding.finishChange(statuses)
		default:
			more = false
		}
		l.flush()
	}
	if tick {
		l.push(core.Tick{})
	}
	l.flush()
	if l.prober.next() <= l.stepAt {
		due := l.stepAt
		for _, c := range l.host.Pending() { // the answers to the last probes
			l.handleAnnouncement(c)
		}
		l.prober.ask(due)
	}
	l.witnesses.ask(l.stepAt)
	l.flush()
	nextPing := l.witnesses.repeatPings(l.core.AboutToYield(), l.stepAt)
	l.reviewAdoption()
	l.share()
	if l.dirty || len(l.shared.groups)+len(l.shared.reports) > 0 {
		l.dirty = false
		l.publish(l.stepAt)
	}
	at := min(l.prober.next(), l.witnesses.at, nextPing, l.shared.next(), l.stepAt+time.Hour)
	if l.stopped.Err() == nil {
		at = min(at, l.core.NextDeadline())
	}
	return at
}

func (l *loop) share() {
	l.shared.share(l.opts.Core.Directors, l.faults.own == nil, l.faults.given[""])
}

// flush passes all pending inputs to the core, including those that its actions
// cause.
func (l *loop) flush() {
	for len(l.inputs) > 0 {
		in := l.inputs[0]
		l.inputs, l.stepAt = l.inputs[1:], l.now()
		if l.stopped.Err() != nil {
			continue
		}
		l.carryOut(l.core.Step(l.stepAt, in))
		l.dirty = true
	}
	l.inputs = nil
}

// carryOut carries out the actions of the core in this order: remove VIPs, add
// VIPs, send the messages about it.
func (l *loop) carryOut(actions []core.Action) {
	l.holding.removeAddresses(actions)
	l.holding.addAddresses(actions)
	for _, a := range actions {
		switch a := a.(type) {
		case core.Send:
			l.send(a)
		case core.Announce:
			l.holding.announce(a)
		case core.Probe:
			l.prober.probe(a, l.stepAt)
		case core.AskHolder:
			l.prober.askHolder(a)
		case core.AskReadiness:
			l.prober.askReadiness(a)
		case core.SendReadiness:
			l.prober.sendReadiness(a)
		case core.Examine:
			if examine := l.prober.examine(a); examine != nil {
				l.tasks.Go(func() {
					report := examine(l.ctx)
					l.node.post(func(*loop) { report() })
				})
			}
		case core.Reach:
			l.reach(a)
		case core.AskWitnesses:
			l.witnesses.pace(a.Every, l.stepAt)
		case core.Transition:
			if a.From != a.To {
				l.holding.muteAnnouncements(a.Group, a.To == core.Releasing)
			}
			l.history.transition(a)
		case core.Decision:
			l.history.decision(a)
		case core.Note:
			l.history.note(a)
		case core.ConflictOver:
			l.history.stillActive(a.Group, a.Term, a.Reason.String())
		case core.Observe:
			if l.opts.OnObserve != nil {
				l.opts.OnObserve(a.Group, func() { l.node.post(func(l *loop) { l.push(core.Observed(a)) }) })
			}
		case core.Moved:
			if l.opts.OnMoved != nil {
				l.opts.OnMoved(a.Group, a.To)
			}
		case core.Prepare:
			if l.opts.OnPrepare != nil {
				l.opts.OnPrepare(a.Group, func() { l.node.post(func(l *loop) { l.push(core.Prepared(a)) }) })
			}
		case core.Answer:
			l.log.Info("requested failover ended", "group", a.Group, "ok", a.OK, "reason", a.Reason.String(), "code", a.Reason.Code,
				"nobody_ms", ms(a.Downtime.Seconds()))
			a.ID.(chan core.Answer) <- a // it has space for the answers of all groups
		case core.Stopped:
			l.stopCore()
		}
	}
}

// received handles a message from another director. The sender in the message
// must match the sender in its envelope.
func (l *loop) received(g gossip.Message) {
	var m *core.Message
	var err error
	if g.Report {
		err = l.shared.receivedReport(g)
	} else if m, err = core.Decode(g.Payload); err == nil && m.From == g.From && m.Boot == g.Boot {
		l.join.heard(m.From, g.Addr)
		l.push(core.Received{Message: m})
		l.flush()
	}
	if err != nil {
		l.warnOnce("unreadable message from another director, which may run a different ipvsd version", "node", g.From, "err", err)
	}
}

const notSent = "sending a message to another director failed"

// send sends a message. The core knows other directors only by their messages, so
// their addresses are in l.peers.
func (l *loop) send(a core.Send) {
	b, err := a.Message.Encode()
	if err == nil && a.To == "" {
		err = l.gossip.Broadcast(b)
	} else if err == nil {
		err = l.gossip.Send(l.peers[a.To], b)
	}
	if err != nil {
		l.warnOnce(notSent, "err", err)
	}
}

// handleAnnouncement handles an ARP packet or neighbor advertisement of another
// machine: the answer of a witness, or one that concerns a VIP.
func (l *loop) handleAnnouncement(c vip.Announcement) {
	network := &l.surveyor.network
	if slices.Contains(network.own, c.MAC) {
		return // this machine answers its own probe if it has two interfaces on one segment
	}
	if reached, matters := l.surveyor.reached(c.Addr); matters {
		l.push(reached)
	}
	l.witnesses.announced(c)
	group := network.groups[c.Addr]
	if l.holding.leases[group] != nil {
		l.holding.claimed(group, c)
	} else {
		l.prober.answered(group, c)
	}
	l.flush()
	l.holding.defend(group, c.Addr)
}

// reach asks for a neighbor during a loss. A request that can't be sent remains unanswered.
func (l *loop) reach(a core.Reach) {
	if to := l.surveyor.target(a); to.link.Ethernet {
		_ = l.host.Query(to.link, to.addr, netip.Addr{})
	} else if a.Director != "" {
		l.push(core.Reached(a))
	}
}

// lifetime returns that of a group's VIPs on this director, or 0 if it doesn't have them.
func (l *loop) lifetime(group string) time.Duration {
	if le := l.holding.leases[group]; le != nil {
		return le.lifetime
	}
	if l.holding.leftovers[group] != nil { // after a restart
		return cmp.Or(l.opts.Core.Timers, core.Standard).Lifetime
	}
	return 0
}

// checkAddresses handles a change in the state of the VIPs.
func (l *loop) checkAddresses() {
	l.dirty = true
	statuses := l.host.Snapshot()
	l.shared.setUp(statuses)
	restored := l.holding.check(statuses)
	for _, g := range l.core.Status().Groups {
		if slices.Contains(restored, g.Name) {
			l.history.stillActive(g.Name, g.Term, "another program removed a VIP, and it was restored")
		}
	}
}

func (l *loop) applySnapshot(s hostSnapshot) {
	switch {
	case s.err == nil:
		l.surveyor.kernel = s.kernel
		l.node.kernel.Store(&s.kernel)
	case l.surveyor.kernel.Links != nil:
		return // keep the last state
	}
	l.survey(s.err, false)
}

// survey applies the local network if it has changed, or always. err is why the kernel's state is not known.
func (l *loop) survey(err error, always bool) {
	p, losses := l.surveyor.survey(l.opts, l.peers)
	if err != nil {
		for group := range p.faults { // no group has an interface
			p.faults[group] = []core.Fault{{Name: "interface", Text: err.Error()}}
		}
	}
	if always || !reflect.DeepEqual(p, l.surveyor.network) {
		l.applyNetwork(p)
	}
	for _, loss := range losses {
		l.history.loss(loss.Group, loss.Text)
		l.push(loss)
	}
	l.flush()
}

func (l *loop) applyNetwork(p localNetwork) {
	l.surveyor.network = p
	l.host.Watch(p.watched)
	l.witnesses.set(p.witnesses)
	if cfg := l.opts.core(p); !reflect.DeepEqual(cfg, l.config) {
		l.config = cfg
		l.push(core.Reload{Config: cfg})
	}
	l.faults.network = p.faults
	for _, g := range l.opts.Groups {
		l.push(l.health(g.Name))
	}
	l.holding.relocateAddresses(p.wants)
}

type faults struct {
	own     []core.Fault            // until the IPVS table is programmed
	given   map[string][]core.Fault // by group, from Health; "": the director itself
	network map[string][]core.Fault // by group, from the localNetwork
}

// health returns all faults of one group, or of the director itself if group is "".
func (l *loop) health(group string) core.Input {
	all := slices.Concat(l.faults.network[group], l.faults.given[group])
	if group == "" {
		all = slices.Concat(l.faults.own, all)
	}
	return core.Health{Group: group, Faults: all}
}
