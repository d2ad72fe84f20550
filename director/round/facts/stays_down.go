package facts

import (
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

// staysDown reports whether a real server that is down has failed one more check, when another one had been up for an
// interval. So it is false for a short restart, and for the last servers that return from an outage of all.
func (s *server) staysDown() bool {
	if !s.isDown() || !s.virtual.Service.RefusesClients() {
		return false
	}
	last := s.status().Last
	if failedAgain := !last.OK && last.Start.After(s.status().Since); !failedAgain {
		return false
	}
	since := s.firstUp()
	return !since.IsZero() && last.Start.Sub(since) > s.real.Check.Interval
}

// firstUp returns the earliest time since which a real server of the same virtual service is up, or zero if none is.
func (s *server) firstUp() time.Time {
	first, known := s.upSince[s.virtual]
	if known {
		return first
	}
	for i := range s.virtual.Reals {
		pair := table.Pair{Service: s.pair.Service, Real: s.virtual.Reals[i].Addr}
		other, _ := s.f.Checker.Status(s.run.Checks[pair])
		if other.State != checker.Up {
			continue
		}
		if first.IsZero() || other.Since.Before(first) {
			first = other.Since
		}
	}
	s.upSince[s.virtual] = first
	return first
}
