package core

import (
	"slices"
	"time"
)

type neighborProbe struct {
	on     bool
	faces  []probedInterface
	proofs proofs

	every       time.Duration // of the last Probe
	openedAt    time.Duration // when the last turn began; 0: there was none
	queriedAt   time.Duration // when the last holder query was sent
	suspendedAt time.Duration // when a lasting obstacle was last seen
	obstacle    condition
}

type probedInterface struct {
	name    string
	open    bool // it is probed until it answers
	pending bool
	silent  int // consecutive probes without an answer that counts
	streak  int // consecutive answers before that
	at      time.Duration
	mac     MAC
}

// quietAfter is how many consecutive probes must remain unanswered before the
// VIPs count as silent: at 30 % packet loss, half of all probes get no answer.
// quietAfterMany is enough once the VIPs of a dead process may expire, if many
// probes in a row were answered before: such a network loses no packets.
const (
	quietAfter     = 12
	quietAfterMany = 3
	many           = 20
)

func (w *neighborProbe) configure(names []string) {
	if slices.EqualFunc(w.faces, names, func(f probedInterface, n string) bool { return f.name == n }) {
		return
	}
	w.faces = make([]probedInterface, len(names))
	for i, n := range names {
		w.faces[i].name = n
	}
}

func (w *neighborProbe) begin() {
	*w = neighborProbe{on: true, faces: w.faces}
	for i := range w.faces {
		w.faces[i] = probedInterface{name: w.faces[i].name}
	}
}

func (w *neighborProbe) open(now time.Duration) {
	w.openedAt = now
	for i := range w.faces {
		w.faces[i].open = true
	}
}

// suspend ends the probes until the next turn. Their results would be old by then.
func (w *neighborProbe) suspend(now time.Duration) {
	w.forget()
	w.suspendedAt = now
	for i := range w.faces {
		w.faces[i].open = false
	}
}

func (w *neighborProbe) forget() {
	w.proofs.since = 0
	for i := range w.faces {
		w.faces[i].pending, w.faces[i].silent = false, 0
	}
}

// beginsTurn reports whether the next probe on an interface is the first of a turn. A broadcast is enough for that one.
func (w *neighborProbe) beginsTurn(name string) bool {
	return slices.ContainsFunc(w.faces, func(f probedInterface) bool { return f.name == name && f.open && !f.pending })
}

func (w *neighborProbe) asked(name string) {
	for i := range w.faces {
		if f := &w.faces[i]; f.name == name && w.on {
			if f.pending {
				if f.silent++; f.silent >= quietAfter {
					f.streak = 0
				}
			}
			f.pending = true
		}
	}
}

// unanswered reports whether enough probes remained without an answer, on all interfaces.
func (g *group) unanswered() bool {
	expiring := g.expiring()
	for _, f := range g.probe.faces {
		if f.silent < g.c.probesNeeded() && (!expiring || f.silent < quietAfterMany || f.streak < many) {
			return false
		}
	}
	return true
}

// missed reports whether the last n probes remained without an answer, on all interfaces.
func (w *neighborProbe) missed(n int) bool {
	return !slices.ContainsFunc(w.faces, func(f probedInterface) bool { return f.silent < n })
}

// undecided reports whether it is not clear yet if the VIPs answer: a turn has
// begun, or too few probes remained unanswered.
func (w *neighborProbe) undecided(needed int) bool {
	return slices.ContainsFunc(w.faces, func(f probedInterface) bool {
		return f.silent < needed && (f.silent > 0 || f.open)
	})
}

// answer returns the last answer that counts, on any interface.
func (w *neighborProbe) answer() (mac MAC, at time.Duration) {
	f := w.lastAnswered()
	return f.mac, f.at
}

func (w *neighborProbe) lastAnswered() (last probedInterface) {
	for _, f := range w.faces {
		if f.at > last.at {
			last = f
		}
	}
	return last
}

// answered handles an answer to a probe.
func (g *group) answered(in Answered) {
	c, mac := g.c, in.MAC
	// The kernel counts lifetimes in seconds, so the last VIP of a dead process may expire
	// one second after the first. If packets are lost, a silent VIP doesn't show that.
	if in.Partial && g.expiring() && !c.loss.on {
		return
	}
	if slices.Contains(c.cfg.MACs, mac) {
		return
	}
	if !g.mayHold(mac) {
		g.foreign(mac)
		return
	}
	g.probe.proofs.neighbor = true
	g.probe.record(in.Interface, mac, c.now)
}

// mayHold reports whether an answer that is not authenticated counts: if it comes from the
// holder, or from a silent director, which may have taken over. If no holder is known
// and a director is silent, that of an unknown machine counts, too.
func (g *group) mayHold(mac MAC) bool {
	c, h := g.c, &g.lastHolder
	if h.name != "" && (slices.Contains(h.macs, mac) || len(h.macs) == 0) {
		return true
	}
	if p := c.peerAt(mac); p != nil {
		return !c.isCurrent(p)
	}
	return !h.silent() && !c.complete()
}

// record records an answer that counts. A probe may get several, but extends the streak once.
func (w *neighborProbe) record(face string, mac MAC, now time.Duration) {
	for i := range w.faces {
		if f := &w.faces[i]; f.name == face {
			if w.proofs.since == 0 || f.silent >= quietAfter {
				w.proofs.since = now
			}
			if f.silent > 0 {
				f.streak = 0
				w.proofs.loss.add(now)
			} else if f.pending {
				f.streak++
			}
			f.pending, f.silent, f.at, f.mac = false, 0, now, mac
			f.open = false
		}
	}
}

// strangers records the machines that answer for the group's VIPs but are not
// directors that hold it.
type strangers struct {
	macs  []MAC         // reported, each once in strangersFor
	since time.Duration // when the first one was reported
	more  int           // answers from other MAC addresses since countedAt
	// countedAt is when more was last reported.
	countedAt time.Duration
}

// Any machine on the segment can answer from any number of MAC addresses. After
// maxStrangers of them, one note per minute reports the number of further
// answers.
const (
	maxStrangers = 8
	strangersFor = time.Hour
)

func (g *group) foreign(mac MAC) {
	now, s := g.c.now, &g.strangers
	if len(s.macs) > 0 && now >= s.since+strangersFor {
		s.macs = nil
	}
	switch {
	case slices.Contains(s.macs, mac):
	case len(s.macs) < maxStrangers:
		if len(s.macs) == 0 {
			s.since = now
		}
		s.macs = append(s.macs, mac)
		g.c.note(g.name, Reason{Code: ForeignAnswer, MAC: mac})
	default:
		if s.more++; s.countedAt == 0 || now >= s.countedAt+time.Minute {
			g.c.note(g.name, Reason{Code: ManyAnswers, N: s.more, Of: maxStrangers})
			s.more, s.countedAt = 0, now
		}
	}
}
