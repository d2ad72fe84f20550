package served

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/table"
)

// Connections that fail are reported if none was served in between, and if they are too many and go on for too long to
// be a port scan, a failover, or the noise of the Internet.
const (
	minRounds       = 3
	minDuration     = 5 * time.Second
	fromOneAddress  = 3 // connections of one client are enough,
	manyConnections = 6 // or so many of all clients

	maxPause    = 12 * time.Second // between failures that count together
	forgetAfter = 30 * time.Second // a reported failure ends if no client tries any more
	floodMemory = 7 * time.Second  // after the last sign of a SYN flood

	learnInterval = time.Minute
	maxLearned    = 256
)

// streak is a series of failed connections without a served one.
type streak struct {
	first, last time.Time
	rounds      int
	clients     []netip.AddrPort // at most manyConnections
}

func (s *streak) add(now time.Time, clients []netip.AddrPort) {
	if s.rounds == 0 {
		s.first = now
	}
	if s.rounds == 0 || now.After(s.last) {
		s.last = now
		s.rounds++
	}
	for _, c := range clients {
		if len(s.clients) < manyConnections && !(c.IsValid() && slices.Contains(s.clients, c)) { // UDP has no clients, only their number
			s.clients = append(s.clients, c)
		}
	}
}

func (s *streak) isLong() bool {
	most, byAddress := 0, map[netip.Addr]int{}
	for _, c := range s.clients {
		byAddress[c.Addr()]++
		most = max(most, byAddress[c.Addr()])
	}
	return s.rounds >= minRounds && s.last.Sub(s.first) >= minDuration && (most >= fromOneAddress || len(s.clients) >= manyConnections)
}

// pathStreak is the streak of one path.
type pathStreak struct {
	streak
	service  table.ServiceKey
	server   table.Real
	cause    Cause
	reported bool
}

// needsProof reports whether a failure is reported and was seen lately, so that packets alone don't end it.
// With nat, replies are the proof.
func (s *pathStreak) needsProof(now time.Time) bool {
	return s != nil && s.reported && s.cause != NoAnswer && now.Sub(s.last) < maxPause
}

// judge decides from a series of rounds whose clients fail. It does no I/O and reads no clock.
type judge struct {
	counters  map[table.Pair]table.Counters // of the last reading of each virtual service
	connected map[table.ServiceKey]bool     // those that had connections then
	allRead   time.Time

	arrivals arrivals // of the last round
	streaks  map[path]*pathStreak
	together map[netip.AddrPort]*streak // of all real servers behind a destination: each alone may get too few clients

	// A real server that serves some connections while most fail has just broken, has just been repaired, or gets a SYN
	// flood. If that is seen again soon, it is a flood. Both maps have the last time for each destination.
	mixed, floods map[netip.AddrPort]time.Time

	// The configuration doesn't say which ports of a range, or of a firewall mark without an address, should work. So the
	// judge looks now and then at which destinations such a service has served.
	learned   map[netip.AddrPort]table.ServiceKey
	tableRead time.Time

	first firstClients
}

// hasWork reports whether a round without clients can change the result.
func (j *judge) hasWork() bool { return len(j.streaks) > 0 }

// update adds the evidence of a round.
func (j *judge) update(r round) {
	if j.streaks == nil {
		j.streaks, j.together = map[path]*pathStreak{}, map[netip.AddrPort]*streak{}
		j.learned = map[netip.AddrPort]table.ServiceKey{}
		j.mixed, j.floods = map[netip.AddrPort]time.Time{}, map[netip.AddrPort]time.Time{}
	}
	all := j.collect(r)
	j.first.update(r, all)
	if r.table.found != nil && j.counters != nil { // the first reading may have been for another program's clients
		j.tableRead = r.now
	}
	j.keepCounters(r)
	j.arrivals = r.arrivals
	for p, e := range all {
		if e.flooded || e.served > 0 && len(e.failed) > e.served {
			if before := j.mixed[p.to]; r.now.After(before) && r.now.Sub(before) < floodMemory {
				j.floods[p.to] = r.now
			}
			j.mixed[p.to] = r.now
		}
		switch {
		case e.served > 0:
			delete(j.streaks, p)
		case len(e.failed) > 0:
			j.addFailures(r, p, e)
		}
	}
	for p, e := range all {
		if e.served > 0 && p.real.IsValid() {
			delete(j.together, p.to)
			if e.service.Addr.Port() == 0 && len(j.learned) < maxLearned {
				j.learned[p.to] = e.service
			}
		}
	}
	j.forget(r)
	for p, s := range j.streaks {
		_, flood := j.floods[p.to]
		together := j.together[p.to]
		withOthers := p.real.IsValid() && together != nil && together.isLong() && !s.last.Before(together.first)
		s.reported = !flood && (s.reported || s.isLong() || withOthers)
	}
}

func (j *judge) addFailures(r round, p path, e evidence) {
	s := j.streaks[p]
	if s == nil {
		s = &pathStreak{cause: e.cause}
		j.streaks[p] = s
	}
	s.add(r.now, e.failed)
	s.service, s.server = e.service, r.have.State[e.service].Reals[p.real]
	if e.counted && !s.reported {
		s.cause = e.cause
	}
	if p.real.IsValid() {
		if j.together[p.to] == nil {
			j.together[p.to] = &streak{}
		}
		j.together[p.to].add(r.now, e.failed)
	}
}

// forget drops what is too old, and the paths that get no new connections any more: the status says why they don't.
func (j *judge) forget(r round) {
	inService := map[table.Pair]bool{}
	for _, s := range r.services {
		for addr, real := range r.have.State[s.Key].Reals {
			if len(j.streaks) > 0 && real.Weight > 0 {
				inService[table.Pair{Service: s.Key, Real: addr}], inService[table.Pair{Service: s.Key}] = true, true
			}
		}
	}
	failing := map[netip.AddrPort]bool{}
	for p, s := range j.streaks {
		pause := r.now.Sub(s.last)
		if !inService[table.Pair{Service: s.service, Real: p.real}] || pause > forgetAfter || !s.reported && pause > maxPause {
			delete(j.streaks, p)
		} else if p.real.IsValid() {
			failing[p.to] = true
		}
	}
	maps.DeleteFunc(j.together, func(to netip.AddrPort, _ *streak) bool { return !failing[to] })
	old := func(_ netip.AddrPort, at time.Time) bool { return r.now.Sub(at) > floodMemory }
	maps.DeleteFunc(j.mixed, old)
	maps.DeleteFunc(j.floods, old)
}

// failures returns one failure for each virtual service: the oldest, with all real servers whose clients fail.
func (j *judge) failures() map[table.ServiceKey]Failure {
	paths := slices.SortedFunc(maps.Keys(j.streaks), func(a, b path) int {
		return cmp.Or(j.streaks[a].first.Compare(j.streaks[b].first), a.to.Compare(b.to), a.real.Compare(b.real))
	})
	out := map[table.ServiceKey]Failure{}
	for _, p := range paths {
		s := j.streaks[p]
		if !s.reported {
			continue
		}
		f, ok := out[s.service]
		if !ok {
			f = Failure{Cause: s.cause, Forward: s.server.Forward, Tunnel: s.server.Tunnel, To: p.to, Since: s.first}
		}
		if i, found := slices.BinarySearchFunc(f.Reals, p.real, netip.AddrPort.Compare); p.real.IsValid() && f.Cause != NotScheduled && !found {
			f.Reals = slices.Insert(f.Reals, i, p.real)
		}
		out[s.service] = f
	}
	return out
}
