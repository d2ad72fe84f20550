// Package pool decides the weight of each real server of one virtual service, from the verdicts of the health checks
// and from their history. It is pure: it has no clock, no kernel access and no logger. The past is in a History
// (history.go: what counts as a failure, and as up at the start). config/pool_rules.go has the defaults and limits.
//
// The rules apply in this order, each to the result of the one before:
//
//  1. Health: a server is up, down, or was adopted and waits for its first verdict (State, Adopted, KernelWeight).
//  2. Damping: a server that fails repeatedly stays out until it is stable (damping.go).
//  3. Weight: the configured weight, multiplied by the percentage that the server's
//     agent asks for (weight.go) and by the progress of its slow start (slow_start.go: in which steps).
//  4. Tiers: backups serve only while too few servers of the tiers before them do (decide.go).
//  5. min_up: the fallback takes over if too few servers serve in total (decide.go).
//  6. Fail-open: if too many servers fail at once, those that were good stay in (fail_open.go). Rule 4 doesn't count
//     them, so the next tier serves beside a failed one. Rule 5 does, so the fallback stays out.
//  7. Overrides: a server that an operator takes out has no weight, whatever the other rules
//     say. It counts as absent from the first rule on, so that a backup replaces a drained server.
//  8. Hash tables: for sh and mh, the weights are scaled if the kernel's table needs that (hash_buckets.go).
//  9. Suspension: a server that accepts no connections is marked, unless fail-open protects it (suspend.go). The caller
//     takes its weight away. No other rule counts that.
package pool

import (
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// Policy is the configuration of one virtual service's pool. With the zero
// value, servers that are up have their configured weight, and the fallback
// serves while no server is up.
type Policy struct {
	MinUp     int           // with fewer serving servers, backups and then the fallback serve; 0 means 1
	SlowStart time.Duration // time until a server that came up has its full weight; 0: none
	FailOpen  FailOpen
	Damping   Damping
}

// Rules are a policy with the other settings that it depends on.
type Rules struct {
	Policy
	Fallback    bool // a fallback is configured
	FineWeights bool // multiply the weights so that 1 % of the smallest one can be expressed

	Scheduler string // the weights are scaled if its hash table needs that
	Quiescent bool   // a server that is down stays in the table
}

// FailOpen keeps failing servers in service if many fail at once: the likely
// cause is then a common one, such as overload or the network path of the
// checks.
type FailOpen struct {
	Percent      int // starts if more than this share of the good servers fails; 0: off
	Within, Hold time.Duration
}

// Damping keeps a server out that fails too often.
type Damping struct {
	MaxFailures int // starts if there are more failures than this; 0: off
	Within      time.Duration
	StableTime  time.Duration
}

// Remembers reports whether the policy needs a History.
func (p Policy) Remembers() bool {
	return p.SlowStart > 0 || p.FailOpen.Percent > 0 || p.Damping.MaxFailures > 0
}

// need returns how many serving servers are enough.
func (p Policy) need() int { return max(p.MinUp, 1) }

// Server is one real server with its configuration and current state.
type Server struct {
	Addr   netip.AddrPort
	Weight uint32 // as configured
	Tier   int    // tier 1 serves first; 0 means 1

	State              checker.State
	Adopted            bool   // it was in the kernel at the start and has had no verdict yet
	KernelWeight       uint32 // its weight in the kernel, if Adopted
	Percent            uint16 // of the weight, as its agent asks; 100 without an agent
	Overridden         bool   // an operator's override or a maintenance file applies
	Returning          bool   // it is back from an override or a removal, and has passed no check since
	RefusesConnections bool   // down for a reason that overload does not explain: nothing listens, or the host is unreachable
	Unresponsive       bool   // it was found to accept no connections, whatever its verdict is
}

// good reports whether the server can serve, according to its health check. One that asks for a drain can't.
func (s Server) good() bool {
	return !s.Overridden && s.Percent > 0 && (s.State == checker.Up || s.waits() && s.KernelWeight > 0)
}

// waits reports whether the server waits for its first verdict and keeps the
// weight that it had in the kernel.
func (s Server) waits() bool { return s.State == checker.Unknown && s.Adopted }

func (s Server) tier() int { return max(s.Tier, 1) }

// Decision is the result of the rules for one virtual service.
type Decision struct {
	Assignments []Assignment // in the order of the servers
	Up          int          // number of servers that would serve without the fallback
	Fallback    bool         // the fallback gets the traffic
	Why         string       // why the fallback gets the traffic
	FailOpen    string       // state of fail-open, as text; "": not in effect
}

// Assignment is the result of the rules for one server.
type Assignment struct {
	Weight    uint32
	Down      bool   // down by its health check, so it may be left out of the table
	Why       string // why the weight differs from the configured one; "": it does not
	Passing   bool   // the weight depends on the history or on an agent
	Rising    bool   // in its slow start
	Damped    bool
	FailOpen  bool // down, and in service only because of fail-open
	Suspended bool // it should get no new connections, if another server has weight

	Serving uint32 // with the scheduler mh: the weight while it serves, also if it doesn't now

	Until time.Time // latest end of slow start, damping or fail-open, if nothing changes; zero: none
}
