package core

import "time"

// Action is something that the caller of Step must do. Drop comes first, because
// nothing may delay it.
type Action interface{ urgency() int }

// Drop removes the VIPs of a group: synchronously, before all other actions. It is no
// error if they are gone already.
type Drop struct{ Group string }

// Hold keeps the VIPs of a group on this director for Lifetime from now, and announces
// them when they come up. It is repeated to renew them. Several in one Step are one
// batch. The answer is an AddressResult.
type Hold struct {
	Group    string
	Lifetime time.Duration
	Renew    bool // this director holds the VIPs already
}

// AnnounceKind is the reason to announce VIPs again. It sets how often they are
// announced.
type AnnounceKind uint8

// The kinds of announcement. Hold itself announces VIPs when they come up.
const (
	AfterConflict AnnounceKind = iota + 1 // now and several times in the next seconds: another director held the group, too
	Defend                                // now: another machine answered for a VIP
	DefendTwice                           // now, and after the next frame: a director sends two, and a defense can come between them
	AfterStranger                         // once, within the ARP budget: a machine that claimed VIPs has fallen silent
)

// Announce announces the VIPs of a group to the neighbors again.
type Announce struct {
	Group string
	Kind  AnnounceKind
}

// Send sends a message to one director, or to all configured directors if To is
// "".
type Send struct {
	To      string
	Message *Message
}

// Probe starts probing the network for the VIPs of a group, or stops it if
// Every is 0.
type Probe struct {
	Group  string
	Every  time.Duration
	Paused bool // with Every 0: no probes are sent, but answers are still delivered
}

// AskHolder sends one holder query for the VIPs of a group: a question to the process of
// another director, in an Ethernet frame. Each answer is a HolderAnswered.
type AskHolder struct {
	Group, Interface string
	MAC              MAC  // of the other director, or the broadcast address
	Probe            bool // also send a probe to this MAC address; its answer is an Answered
}

// Examine starts to find out whether the answers from a MAC address come from a machine
// that has the VIPs of a group, or only from a switch. The result is an Examined.
type Examine struct {
	Group, Interface string
	MAC              MAC
}

// AskWitnesses starts frequent requests to the witnesses, or stops them if Every is 0.
type AskWitnesses struct{ Every time.Duration }

// Phases are the times of the phases of a failover, on the clock of Step. 0
// means that the phase did not occur.
type Phases struct {
	LastHeard time.Duration // last message from the old holder
	Suspected time.Duration // the old holder became suspect
	Permitted time.Duration // all conditions for a claim were met
	Decided   time.Duration // this director claimed the group
	AddressUp time.Duration // the VIPs were in the kernel
	Announced time.Duration // the first announcement was sent
}

// Transition reports that a group changed state. A transition from Active to
// Active reports that the VIPs are up and has all Phases.
type Transition struct {
	Group    string
	From, To State
	At       time.Duration
	Term     uint32
	Holder   string // the director that holds the group, as far as is known; "": none
	Reason   Reason
	Phases   Phases // of the failover, if To is Active

	Withdrawn bool // an operator has withdrawn this director, which has the Reason of a failed track
}

// Decision reports why a group does not act. It is returned only when the reason
// changes.
type Decision struct {
	Group  string
	State  State
	Reason Reason
	Alarm  bool // an operator should check it
}

// Note reports a condition that changes no state, such as a different configuration, a
// link that works in one direction only, or a real server that answers ARP for a VIP.
type Note struct {
	Group  string // "" for the director itself
	At     time.Duration
	Reason Reason
	Over   bool // the condition has ended
}

// ConflictOver reports that the other director that held a group at the same
// time has dropped it, and that this director still holds it.
type ConflictOver struct {
	Group  string
	At     time.Duration
	Term   uint32
	Reason Reason
}

// Answer is the result of a Failover for one group.
type Answer struct {
	ID     any // of Failover
	Group  string
	OK     bool
	Reason Reason
	// Downtime is how long no director held the VIPs, as far as is known. It is 0
	// if the successor held them before the old holder dropped them.
	Downtime time.Duration
	From     string // the director that held the group before; "": none did, or the group didn't have to move
}

// Stopped reports that this director holds no group, and that all other directors were
// informed.
type Stopped struct{}

func (Drop) urgency() int         { return 0 }
func (Hold) urgency() int         { return 1 }
func (Send) urgency() int         { return 2 }
func (Announce) urgency() int     { return 3 }
func (Probe) urgency() int        { return 3 }
func (AskHolder) urgency() int    { return 3 }
func (Examine) urgency() int      { return 3 }
func (AskWitnesses) urgency() int { return 3 }
func (Transition) urgency() int   { return 3 }
func (Decision) urgency() int     { return 3 }
func (Note) urgency() int         { return 3 }
func (ConflictOver) urgency() int { return 3 }
func (Observe) urgency() int      { return 3 }
func (Moved) urgency() int        { return 3 }
func (Prepare) urgency() int      { return 3 }
func (Answer) urgency() int       { return 3 }
func (Stopped) urgency() int      { return 3 }
