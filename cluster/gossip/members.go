package gossip

import (
	"bytes"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// State is the state of a director, as this director sees it.
type State int

// The states of a director.
const (
	Absent State = iota // configured, but never seen
	Alive
	Suspect // it did not answer a probe; memberlist declares it dead unless it responds
	Dead    // it stopped responding
	Left    // it announced that it leaves
)

func (s State) String() string {
	return [...]string{"absent", "alive", "suspect", "dead", "left"}[s]
}

// Member is a director, as this director sees it.
type Member struct {
	Name       string
	Addr       netip.AddrPort
	State      State
	Since      time.Time // when State last changed
	Boot       uint64    // boot ID of its running process
	Meta       []byte    // metadata from its SetMeta; read-only
	Streams    bool      // Dial can reach it: it has Options.Serve
	Heard      time.Time // of its last message or answer to a probe; only good for time.Since
	Self       bool
	Configured bool   // its address is in Join, or Self is true
	Err        string // why it can't be joined

	farewell uint64      // boot ID of the process that announced that it leaves
	starts   []time.Time // times of the last restarts (new boot IDs), at most duplicateStarts
}

// joined reports whether memberlist counts the director as a live member.
func (m *Member) joined() bool { return m.State == Alive || m.State == Suspect }

// forgetAfter is how long a dead or left director stays in Members if it is not
// in Join.
const forgetAfter = 10 * time.Minute

// memberTable stores the directors. memberlist's callbacks write it and Members
// reads it. No other code is called while its lock is held.
type memberTable struct {
	self    string
	changed worker.Signal

	mu      sync.Mutex
	members map[string]*Member
}

// duplicateStarts restarts within duplicateWindow mean a crash loop, or two
// machines that share a name and an address.
const (
	duplicateStarts = 5
	duplicateWindow = time.Minute
)

// alive records a live director that memberlist reports. joined is true if
// memberlist did not count it as live before.
func (v *memberTable) alive(n *memberlist.Node, joined bool) {
	meta, _ := decodeMeta(n.Meta) // NotifyAlive has rejected invalid metadata
	now := time.Now()
	addr := nodeAddr(n)
	v.mu.Lock()
	defer v.mu.Unlock()
	defer v.changed.Set()
	m := v.members[n.Name]
	if m == nil {
		m = &Member{Name: n.Name, Self: n.Name == v.self}
		v.members[n.Name] = m
	}
	if m.Boot != meta.boot {
		m.State, m.Since = Alive, now
		if m.Boot != 0 {
			m.starts = append(m.starts[max(0, len(m.starts)+1-duplicateStarts):], now)
		}
	} else if joined {
		v.set(m, Alive, now)
	}
	if m.farewell == meta.boot && meta.boot != 0 && !m.Self {
		v.set(m, Left, now)
	}
	m.Addr, m.Boot, m.Meta = addr, meta.boot, bytes.Clone(meta.user)
	m.Streams = meta.streams
	v.dropRenamed(addr)
}

// dropRenamed deletes dead and left directors at an address that a live
// director has now.
func (v *memberTable) dropRenamed(addr netip.AddrPort) {
	lives := func(m *Member) bool { return m.Addr == addr && m.joined() }
	if slices.ContainsFunc(slices.Collect(maps.Values(v.members)), lives) {
		maps.DeleteFunc(v.members, func(_ string, m *Member) bool { return m.Addr == addr && !m.joined() })
	}
}

// gone records that memberlist no longer counts a director as live. memberlist
// never sets Node.State, so only a leave message distinguishes Left from Dead.
func (v *memberTable) gone(name string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	defer v.changed.Set()
	m := v.members[name]
	if m == nil {
		return
	}
	if m.Self || m.farewell == m.Boot {
		v.set(m, Left, time.Now())
	} else {
		v.set(m, Dead, time.Now())
	}
	v.dropRenamed(m.Addr)
}

// left records a leave message.
func (v *memberTable) left(name string, boot uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	m := v.members[name]
	if m == nil || m.Self {
		return
	}
	m.farewell = boot
	if m.Boot == boot {
		v.set(m, Left, time.Now())
	}
}

// suspect records that a probe of this director failed.
func (v *memberTable) suspect(name string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if m := v.members[name]; m != nil && m.State == Alive {
		v.set(m, Suspect, time.Now())
	}
}

// heard records that a message or an answer arrived from a director at its
// known address.
func (v *memberTable) heard(name string, addr netip.AddrPort, at time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	m := v.members[name]
	if m == nil || m.Addr != addr {
		return
	}
	m.Heard = at
	if m.State == Suspect {
		v.set(m, Alive, time.Now())
	}
}

// get returns what is known about a director, or the zero Member if it was never
// seen.
func (v *memberTable) get(name string) Member {
	v.mu.Lock()
	defer v.mu.Unlock()
	if m := v.members[name]; m != nil {
		return *m
	}
	return Member{}
}

// joinedAt reports whether another live director has this address.
func (v *memberTable) joinedAt(addr netip.AddrPort) bool {
	return slices.Contains(v.joinedAddrs(), addr)
}

// joinedAddrs returns the addresses of all other live directors.
func (v *memberTable) joinedAddrs() []netip.AddrPort {
	v.mu.Lock()
	defer v.mu.Unlock()
	var addrs []netip.AddrPort
	for _, m := range v.members {
		if !m.Self && m.joined() {
			addrs = append(addrs, m.Addr)
		}
	}
	return addrs
}

// forget deletes directors that have been dead or left for longer than
// forgetAfter, except those for which keep returns true.
func (v *memberTable) forget(now time.Time, keep func(netip.AddrPort) bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for name, m := range v.members {
		if !m.Self && !m.joined() && !keep(m.Addr) && now.Sub(m.Since) > forgetAfter {
			delete(v.members, name)
			v.changed.Set()
		}
	}
}

func (v *memberTable) snapshot() []Member {
	v.mu.Lock()
	defer v.mu.Unlock()
	members := make([]Member, 0, len(v.members))
	for _, m := range v.members {
		members = append(members, *m)
	}
	return members
}

// set changes the state of a director. The caller holds the lock.
func (v *memberTable) set(m *Member, s State, now time.Time) {
	if m.State != s {
		m.State, m.Since = s, now
		v.changed.Set()
	}
}

func nodeAddr(n *memberlist.Node) netip.AddrPort {
	a, _ := netip.AddrFromSlice(n.Addr)
	return netip.AddrPortFrom(a.Unmap(), n.Port)
}
