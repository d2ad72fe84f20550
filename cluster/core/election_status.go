package core

import (
	"time"
)

// Status is a snapshot of a Core for the status output and metrics. Times are
// on the clock of Step.
type Status struct {
	Groups []GroupStatus
	Peers  []PeerStatus
	Memory Memory

	Profile string
}

// GroupStatus is the status of one group on this director.
type GroupStatus struct {
	Name       string
	State      State
	Since      time.Duration
	Reason     Reason // why the group is in its state
	WaitReason Reason // why the group does not act
	Holder     string // the director that holds the group, as far as is known; "": none
	Term       uint32 // the highest term seen
	Effective  int    // the priority reduced by faults
	Pinned     bool   // an operator's Choice keeps the group on Holder

	// Confirmed is a director whose adverts don't arrive, but that confirms on the network of the VIPs that it holds them.
	// One that was never heard has its MAC address as its name.
	Confirmed string
}

// PeerStatus is the status of another director.
type PeerStatus struct {
	Name   string
	Alive  bool
	Left   bool
	Skew   bool         // its configuration differs: it has another fingerprint
	Groups []GroupState // must not be changed
	Digest uint64       // of its Abilities
	MACs   []MAC        // of its interfaces with VIPs; must not be changed
	Deaf   bool         // its last advert says that it doesn't hear this director

	Profile string // "": not known
}

// Status returns a snapshot. It changes nothing but the deadline, which may
// become earlier.
func (c *Core) Status() Status {
	s := Status{Memory: c.memory(), Profile: profileWith(c.cfg.Timers.Interval)}
	for _, g := range c.groups {
		prio, _, _ := g.effective()
		s.Groups = append(s.Groups, GroupStatus{
			Name: g.name, State: g.state, Since: g.since, Reason: g.reason, WaitReason: g.waitReason, Holder: g.holder(),
			Term: g.highestTerm, Effective: prio, Confirmed: g.confirmedHolder(), Pinned: g.holderChosen(),
		})
	}
	for _, p := range c.peers {
		s.Peers = append(s.Peers, PeerStatus{
			Name: p.name, Alive: c.alive(p), Left: p.left, Skew: p.skew, Groups: p.adv.Groups, Digest: p.adv.Digest, MACs: p.adv.MACs,
			Deaf: p.notHeardBy, Profile: profileWith(ms(int(p.adv.Interval))),
		})
	}
	return s
}
