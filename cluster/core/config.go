package core

import (
	"cmp"
	"hash/fnv"
	"slices"
	"time"
)

// Policy selects what prevents both halves of a partitioned cluster from
// serving the same VIPs.
type Policy string

const (
	Witness  Policy = "witness"  // a claim needs an answer from a witness; for two directors
	Majority Policy = "majority" // a claim needs a majority of the configured directors
	None     Policy = "none"     // a claim needs only that the VIPs do not answer
)

// Timers are the times of a profile. If another director advertises other values
// of Suspect and Dead, the larger ones apply to it, so that the profile can be
// changed on one director at a time.
type Timers struct {
	Interval         time.Duration // between adverts; a director whose advert is late gets pings
	Suspect          time.Duration // silence after which the VIPs of a holder are probed, too
	Dead             time.Duration // silence after which a holder may be replaced
	Burst            time.Duration // between pings, and between probes
	Lifetime         time.Duration // of a VIP in the kernel; renewed after each quarter
	IsolationTimeout time.Duration // replaces Lifetime while no other director is known

	// MajorityDead replaces Dead with the policy Majority, if it is longer. A holder
	// whose process waits for a processor for nearly that long loses its votes. With
	// the other policies, its VIPs still answer, and nothing happens.
	MajorityDead time.Duration
}

// The profiles. TestFalseTakeovers shows what shorter times would cost.
var (
	Standard = Timers{ms(100), ms(180), ms(280), ms(5), 2 * time.Second, time.Minute, ms(340)}
	Fast     = Timers{ms(25), ms(50), ms(90), ms(2), 2 * time.Second, time.Minute, ms(260)}
	Relaxed  = Timers{ms(500), ms(1500), ms(3000), ms(50), 5 * time.Second, time.Minute, 0}
)

// overdue returns the time after which the next advert of a director is late.
func (t Timers) overdue() time.Duration { return t.Interval * 5 / 4 }

// quiet returns for how long after its own stall a director may still get old messages.
// It neither takes nor announces VIPs meanwhile.
func (t Timers) quiet() time.Duration { return 2 * t.Interval }

func ms(n int) time.Duration { return time.Duration(n) * time.Millisecond }

var profiles = map[string]Timers{"standard": Standard, "fast": Fast, "relaxed": Relaxed}

func Profile(name string) (Timers, bool) {
	t, ok := profiles[cmp.Or(name, "standard")]
	return t, ok
}

// profileWith returns the name of the profile with that time between adverts, or "".
func profileWith(interval time.Duration) string {
	for name, t := range profiles {
		if t.Interval == interval {
			return name
		}
	}
	return ""
}

// GroupID identifies a group in messages.
type GroupID uint32

// ID returns the GroupID of the group with that name.
func ID(name string) GroupID {
	h := fnv.New32a()
	h.Write([]byte(name))
	return GroupID(h.Sum32())
}

// Group is the configuration of a group of VIPs that move together.
type Group struct {
	Name       string
	Priority   int      // 0: Config.Priority
	Interfaces []string // on which its VIPs can be probed; none: only the silence of the holder counts
}

// Config is the configuration of a Core. It must be valid: the configuration file and
// the hashes of the groups' names were checked. For the fields after Groups, a zero
// value means the default.
type Config struct {
	Name      string // of this director, at most 63 bytes
	Boot      uint64 // random ID, different after each start
	Seed      uint64 // with Boot, of the random back-off after a failed vote
	Directors int    // number of configured directors: len(join)+1
	Priority  int    // the highest wins an election
	Groups    []Group

	Timers       Timers        // default: Standard
	Quorum       Policy        // default: None for one director, Witness for two, Majority for more
	Witnesses    int           // number of configured witnesses
	Preempt      bool          // ask a holder with a lower priority to hand over
	PreemptDelay time.Duration // how long the own priority must have been higher before that
	SyncTimeout  time.Duration // how long after the start preemption waits for the synced connections; default: 60 s
	StartHold    time.Duration // how long to listen after the start before any claim; default: 3 s or more, by Timers
	RecoverDelay time.Duration // how long to wait after a fault; default: 5 s
	DropIsolated bool          // drop the VIPs if no other director and no witness answers
	Fingerprint  uint64        // of the settings that must be the same on all directors
	MACs         []MAC         // of the interfaces with VIPs
	Addresses    int           // number of VIPs in all groups

	PrepareTimeout time.Duration // how long a handover waits for Prepared; default: there is no Prepare
	ObserveTimeout time.Duration // the same for Observed

	Earlier Memory // the last Status.Memory of the earlier process; a Reload keeps it
}

// AddressTime is how much longer each limit for adding or removing VIPs is for each VIP. It is
// meant for a starved machine: the other director is probably no faster, and giving up serves nobody.
const AddressTime = 20 * time.Millisecond

// lifetimePerAddress is how much longer the VIPs last for each VIP.
const lifetimePerAddress = 5 * time.Millisecond

// addressTime returns the time for the VIPs of all groups, which may move at the same time.
func (c *Core) addressTime() time.Duration { return time.Duration(c.cfg.Addresses) * AddressTime }

// hysteresis is how much better the priority of another director must be than that
// of a degraded holder.
const hysteresis = 10

// Limits of the message format, except for MaxWitnesses.
const (
	MaxName      = 63
	MaxGroups    = 64
	MaxPeers     = 16
	maxMACs      = 16
	MaxWitnesses = 16
)

func (c Config) withDefaults() Config {
	c.Directors = max(c.Directors, 1)
	c.Timers = cmp.Or(c.Timers, Standard)
	c.Quorum = cmp.Or(c.Quorum, [...]Policy{None, Witness, Majority}[min(c.Directors, 3)-1])
	if c.Quorum == Majority {
		c.Timers.Dead = max(c.Timers.Dead, c.Timers.MajorityDead)
	}
	c.Priority = cmp.Or(c.Priority, 100)
	c.SyncTimeout = cmp.Or(c.SyncTimeout, time.Minute)
	c.StartHold = cmp.Or(c.StartHold, max(3*time.Second, c.Timers.Dead+5*c.Timers.Interval))
	c.RecoverDelay = cmp.Or(c.RecoverDelay, 5*time.Second)
	c.Groups, c.MACs = slices.Clone(c.Groups), slices.Clone(c.MACs[:min(len(c.MACs), maxMACs)])
	return c
}
