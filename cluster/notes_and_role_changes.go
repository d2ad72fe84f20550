package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
)

// history records past events for the log and the status.
type history struct {
	config      core.Config // the configuration that the core uses
	transitions map[string]uint64
	holders     map[string]string   // the last known holder of each group, for Failover.From
	claims      map[string]Failover // the last claim of each group: why, and from which holder
	failovers   map[string]*Failover
	notes       map[string]note
	lastLogged  map[string]time.Duration // when each error was last logged
	changed     bool
}

type note struct {
	text    string
	at      time.Duration
	lasting bool // the core reports the end of its condition
}

// How long notes are kept, and how often an error is logged.
const (
	noteLife   = 5 * time.Minute // for a note whose end is not reported
	errorPause = time.Minute     // between two log lines with the same error
)

func newHistory() history {
	return history{
		transitions: make(map[string]uint64),
		holders:     make(map[string]string),
		claims:      make(map[string]Failover),
		failovers:   make(map[string]*Failover),
		notes:       make(map[string]note),
		lastLogged:  make(map[string]time.Duration),
	}
}

// transition logs the new state of a group and calls the hooks.
func (l *loop) transition(t core.Transition) {
	l.history.changed = true
	args := []any{"group", t.Group, "from", t.From, "to", t.To, "reason", t.Reason.String(), "code", t.Reason.Code, "term", t.Term}
	if t.Holder != "" {
		args = append(args, "holder", t.Holder)
	}
	if t.From == core.Active && t.To == core.Active {
		f := l.failover(t)
		args = append(args, "decided_ms", ms(f.Decided), "address_ms", ms(f.AddressUp), "announced_ms", ms(f.Announced))
		if f.Suspected > 0 {
			args = append(args, "suspected_ms", ms(f.Suspected), "permitted_ms", ms(f.permitted))
		}
		if f.From != "" {
			args = append(args, "former_holder", f.From)
		}
		l.log.Info("addresses up", args...)
		return
	}
	l.muteAnnouncements(t.Group, t.To == core.Releasing)
	if l.opts.OnTransition != nil {
		l.opts.OnTransition(t)
	}
	l.history.transitions[t.To.String()]++
	if t.To == core.Active {
		l.history.claims[t.Group] = Failover{From: l.history.holders[t.Group], Reason: t.Reason.String()}
	}
	l.log.Info("group changed state", args...)
	if from, to := roleOf(t.From), roleOf(t.To); t.From != 0 && from != to && l.opts.OnRoleChange != nil {
		l.opts.OnRoleChange(RoleChange{
			Group: t.Group, From: from, To: to, Time: l.start.Add(t.At), Term: t.Term, Holder: t.Holder, Reason: t.Reason.String(),
		})
	}
}

// conflictOver calls the hook of an active director again. The other holder's
// hook ran, too, and may have changed something outside of the cluster, such as
// the machine to which a cloud sends a public address.
func (l *loop) conflictOver(c core.ConflictOver) {
	if l.opts.OnRoleChange != nil {
		l.opts.OnRoleChange(RoleChange{
			Group: c.Group, From: Active, To: Active, Time: l.start.Add(c.At), Term: c.Term, Holder: l.opts.Core.Name, Reason: c.Reason.String(),
		})
	}
}

func (l *loop) failover(t core.Transition) *Failover {
	p := t.Phases
	zero := cmp.Or(p.LastHeard, p.Decided)
	if p.Suspected == 0 {
		zero = p.Decided // no holder became silent
	}
	after := func(at time.Duration) float64 { return max(at-zero, 0).Seconds() }
	f := l.history.claims[t.Group]
	f.At, f.Decided, f.AddressUp, f.Announced = l.start.Add(p.Decided), after(p.Decided), after(p.AddressUp), after(p.Announced)
	if p.Suspected > 0 {
		f.Suspected, f.permitted = after(p.Suspected), after(p.Permitted)
	}
	l.history.failovers[t.Group] = &f
	return &f
}

// ms converts seconds to milliseconds, with one decimal.
func ms(seconds float64) float64 { return math.Round(1e4*seconds) / 10 }

func (l *loop) decision(d core.Decision) {
	l.history.changed = true
	log := l.log.Info
	if d.Alarm {
		log = l.log.Warn
	}
	log("group waits", "group", d.Group, "state", d.State, "reason", d.Reason.String(), "code", d.Reason.Code)
}

// note keeps a note until its condition ends, and logs it once a minute at
// most.
func (l *loop) note(n core.Note) {
	key := fmt.Sprint(n.Group, " ", n.Reason.Code, " ", n.Reason.Node, " ", n.Reason.MAC)
	old, again := l.history.notes[key]
	l.history.changed = true
	if n.Over {
		if again {
			delete(l.history.notes, key)
			l.log.Info("cluster note cleared", "group", n.Group, "reason", n.Reason.String(), "code", n.Reason.Code)
		}
		return
	}
	if len(l.history.notes) > maxNotes {
		clear(l.history.notes)
	}
	now := note{text: n.Reason.String(), at: n.At}
	now.lasting = slices.Contains(lastingNotes, n.Reason.Code)
	if n.Group != "" {
		now.text = n.Group + ": " + now.text
	}
	if again && n.At-old.at < errorPause {
		now.at = old.at
	} else {
		l.log.Warn("cluster note", "group", n.Group, "reason", n.Reason.String(), "code", n.Reason.Code)
	}
	l.history.notes[key] = now
}

const maxNotes = 100

var lastingNotes = []core.Code{core.Skew, core.DirectorCount, core.NotHeardBy, core.PacketLoss, core.LateConfirmations}

// current forgets old notes and returns the texts of the others.
func (s *history) current(now time.Duration) (texts []string) {
	maps.DeleteFunc(s.notes, func(_ string, n note) bool { return !n.lasting && now > n.at+noteLife })
	for _, key := range sortedKeys(s.notes) {
		texts = append(texts, s.notes[key].text)
	}
	return texts
}

// warnOnce logs a warning, but the same one once a minute at most.
func (l *loop) warnOnce(text string, args ...any) {
	key, now, logged := text+fmt.Sprint(args...), l.now(), l.history.lastLogged
	if last, known := logged[key]; known && now < last+errorPause {
		return
	}
	if len(logged) > maxNotes {
		clear(logged)
	}
	logged[key] = now
	l.log.Warn(text, args...)
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// Role is the role of this director for a group, for hooks and status.
type Role string

// The roles. A director is starting until it has listened for other directors.
const (
	Starting Role = "starting"
	Standby  Role = "standby"
	Active   Role = "active"
	Fault    Role = "fault"
)

func roleOf(s core.State) Role {
	switch s {
	case core.Init:
		return Starting
	case core.Active, core.Releasing:
		return Active
	case core.Faulty:
		return Fault
	default:
		return Standby
	}
}

// RoleChange reports that this director has another role for a group. From and
// To are Active if another director held the group, too, and has dropped it, or if
// a VIP was restored.
type RoleChange struct {
	Group    string
	From, To Role
	Time     time.Time
	Term     uint32
	Holder   string // the director that holds the group, as far as is known; "": none
	Reason   string
}
