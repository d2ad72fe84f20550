package cluster

import (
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

// loop is the state that only the goroutine of Run uses.
type loop struct {
	*Node
	ctx         context.Context
	start       time.Time
	startUptime time.Duration // of the machine, at start
	opts        Options
	core        *core.Core
	inputs      []core.Input  // inputs that the core has not processed yet
	stepAt      time.Duration // when the last input was processed
	snapshots   <-chan hostSnapshot
	kernelState vip.KernelState
	frames      chan vip.HolderFrame
	tasks       sync.WaitGroup // they end with ctx

	holding   heldGroups
	change    change
	network   localNetwork
	probes    neighborProbes
	witnesses witnesses
	peers     map[string]netip.AddrPort // by the names that they use in messages
	faults    faults
	lost      lostNetwork
	shared    sharedAddresses
	stopped   context.Context // ends when the core has stopped
	stopCore  context.CancelFunc
	history   history
	dirty     bool
}

func newLoop(ctx context.Context, n *Node, e *icmpProber, snapshots <-chan hostSnapshot) *loop {
	stopped, stopCore := context.WithCancel(context.WithoutCancel(ctx))
	n.mu.Lock()
	defer n.mu.Unlock()
	return &loop{
		Node: n, ctx: ctx, opts: n.opts, core: core.New(n.opts.core(localNetwork{})), snapshots: snapshots,
		start: time.Now(), startUptime: n.host.Uptime(),
		frames:    make(chan vip.HolderFrame),
		holding:   newHeldGroups(),
		probes:    make(neighborProbes),
		witnesses: witnesses{echoes: e, every: witnessEvery},
		peers:     make(map[string]netip.AddrPort),
		faults:    faults{own: []core.Fault{{Name: "table", Text: "the table hasn't been programmed yet"}}},
		shared:    newSharedAddresses(n.opts.Shared),
		history:   newHistory(),
		stopped:   stopped,
		stopCore:  stopCore,
	}
}

// now returns the time since start. It includes the time in which the machine was suspended,
// so the core handles a suspend like any other stall.
func (l *loop) now() time.Duration { return l.host.Uptime() - l.startUptime }

// at converts a recent time of package time, whose clock stops during a suspend, to the clock of now.
func (l *loop) at(t time.Time) time.Duration {
	suspended := max(l.now()-time.Since(l.start), 0) // negative if the process pauses between the two
	return t.Sub(l.start) + suspended
}

// run processes events until l.ctx ends.
func (l *loop) run() {
	defer l.tasks.Wait()
	if l.holders != nil {
		defer l.holders.Close()
		l.tasks.Go(func() { l.holders.Receive(l.ctx, l.log, l.frames) })
	}
	l.push(l.health(""))
	kernel, err := l.host.Read()
	l.adopt(kernel)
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
			l.handleHolderFrame(f)
		case e := <-l.witnesses.echoes.heard:
			l.witnessed(witness{addr: e})
		case <-l.wake:
			for _, f := range l.takeCommands() {
				f(l)
			}
		case s := <-l.snapshots:
			l.applySnapshot(s)
		case statuses := <-l.change.done:
			l.finishChange(statuses)
		case <-l.host.Changed():
			l.checkAddresses()
			l.opts.OnChange()
		case <-l.gossip.Changed():
			l.opts.OnChange()
		}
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
			l.handleHolderFrame(f)
		case e := <-l.witnesses.echoes.heard:
			l.witnessed(witness{addr: e})
		case statuses := <-l.change.done:
			l.finishChange(statuses)
		default:
			more = false
		}
	}
	if tick {
		l.push(core.Tick{})
	}
	l.flush()
	l.ask(l.stepAt)
	l.askWitnesses(l.stepAt)
	l.flush()
	weighAt := l.weighLosses()
	l.share()
	if l.dirty {
		l.dirty = false
		l.publish(l.stepAt)
	}
	at := min(l.probes.next(), l.witnesses.at, l.shared.next(), weighAt, l.stepAt+time.Hour)
	if l.stopped.Err() == nil {
		at = min(at, l.core.NextDeadline())
	}
	return at
}

func (l *loop) push(in ...core.Input) { l.inputs = append(l.inputs, in...) }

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
	l.removeAddresses(actions)
	l.addAddresses(actions)
	for _, a := range actions {
		switch a := a.(type) {
		case core.Send:
			l.send(a)
		case core.Announce:
			l.announce(a)
		case core.Probe:
			l.probes.probe(a, l.stepAt)
		case core.AskHolder:
			l.askHolder(a)
		case core.Examine:
			l.examine(a)
		case core.AskWitnesses:
			l.witnesses.pace(a.Every, l.stepAt)
		case core.Transition:
			l.transition(a)
		case core.Decision:
			l.decision(a)
		case core.Note:
			l.note(a)
		case core.ConflictOver:
			l.conflictOver(a)
		case core.Prepare:
			if l.opts.OnPrepare != nil {
				l.opts.OnPrepare(a.Group, func() { l.post(func(l *loop) { l.push(core.Prepared(a)); l.flush() }) })
			}
		case core.Answer:
			l.answer(a)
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
		err = l.receivedReport(g)
	} else if m, err = core.Decode(g.Payload); err == nil && m.From == g.From && m.Boot == g.Boot {
		l.peers[m.From] = g.Addr
		l.lost.received(m.From, l.now())
		l.push(core.Received{Message: m})
		l.flush()
	}
	if err != nil {
		l.warnOnce("unreadable message from another director, possibly of another ipvsd version", "node", g.From, "err", err)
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

func (l *loop) applySnapshot(s hostSnapshot) {
	switch {
	case s.err == nil:
		l.kernelState = s.kernel
	case l.kernelState.Links != nil:
		return // keep the last state
	}
	p := l.survey()
	if s.err != nil {
		for group := range p.faults { // no group has an interface
			p.faults[group] = []core.Fault{{Name: "interface", Text: s.err.Error()}}
		}
	}
	if !reflect.DeepEqual(p, l.network) {
		l.applyNetwork(p)
	}
}

func (l *loop) applyNetwork(p localNetwork) {
	l.network = p
	l.host.Watch(p.watched)
	l.witnesses.set(p.witnesses)
	if cfg := l.opts.core(p); !reflect.DeepEqual(cfg, l.history.config) {
		l.history.config = cfg
		l.push(core.Reload{Config: cfg})
	}
	l.faults.network = p.faults
	for _, g := range l.opts.Groups {
		l.push(l.health(g.Name))
	}
	l.relocateAddresses()
	l.flush()
}

type faults struct {
	own     []core.Fault            // until the IPVS table is programmed
	given   map[string][]core.Fault // by group, from Health; "": the director itself
	network map[string][]core.Fault // by group, from the localNetwork
}

// health returns all faults of one group, or of the director itself if group is "".
func (l *loop) health(group string) core.Input {
	all := slices.Concat(l.faults.network[group], l.lost.faults(group), l.faults.given[group])
	if group == "" {
		all = slices.Concat(l.faults.own, all)
	}
	return core.Health{Group: group, Faults: all}
}
