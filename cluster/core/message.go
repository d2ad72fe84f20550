package core

import "slices"

// Version is the version of the message format that Encode writes, and MinVersion the
// oldest one that Decode accepts.
const (
	Version    = 1
	MinVersion = 1
)

// Kind is the kind of a message.
type Kind uint8

// The kinds of messages. Advert, Ping and Pong carry an Advert. The others
// concern one group; boot ID and term identify them, so that a duplicate has no
// effect.
const (
	KindAdvert   Kind = iota + 1 // each interval, to all directors
	KindPing                     // an advert that requests an immediate answer
	KindPong                     // the answer to a ping
	KindHandover                 // holder to Node: take the group with Term
	KindTook                     // successor to holder: the group is taken with Term, and its VIPs are up
	KindRefuse                   // successor to holder: the handover is refused
	KindYield                    // holder to all: the group was held with Term and is dropped
	KindLeave                    // to all: this process ends
	KindVote                     // candidate to all: request for a vote for Term
	KindGrant                    // voter to candidate: the vote; no other candidate gets it for some time
	KindAbort                    // candidate to all: the vote for Term is canceled
	KindRequest                  // to the holder: hand over to Node; without Node and Operator: see Unpin
)

func (k Kind) known() bool { return k >= KindAdvert && k <= KindRequest }

// state reports whether the message carries an Advert.
func (k Kind) state() bool { return k >= KindAdvert && k <= KindPong }

// Message is what directors send each other. It must not be changed once sent
// or received.
type Message struct {
	Kind Kind
	From string
	Boot uint64
	Seq  uint64 // one counter for all messages of a process

	Advert *Advert // only in Advert, Ping and Pong

	Group    GroupID // this and the following fields: only in the other kinds
	Term     uint32
	Node     string
	Planned  bool // Vote: the claim is part of a handover
	Operator bool // Request, Handover: requested by an operator, regardless of the priorities
	Force    bool // Request, Handover: see Failover.Force
}

// Flags are the flags of an advert.
type Flags uint8

// The flags of an advert. Release 0.14 always sets 8 and 64, and ignores them.
const (
	Leaving         Flags = 1  // the process is about to end
	WitnessesSilent Flags = 4  // no witness answers
	ReceivesNothing Flags = 16 // nothing arrives from other directors or from witnesses
	hasDigest       Flags = 128
)

// Advert is the state that a director sends to the others.
type Advert struct {
	Interval, Suspect, Dead uint16 // ms
	Fence                   uint16 // ms after the last renewal until its VIPs have certainly expired; 0: they do not expire
	Flags                   Flags
	Directors               uint8 // number of configured directors
	Reach                   uint8 // number of witnesses that answer
	Witnesses               uint8 // number of configured witnesses
	Fingerprint             uint64
	MACs                    []MAC // of the interfaces with VIPs
	Groups                  []GroupState
	Heard                   []Heard
	Digest                  uint64 // see Abilities; only sent with the flag hasDigest
}

// GroupFlags are the flags of one group in an advert.
type GroupFlags uint8

// The flags of a group.
const (
	IsUp      GroupFlags = 1 << iota // the VIPs are in the kernel and were announced
	Eligible                         // the director can serve the group
	Damped                           // the director lost the group too often recently
	Planned                          // the director received the group by a handover
	Pinned                           // an operator moved the group to this director, which has no new fault
	Adopting                         // an earlier process left the VIPs in the kernel
	Lacking                          // the director would serve less than another standby
	Withdrawn                        // see Withdrawal
)

// GroupState is the state of one group in an advert.
type GroupState struct {
	ID       GroupID
	State    State
	Flags    GroupFlags
	Priority uint16 // reduced by faults
	Term     uint32 // of the holder's claim; on other directors the highest seen
	// Holder is the current holder whose adverts reach the sender. A director that
	// gets none of them learns from this field that there is a holder.
	Holder     string
	HolderTerm uint32
}

func (s GroupState) hasVIPs() bool { return s.State.Holds() || s.Flags&Adopting != 0 }

func (a *Advert) hasVIPs(id GroupID) bool {
	return slices.ContainsFunc(a.Groups, func(s GroupState) bool { return s.ID == id && s.hasVIPs() })
}

// Heard reports when a director last heard another one.
type Heard struct {
	Node string
	Boot uint16 // low bits of the boot ID
	Seq  uint16 // low bits of the sequence number of the newest advert
	Age  uint16 // time since the last message in ms, at most 65535
}
