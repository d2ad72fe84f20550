package expire

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

const (
	deadAfter  = 4500 * time.Millisecond // a shorter outage is a pause or a restart; two checks with checkinterval=5 must reach it
	synTime    = time.Minute             // how long clients repeat a SYN
	udpTimeout = 5 * time.Minute         // how long the kernel keeps a flow, by default
	tcpTimeout = 15 * time.Minute        // the same for a connection
)

// state says how a real server is kept from new clients.
type state uint8

const (
	quiescent state = iota // it has weight 0
	suspended              // it has weight 0, because the passive check got no connection
	removed                // it is configured, but not in the kernel's table
)

// outage has the starts of the first and the latest of the consecutive checks that have not reached a real server. It is zero
// if the latest check has reached it.
type outage struct {
	first, last time.Time
	checks      int
}

func (o outage) length() time.Duration { return o.last.Sub(o.first) }

// with returns the outage after a check that began at start. That may be its latest one.
func (o outage) with(start time.Time) outage {
	if start.Equal(o.last) {
		return o
	}
	return outage{first: cmp.Or(o.first, start), last: start, checks: o.checks + 1}
}

// server is a real server that gets no new clients.
type server struct {
	machine  netip.Addr
	state    state
	outage   outage
	udp      bool      // its virtual service has UDP flows
	othersUp time.Time // since when another server of its virtual service has weight and passes its checks; zero: none does
}

func (s server) isDead() bool { return s.outage.length() >= deadAfter }

// connectionsMustMove reports whether a director with an ldirectord.cf needs expire_nodest_conn. Where ldirectord only pauses the
// clients of a server that fails one check or is in maintenance, that sysctl takes their connections away for good.
// So it is on only while the clients of a dead server need it, and:
//
//  1. No connection expires while a real server that isn't dead is removed.
//  2. Nor while a dead one may get its TCP connections back: a program that stops gracefully has closed its port, too.
//     The exception is a machine whose UDP flows must move, because they would never end by themselves.
func connectionsMustMove(servers []server, now time.Time) bool {
	var syns, flows bool       // whether any wait for a server
	var mayResume []netip.Addr // the machines that may get TCP connections back
	lostUDP := map[netip.Addr]bool{}
	for _, s := range servers {
		age := now.Sub(s.outage.first)
		switch {
		case s.state == suspended:
			syns = true
		case s.state == quiescent:
			hasAlternative := !s.udp && !s.othersUp.IsZero()
			syns = syns || hasAlternative && age < synTime
		case !s.isDead(): // 1
			return false
		case s.udp:
			flows = flows || age < udpTimeout
			lostUDP[s.machine] = true
		case age < tcpTimeout:
			mayResume = append(mayResume, s.machine)
		}
	}
	if flows { // 2
		return !slices.ContainsFunc(mayResume, func(machine netip.Addr) bool { return !lostUDP[machine] })
	}
	return syns && len(mayResume) == 0
}
