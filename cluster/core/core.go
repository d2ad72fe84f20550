package core

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// Core is the state machine of one director with all of its groups. Create it
// with New.
type Core struct {
	cfg       Config
	rng       *rand.Rand
	now       time.Duration
	startedAt time.Duration // time of the first Step
	next      time.Duration // deadline of the next Step
	peers     []*peer       // sorted by name
	removed   []string      // see Removed
	groups    []*group      // in the order of the configuration
	faults    []Fault       // of the director
	unchecked []string      // see Unchecked

	abilities   map[string]Abilities // by director
	comparisons map[move]Comparison  // of these abilities, as far as they were needed

	seq               uint64
	sent              [sentRing]sentAt // when the last adverts were sent
	advertAt          time.Duration    // when the next advert is due
	advertNow         bool             // send an advert in this Step
	pongs             []string
	burstAt           time.Duration // when the next pings are due
	renewAt           time.Duration // earliest time to renew all VIPs in one batch
	renewNow          bool
	quietUntil        time.Duration // no announcements until then, after a stall
	duplicateNameAt   time.Duration // when another director with our name was last reported
	stallAt           time.Duration // time of the last stall; 0: none
	witnessReplies    witnessHistory
	turn              probeTurn
	reachAt           time.Duration // when the next Reach is due
	reachTurn         int           // selects its group
	connectionsSynced bool
	missingSince      time.Duration
	restarting        bool
	stopRequested     bool
	stopping          bool
	leavesSent        int
	leaveAt           time.Duration

	loss, delays     symptom // lost messages; late confirmations of our leases
	confirmationLate bool
	lease            time.Duration // for how long the confirmation of a new message counts

	actions         []Action
	witnessInterval time.Duration // Every of the last AskWitnesses
	started         bool
}

const (
	never   = time.Duration(1<<63 - 1)
	catchUp = 20 * time.Millisecond // after a stall, until the messages that waited have been processed
	// sentRing is how many messages are remembered. While the confirmation of one
	// counts, a director may send 1,920 pings and answers to the 16 others.
	sentRing = 2048
)

type sentAt struct {
	seq    uint64
	at     time.Duration
	leased time.Duration // until when its confirmation counts
}

// New returns a Core. The first Step starts it.
func New(cfg Config) *Core {
	c := &Core{cfg: cfg.withDefaults(), abilities: map[string]Abilities{}, comparisons: map[move]Comparison{}}
	c.updateLease()
	c.rng = rand.New(rand.NewPCG(c.cfg.Seed, c.cfg.Boot))
	for _, gc := range c.cfg.Groups {
		g := newGroup(c, gc)
		if choice := cfg.Earlier.Choices[g.name]; choice != nil { // it lasts only if the VIPs are adopted
			g.pinned, g.choice = true, choice
		}
		c.groups = append(c.groups, g)
	}
	return c
}

// NextDeadline returns the time by which Step must be called with a Tick.
func (c *Core) NextDeadline() time.Duration { return c.next }

// Step processes one input and returns the actions to carry out, in this order.
func (c *Core) Step(now time.Duration, in Input) []Action {
	c.actions = nil
	now = max(now, c.now)
	if !c.started {
		c.started, c.startedAt, c.now = true, now, now
		for _, g := range c.groups {
			g.report(0, Reason{Code: Started})
		}
		c.advertNow = true
	} else {
		late := now - max(c.now, min(c.next, now))
		c.now = now
		if late > c.cfg.Timers.Interval {
			c.stalled(late)
		}
	}
	in.apply(c) // runGroups then decides what to do
	c.next = never
	c.beginStop()
	c.forgetRemoved()
	c.updateSymptoms()
	c.weighLosses()
	c.runGroups()
	c.stop()
	c.ping()
	for _, name := range c.pongs {
		c.sendState(KindPong, name)
	}
	c.pongs = c.pongs[:0]
	c.advertise()
	for _, g := range c.groups {
		g.renew()
	}
	c.renewNow = false
	slices.SortStableFunc(c.actions, func(a, b Action) int { return cmp.Compare(a.urgency(), b.urgency()) })
	return c.actions
}

// wakeAt sets the deadline of the next Step to t or earlier, if t is in the future.
func (c *Core) wakeAt(t time.Duration) {
	if t > c.now {
		c.next = min(c.next, t)
	}
}

// dueOrWake reports whether the time t has come, and otherwise asks for a Step at t. A call that && or || skips asks for
// none, so the conditions before it must be ones whose change causes a Step.
func (c *Core) dueOrWake(t time.Duration) bool {
	c.wakeAt(t)
	return c.now >= t
}

func (c *Core) do(a Action) { c.actions = append(c.actions, a) }

// withGroup calls f for the group with this ID, if there is one.
func (c *Core) withGroup(id GroupID, f func(*group)) {
	for _, g := range c.groups {
		if g.id == id {
			f(g)
		}
	}
}

// runGroups runs the state machine of each group until its state no longer
// changes.
func (c *Core) runGroups() {
	for _, g := range c.groups {
		for range maxTurns {
			if !g.turn() {
				break
			}
		}
	}
	c.askWitnesses()
	c.paceProbes()
}

const maxTurns = 12 // more than there are states

// stalled handles a stall of this process. It adds the stall to the time at
// which each peer was last heard: a peer is not dead because this process did
// not run.
func (c *Core) stalled(gap time.Duration) {
	c.stallAt = c.now
	c.quietUntil = c.now + c.cfg.Timers.quiet()
	for _, p := range c.peers {
		credit := min(gap, 3*c.dead(p)-p.credit)
		if credit > 0 {
			p.credit += credit
			p.heard = min(p.heard+credit, c.now)
		}
	}
	for _, g := range c.groups {
		g.stalled(gap)
	}
	c.note("", Reason{Code: Stall, Age: gap})
	// Process the messages received during the stall first: another director may
	// hold the group.
	c.renewAt = max(c.renewAt, c.now+catchUp)
	c.burstAt = c.now
	c.advertAt = c.now
}

func (c *Core) note(group string, r Reason) {
	c.do(Note{Group: group, At: c.now, Reason: r})
}

// advertise sends our state when it is due or has changed.
func (c *Core) advertise() {
	if c.leavesSent > 0 {
		return
	}
	if c.advertNow || c.dueOrWake(c.advertAt) {
		c.advertNow = false
		c.advertAt = c.now + c.cfg.Timers.Interval
		if slices.ContainsFunc(c.peers, c.follows) {
			c.advertAt += c.cfg.Timers.Interval / 8 // the holder's advert comes first
		}
		c.wakeAt(c.advertAt)
		c.sendState(KindAdvert, "")
	}
}

// follows reports whether this director sends its adverts in answer to those of
// p, because p holds a group and this director holds none. So the holder knows
// without delay that its adverts arrive, and each process wakes up less often.
func (c *Core) follows(p *peer) bool {
	holds := func(s GroupState) bool { return s.State.Holds() }
	return slices.ContainsFunc(p.adv.Groups, holds) && c.alive(p) &&
		!slices.ContainsFunc(c.groups, func(g *group) bool { return g.state.Holds() })
}

// ping sends a ping to each director whose advert is late, or to all directors
// if our lease is about to expire: many lost messages, not a few, must make a
// director look dead.
func (c *Core) ping() {
	all := slices.ContainsFunc(c.groups, func(g *group) bool { return g.unconfirmedFor(c.cfg.Timers.overdue()) })
	var whom []*peer
	for _, p := range c.peers {
		if c.late(p) {
			whom = append(whom, p)
		}
	}
	if !all && len(whom) == 0 || !c.dueOrWake(c.burstAt) {
		return
	}
	c.burstAt = c.now + c.cfg.Timers.Burst
	c.wakeAt(c.burstAt)
	if all {
		c.sendState(KindPing, "")
		return
	}
	for _, p := range whom {
		c.sendState(KindPing, p.name)
	}
}

// sendState sends our state and records the time: the Heard lists of other
// directors confirm messages by their sequence number.
func (c *Core) sendState(kind Kind, to string) {
	m := c.message(kind)
	m.Advert = c.state()
	c.sent[m.Seq%sentRing] = sentAt{m.Seq, c.now, c.now + c.lease}
	c.do(Send{To: to, Message: m})
}

func (c *Core) message(kind Kind) *Message {
	c.seq++
	return &Message{Kind: kind, From: c.cfg.Name, Boot: c.cfg.Boot, Seq: c.seq}
}

// send sends a message about one group. It returns the message, so that the caller
// can set the remaining fields.
func (c *Core) send(to string, kind Kind, g *group, term uint32) *Message {
	m := c.message(kind)
	m.Group, m.Term = g.id, term
	c.do(Send{To: to, Message: m})
	return m
}

// reload applies another configuration. Groups that remain keep their state.
func (c *Core) reload(cfg Config) {
	cfg.Name, cfg.Boot = c.cfg.Name, c.cfg.Boot
	cfg.Earlier = c.cfg.Earlier
	old := c.groups
	c.cfg, c.groups = cfg.withDefaults(), nil
	for _, gc := range c.cfg.Groups {
		i := slices.IndexFunc(old, func(g *group) bool { return g.name == gc.Name })
		if i < 0 {
			g := newGroup(c, gc)
			g.report(0, Reason{Code: Started})
			c.groups = append(c.groups, g)
			continue
		}
		old[i].configure(gc)
		c.groups = append(c.groups, old[i])
		old = slices.Delete(old, i, i+1)
	}
	for _, g := range old {
		if g.state.Holds() {
			c.send("", KindYield, g, g.term)
		}
		g.endOperation(false, Reason{Code: GroupRemoved})
		g.to(Standby, Reason{Code: GroupRemoved})
		c.do(Probe{Group: g.name})
	}
	c.advertNow = true
}
