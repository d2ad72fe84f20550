package decide

import (
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/pool"
	"github.com/ipvsd/ipvsd/director/table"
)

// Decision is the result of the rules for each virtual service. It is never modified.
type Decision map[table.ServiceKey]*Service

// Service is the decision about one virtual service.
type Service struct {
	Wanted   bool // the kernel should have Entry; otherwise it should not have the virtual service
	Entry    table.Entry
	WhyEntry string // why the kernel should have the virtual service with these settings, or should not

	Serving  bool   // it can take a new client
	Fallback bool   // its fallback takes them
	Waiting  bool   // no configured real server serves, and one has no verdict yet or is still to be discovered
	Why      string // why no real server takes new clients; "": one does
	FailOpen string // see pool.Decision
	Standby  bool   // this director is a real server, and must pass no client on to another one

	Writer netip.AddrPort // with exclusive = true: the real server that gets the clients
	Cuts   bool           // Entry removes the former writer, and the next decision gives Writer its weight; that counts as serving

	Reasons map[netip.AddrPort]*Reason // without those that have the rule Up; see Of

	Accounts Accounts

	History pool.History
	Events  []pool.Event // what has changed in History
	Next    time.Time    // when a rule of the pool may change a weight without a new fact; zero: never

	settled *config.Virtual // from which alone it follows, or nil
}

// Rule is what has set the weight of a real server, or has removed it.
type Rule uint8

// The rules. Their numbers are part of the facts that the director sends.
const (
	Up         Rule = iota // the configured weight
	NoVerdict              // the weight that the kernel had, or none
	Down                   // by its health check
	Pooled                 // a rule of package pool, or the verdicts of other directors
	Fallback               // it is the fallback, and serves
	Overridden             // by an operator
	StandIn                // it left the configuration, and serves until another has its first verdict, or a discovered one is up
	Leaving                // it left the configuration, and finishes its connections
	Gone                   // only the kernel has it
	Manual                 // by another program
	Standby                // this director is a standby and a real server
	OtherRole              // it is another director, which could balance the packets again
	Suspended              // it accepts no connections
	Checking               // it carries a health check with path = "vip"
	Reserve                // it is healthy, but not the writer
	NoAccount              // a database that rejects the director's address, while another one admits it
	Returning              // it is back from an override or a removal, and waits for a new check
)

// Reason says why a real server has its weight.
type Reason struct {
	Rule    Rule
	Passing bool      // the weight depends on earlier events, on an agent or on the role of this director
	Damped  bool      // see pool.Assignment
	Rising  bool      // in its slow start
	Why     string    // empty for Up, NoVerdict and Down, whose reason is the result of the check
	Until   time.Time // when the rule ends by itself; zero: it has no such end
}

// Of returns the decision about a virtual service. It is empty if there is none.
func (d Decision) Of(key table.ServiceKey) *Service {
	if s, ok := d[key]; ok {
		return s
	}
	return &Service{}
}

// Reason returns why a real server has its weight.
func (d Decision) Reason(p table.Pair) Reason { return d.Of(p.Service).Of(p.Real) }

// Table returns the table to program.
func (d Decision) Table() table.State {
	state := make(table.State, len(d))
	for key, s := range d {
		if s.Wanted {
			state[key] = s.Entry
		}
	}
	return state
}

// With returns the real servers that have one of the rules, in order. They never include Up.
func (d Decision) With(rules ...Rule) (pairs []table.Pair) {
	for key, s := range d {
		for addr, r := range s.Reasons {
			if slices.Contains(rules, r.Rule) {
				pairs = append(pairs, table.Pair{Service: key, Real: addr})
			}
		}
	}
	slices.SortFunc(pairs, table.Pair.Compare)
	return pairs
}

// Up reports whether a real server takes new clients.
func (s *Service) Up() bool { return s.Serving && !s.Fallback }

// AwaitsListed reports whether all real servers have failed, and only those that discovery has removed take the clients.
func (s *Service) AwaitsListed() bool {
	for _, r := range s.Reasons {
		if r.Rule == StandIn {
			return !s.Waiting
		}
	}
	return false
}

// Of returns why a real server has its weight.
func (s *Service) Of(addr netip.AddrPort) Reason {
	if r, ok := s.Reasons[addr]; ok {
		return *r
	}
	return Reason{}
}

func (s *Service) set(addr netip.AddrPort, r *Reason) {
	if r == nil {
		return
	}
	if s.Reasons == nil {
		s.Reasons = map[netip.AddrPort]*Reason{}
	}
	s.Reasons[addr] = r
}

// zero takes the weight of a real server away on this director.
func (s *Service) zero(addr netip.AddrPort, rule Rule, why string) {
	real := s.Entry.Reals[addr]
	real.Weight = 0
	s.Entry.Reals[addr] = real
	s.set(addr, &Reason{Rule: rule, Why: why, Passing: true})
}

// dispensable returns those of the real servers that have weight, or none if no other one has.
func (s *Service) dispensable(addrs []netip.AddrPort) []netip.AddrPort {
	addrs = slices.DeleteFunc(addrs, func(a netip.AddrPort) bool { return s.Entry.Reals[a].Weight == 0 })
	if len(addrs) == s.Entry.Live() {
		return nil
	}
	return addrs
}
