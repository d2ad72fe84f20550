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
	*env
	name         string // of this director
	onTransition func(core.Transition)
	onRoleChange func(RoleChange)

	transitions map[string]uint64
	holders     map[string]string   // the last known holder of each group, for Failover.From
	claims      map[string]Failover // the last claim of each group: why, and from which holder
	failovers   map[string]*Failover
	moves       map[string]*LastMove
	notes       map[string]note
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

func newHistory(e *env, o Options) *history {
	h := &history{
		env: e, name: o.Core.Name, onTransition: o.OnTransition, onRoleChange: o.OnRoleChange,
		transitions: make(map[string]uint64),
		holders:     make(map[string]string),
		claims:      make(map[string]Failover),
		failovers:   make(map[string]*Failover),
		moves:       make(map[string]*LastMove),
		notes:       make(map[string]note),
	}
	if h.onTransition == nil {
		h.onTransition = func(core.Transition) {}
	}
	if h.onRoleChange == nil {
		h.onRoleChange = func(RoleChange) {}
	}
	return h
}

// transition logs the new state of a group and calls the hooks.
func (h *history) transition(t core.Transition) {
	h.changed = true
	args := []any{"group", t.Group, "from", t.From, "to", t.To, "reason", t.Reason.String(), "code", t.Reason.Code, "term", t.Term}
	if t.Holder != "" {
		args = append(args, "holder", t.Holder)
	}
	if t.From == core.Active && t.To == core.Active {
		f := h.failover(t)
		args = append(args, "decided_ms", ms(f.Decided), "address_ms", ms(f.AddressUp), "announced_ms", ms(f.Announced))
		if f.Suspected > 0 {
			args = append(args, "suspected_ms", ms(f.Suspected), "permitted_ms", ms(f.permitted))
		}
		if f.From != "" {
			args = append(args, "former_holder", f.From)
		}
		h.log.Info("VIPs added", args...)
		return
	}
	h.onTransition(t)
	h.transitions[t.To.String()]++
	if t.To == core.Active {
		h.claims[t.Group] = Failover{From: h.holders[t.Group], Reason: t.Reason.String()}
	}
	log := h.log.Info
	if isUnplanned(t) {
		log = h.log.Warn
	}
	log("group changed state", args...)
	if from, to := roleOf(t.From), roleOf(t.To); t.From != 0 && from != to {
		h.onRoleChange(RoleChange{
			Group: t.Group, From: from, To: to, Time: h.wallTime(t.At), Term: t.Term, Holder: t.Holder, Reason: t.Reason.String(),
		})
	}
}

// heldBy notes the holder of a group; "": none is known.
func (h *history) heldBy(group, holder string) {
	if holder == "" {
		return
	}
	if former := h.holders[group]; former != "" && former != holder {
		h.moves[group] = &LastMove{At: time.Now(), From: former, To: holder}
	}
	h.holders[group] = holder
}

// isUnplanned reports whether a fault makes this director take a group over, or give it up.
// Only the director that hands a group over knows why.
func isUnplanned(t core.Transition) bool {
	if t.To == core.Active {
		return slices.Contains([]core.Code{core.HolderDead, core.HolderUnconfirmed, core.HolderGone}, t.Reason.Code)
	}
	planned := []core.Code{core.ByOperator, core.Stopping, core.Preempted, core.GroupRemoved}
	withdrawn := t.Withdrawn && t.Reason.Code == core.Degraded
	return t.From == core.Active && !withdrawn && !slices.Contains(planned, t.Reason.Code)
}

// stillActive calls the hook of an active director again. Another holder's hook may have changed something outside of the
// cluster, such as the machine to which a cloud sends a public address. Or the kernel has removed the hook's routes with a VIP.
func (h *history) stillActive(group string, term uint32, reason string) {
	h.onRoleChange(RoleChange{Group: group, From: Active, To: Active, Time: time.Now(), Term: term, Holder: h.name, Reason: reason})
}

func (h *history) failover(t core.Transition) *Failover {
	p := t.Phases
	zero := cmp.Or(p.LastHeard, p.Decided)
	if p.Suspected == 0 {
		zero = p.Decided // no holder became silent
	}
	after := func(at time.Duration) float64 { return max(at-zero, 0).Seconds() }
	f := h.claims[t.Group]
	f.At, f.Decided, f.AddressUp, f.Announced = h.wallTime(p.Decided), after(p.Decided), after(p.AddressUp), after(p.Announced)
	if p.Suspected > 0 {
		f.Suspected, f.permitted = after(p.Suspected), after(p.Permitted)
	}
	h.failovers[t.Group] = &f
	return &f
}

// ms converts seconds to milliseconds, with one decimal.
func ms(seconds float64) float64 { return math.Round(1e4*seconds) / 10 }

func (h *history) decision(d core.Decision) {
	h.changed = true
	log := h.log.Info
	if d.Alarm {
		log = h.log.Warn
	}
	log("this director keeps its role for now", "group", d.Group, "state", d.State, "reason", d.Reason.String(), "code", d.Reason.Code)
}

// note keeps a note until its condition ends, and logs it once a minute at
// most.
func (h *history) note(n core.Note) {
	key := fmt.Sprint(n.Group, " ", n.Reason.Code, " ", n.Reason.Node, " ", n.Reason.MAC)
	old, again := h.notes[key]
	h.changed = true
	if n.Over {
		if again {
			delete(h.notes, key)
			h.log.Info("cluster issue cleared", "group", n.Group, "reason", n.Reason.String(), "code", n.Reason.Code)
		}
		return
	}
	if len(h.notes) > maxNotes {
		clear(h.notes)
	}
	now := note{text: n.Reason.String(), at: n.At}
	now.lasting = slices.Contains(lastingNotes, n.Reason.Code)
	if n.Group != "" {
		now.text = n.Group + ": " + now.text
	}
	log := h.log.Warn
	if n.Reason.Code == core.Skew { // each apply causes it; if it lasts, the problem files_differ is the warning
		log = h.log.Info
	}
	if again && n.At-old.at < errorPause {
		now.at = old.at
	} else {
		log("cluster issue detected", "group", n.Group, "reason", n.Reason.String(), "code", n.Reason.Code)
	}
	h.notes[key] = now
}

const maxNotes = 100

// loss notes what this director has lost for a group; "": nothing any more.
func (h *history) loss(group, text string) {
	key := "loss " + group
	old, was := h.notes[key]
	h.changed = true
	if text == "" {
		delete(h.notes, key)
		h.log.Info("this director has its own address and routes again", "group", group, "after", (h.now() - old.at).Round(time.Millisecond))
		return
	}
	if !was {
		old.at = h.now()
	}
	h.notes[key] = note{text: group + ": " + text + ", so this director is active only if no other one can be", at: old.at, lasting: true}
	h.log.Warn("this director lost an address or route, and is active only if no other one can be", "group", group, "reason", text)
}

var lastingNotes = []core.Code{core.Skew, core.DirectorCount, core.NotHeardBy, core.PacketLoss, core.LateConfirmations}

// current forgets old notes and returns the texts of the others.
func (h *history) current(now time.Duration) (texts []string) {
	maps.DeleteFunc(h.notes, func(_ string, n note) bool { return !n.lasting && now > n.at+noteLife })
	for _, key := range sortedKeys(h.notes) {
		texts = append(texts, h.notes[key].text)
	}
	return texts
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
