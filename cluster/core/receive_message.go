package core

import (
	"slices"
	"time"
)

// window is how much older than the newest message of its process a message may
// be, in sequence numbers: the transport may reorder messages.
const window = 64

// receive processes a message. It ignores replays and messages of kinds that
// only a later version knows.
func (c *Core) receive(m *Message) {
	if !m.Kind.known() {
		return
	}
	if m.From == c.cfg.Name {
		if m.Boot != c.cfg.Boot && (c.duplicateNameAt == 0 || c.now > c.duplicateNameAt+time.Minute) {
			c.duplicateNameAt = c.now
			c.note("", Reason{Code: DuplicateName, Node: m.From})
		}
		return
	}
	wasAlone := c.alone()
	p := c.meet(m.From)
	if p == nil {
		c.note("", Reason{Code: TooManyPeers, Node: m.From})
		return
	}
	if !c.fresh(p, m) {
		if m.Kind == KindYield {
			// It may be overtaken, or from a process that doesn't count yet. After a replay, announcing does no harm.
			c.withGroup(m.Group, func(g *group) { g.overlapped = true })
		}
		return
	}
	if m.Kind.state() && c.ignores(m.Advert) {
		c.note("", Reason{Code: PeerReceivesNothing, Node: p.name})
		return
	}
	c.detectLoss(p, m.Seq)
	if m.Seq > p.maxSeq {
		p.maxSeq = m.Seq
		p.heard, p.credit = c.now, 0
	}
	switch {
	case m.Kind.state():
		if m.Seq > p.advSeq {
			c.applyAdvert(p, m)
		}
		if m.Kind == KindPing {
			c.pongs = append(c.pongs, p.name)
		}
	case m.Kind == KindLeave:
		p.left = true
		c.advertNow = true
	default:
		c.withGroup(m.Group, func(g *group) { g.message(p, m) })
	}
	if wasAlone && !c.alone() {
		c.renewNow = true // back to the short lifetime before the new director relies on it
	}
}

// fresh reports whether m comes from p's current process and is not old.
func (c *Core) fresh(p *peer, m *Message) bool {
	switch {
	case m.Boot == p.boot:
		return !p.left && m.Seq+window > p.maxSeq
	case m.Boot == 0:
		return false
	}
	i := slices.IndexFunc(p.old[:], func(old process) bool { return old.boot == m.Boot })
	known := i >= 0
	ended := known && !p.old[i].stillRuns(m)
	if p.boot != 0 && (ended || !c.dueOrWake(p.heard+c.dead(p))) && !c.proven(p, m) {
		return false
	}
	if known && (p.dup == 0 || c.now-p.dup > time.Minute) {
		p.dup = c.now
		c.note("", Reason{Code: DuplicateName, Node: p.name})
	}
	if p.boot != 0 {
		copy(p.old[1:], p.old[:])
		p.old[0] = process{p.boot, p.maxSeq, p.left}
	}
	*p = peer{
		name: p.name, old: p.old, dup: p.dup, boot: m.Boot, since: c.now, heard: c.now,
		adv: new(Advert), released: make(map[GroupID]uint64), verified: make(map[GroupID]verification),
	}
	return true
}

// proven reports whether m cannot be a replay: its sender has received a recent
// advert of ours, and one not older than the last advert that the known process
// confirmed. Without this check, a replay to a director that has just started,
// and so knows no earlier boot IDs, would silence the real sender.
func (c *Core) proven(p *peer, m *Message) bool {
	if m.Advert == nil {
		return false
	}
	for _, h := range m.Advert.Heard {
		if h.Node != c.cfg.Name || h.Boot != uint16(c.cfg.Boot) {
			continue
		}
		seq := c.seq - uint64(uint16(c.seq)-h.Seq)
		s := c.sent[seq%sentRing]
		return seq <= c.seq && s.seq == seq && seq >= p.confirm && c.now-s.at <= c.dead(p)
	}
	return false
}

func (c *Core) applyAdvert(p *peer, m *Message) {
	if p.advSeq == 0 {
		c.advertNow = true // send our state to the new director soon
	}
	if p.advSeq == 0 || p.adv.Digest != m.Advert.Digest {
		clear(c.comparisons)
	}
	before := p.adv
	p.advSeq, p.adv, p.advAt = m.Seq, m.Advert, c.now
	deaf := c.now > p.since+2*c.dead(p)
	for _, h := range p.adv.Heard {
		if h.Node != c.cfg.Name {
			continue
		}
		deaf = ms(int(h.Age)) > c.dead(p)
		if h.Boot == uint16(c.cfg.Boot) {
			c.confirmed(p, h.Seq)
		}
	}
	if m.Kind == KindAdvert && c.follows(p) && c.now >= c.advertAt-c.cfg.Timers.Interval/2 {
		c.advertAt = c.now
	}
	c.noteCondition(&p.notHeardBy, deaf, Reason{Code: NotHeardBy, Node: p.name})
	c.noteCondition(&p.skew, p.adv.Fingerprint != c.cfg.Fingerprint, Reason{Code: Skew, Node: p.name})
	c.noteCondition(&p.count, int(p.adv.Directors) != c.cfg.Directors,
		Reason{Code: DirectorCount, Node: p.name, N: int(p.adv.Directors), Of: c.cfg.Directors})
	for i := range p.adv.Groups {
		s := &p.adv.Groups[i]
		c.withGroup(s.ID, func(g *group) {
			g.heard(s)
			g.verify(p)
			if g.state.Holds() && !s.hasVIPs() && before.hasVIPs(g.id) {
				g.otherDropped()
			}
			if s.State == Releasing {
				g.freeVote(p, s.Term)
			}
		})
	}
}

func (c *Core) noteCondition(told *bool, is bool, r Reason) {
	if *told != is {
		*told = is
		c.do(Note{At: c.now, Reason: r, Over: !is})
	}
}

// confirmed records the newest advert of ours that p has received, from the low
// bits of its sequence number.
func (c *Core) confirmed(p *peer, low uint16) {
	back := uint64(uint16(c.seq) - low)
	if back < c.seq && c.seq-back > p.confirm {
		p.confirm = c.seq - back
	}
}

// confirmedAt returns when the newest advert that p confirmed was sent. It
// returns false if that advert is older than seq.
func (c *Core) confirmedAt(p *peer, seq uint64) (time.Duration, bool) {
	s := c.sent[p.confirm%sentRing]
	return s.at, p.confirm >= seq && p.confirm > 0 && s.seq == p.confirm
}

// state returns our own advert.
func (c *Core) state() *Advert {
	t := c.cfg.Timers
	a := &Advert{
		Interval:    toMs(t.Interval),
		Suspect:     toMs(t.Suspect),
		Dead:        toMs(c.ownDead()),
		Fence:       toMs(c.lifetime() + fenceMargin),
		Directors:   uint8(c.cfg.Directors),
		Reach:       uint8(c.witnessReplies.best()),
		Witnesses:   uint8(c.cfg.Witnesses),
		Fingerprint: c.cfg.Fingerprint,
		MACs:        c.cfg.MACs,
		Digest:      c.abilities[c.cfg.Name].Digest,
	}
	if a.Digest != 0 {
		a.Flags |= hasDigest
	}
	if c.stopping {
		a.Flags |= Leaving
	}
	if c.noWitness() {
		a.Flags |= WitnessesSilent
	}
	if c.receivesNothing() {
		a.Flags |= ReceivesNothing
	}
	for _, g := range c.groups {
		a.Groups = append(a.Groups, g.wireState())
	}
	for _, p := range c.peers {
		if p.advSeq > 0 && !p.left {
			a.Heard = append(a.Heard, Heard{p.name, uint16(p.boot), uint16(p.advSeq), toMs(c.now - p.heard)})
		}
	}
	return a
}

func toMs(d time.Duration) uint16 { return uint16(min(max(d.Milliseconds(), 0), 65535)) }
