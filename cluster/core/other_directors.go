package core

import (
	"slices"
	"strings"
	"time"
)

// peer is another director, known since its first message.
type peer struct {
	name       string
	boot       uint64
	old        [4]process // its earlier processes, to detect replays
	maxSeq     uint64     // highest sequence number of any message
	advSeq     uint64     // sequence number of the newest advert
	since      time.Duration
	heard      time.Duration // when any message of this process was last received, plus our stalls since then
	credit     time.Duration // stalls added to heard since the last message
	reached    time.Duration // when it last answered a Reach
	advAt      time.Duration
	adv        *Advert // empty if advSeq is 0
	gaps       gaps
	left       bool
	confirm    uint64 // our newest advert that the peer has received
	notHeardBy bool   // reported: the peer does not hear us
	skew       bool   // reported: its configuration differs
	count      bool   // reported: its number of directors differs
	dup        time.Duration
	released   map[GroupID]uint64 // sequence number of the message by which it dropped the group
	verified   map[GroupID]verification
}

// process is a process of a peer that another one has replaced.
type process struct {
	boot, maxSeq uint64
	left         bool
}

// stillRuns reports whether m is a new advert of the process. Then it was probably a replay that replaced it.
func (p process) stillRuns(m *Message) bool { return !p.left && m.Kind.state() && m.Seq > p.maxSeq }

func (c *Core) peer(name string) *peer {
	for _, p := range c.peers {
		if p.name == name {
			return p
		}
	}
	return nil
}

// peerAt returns the peer with that MAC address, or nil.
func (c *Core) peerAt(mac MAC) *peer {
	for _, p := range c.peers {
		if slices.Contains(p.adv.MACs, mac) {
			return p
		}
	}
	return nil
}

// meet returns the peer with that name and creates it if it is new. It returns
// nil if there are too many.
func (c *Core) meet(name string) *peer {
	p := c.peer(name)
	if p == nil && len(c.peers) < MaxPeers {
		p = &peer{name: name, adv: new(Advert), released: make(map[GroupID]uint64)}
		c.peers = append(c.peers, p)
		slices.SortFunc(c.peers, func(a, b *peer) int { return strings.Compare(a.name, b.name) })
	}
	return p
}

// group returns the state of a group from p's advert, or nil.
func (p *peer) group(id GroupID) *GroupState {
	if p == nil || p.left {
		return nil
	}
	for i := range p.adv.Groups {
		if p.adv.Groups[i].ID == id {
			return &p.adv.Groups[i]
		}
	}
	return nil
}

// holds returns p's state of a group if p holds the group, otherwise nil.
func (p *peer) holds(id GroupID) *GroupState {
	s := p.group(id)
	if s == nil || !s.State.Holds() || p.released[id] > p.advSeq {
		return nil
	}
	return s
}

func (c *Core) suspect(p *peer) time.Duration {
	return max(c.cfg.Timers.Suspect, ms(int(p.adv.Suspect)))
}

func (c *Core) dead(p *peer) time.Duration {
	return max(c.cfg.Timers.Dead, ms(int(p.adv.Dead)))
}

// alive reports whether p was heard recently.
func (c *Core) alive(p *peer) bool {
	return p != nil && !p.left && p.boot != 0 && !c.dueOrWake(p.heard+c.suspect(p))
}

// late reports whether p's next advert is overdue, until p counts as dead.
func (c *Core) late(p *peer) bool {
	if p.advSeq == 0 || p.left {
		return false
	}
	overdue := max(c.cfg.Timers.overdue(), Timers{Interval: ms(int(p.adv.Interval))}.overdue())
	return c.dueOrWake(p.heard+overdue) && !c.dueOrWake(p.heard+c.dead(p))
}

// inDoubt reports whether a director is silent, but not yet dead. A move that can wait
// does so until that is decided: the director may be the successor.
func (c *Core) inDoubt() bool {
	return slices.ContainsFunc(c.peers, func(p *peer) bool { return !c.alive(p) && c.late(p) })
}

// mayBeStalled is like inDoubt, for a move that was already accepted. With the profile fast, a busy director can count as
// dead for a moment.
func (c *Core) mayBeStalled() bool {
	return c.inDoubt() || slices.ContainsFunc(c.peers, func(p *peer) bool {
		return !p.left && !c.alive(p) && !c.dueOrWake(p.heard+takeTimeout)
	})
}

// count returns the number of directors for which is returns true. This one counts
// always.
func (c *Core) count(is func(*peer) bool) int {
	n := 1
	for _, p := range c.peers {
		if is(p) {
			n++
		}
	}
	return n
}

// living counts the live directors, and present all known ones that have not left.
func (c *Core) living() int  { return c.count(c.alive) }
func (c *Core) present() int { return c.count(func(p *peer) bool { return !p.left }) }

// complete reports whether the state of all directors is current.
func (c *Core) complete() bool { return c.count(c.isCurrent) >= c.directors() }

// isCurrent reports whether p's advert is current: it is no replay, because p
// has heard us recently, and it did not wait in a queue during our last stall.
func (c *Core) isCurrent(p *peer) bool {
	at, ok := c.confirmedAt(p, 1)
	return c.alive(p) && ok && c.now-at <= c.dead(p) && c.now-p.advAt <= c.suspect(p) &&
		(c.stallAt == 0 || p.advAt > c.stallAt+catchUp)
}

// alone reports whether no other director can take over: none was heard since
// the start, or all have left.
func (c *Core) alone() bool {
	return c.present() == 1 && (c.cfg.Quorum != Majority || c.cfg.Directors == 1)
}
