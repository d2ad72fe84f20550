package checker

import (
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// routesDelay lets the director add the routes of a new VIP and announce it.
const routesDelay = 20 * time.Millisecond

// ownAddresses are the usable addresses of this machine, each with its subnet.
type ownAddresses map[netip.Addr]netip.Prefix

func readOwnAddresses() (ownAddresses, error) {
	list, err := host.ReadAddrs()
	own := ownAddresses{}
	for _, a := range list {
		if a.Flags&unix.IFA_F_TENTATIVE == 0 {
			own[a.Addr()] = a.Masked()
		}
	}
	return own, err
}

// gainsSince reports whether an address is new, and returns the subnets that have come with such addresses.
func (own ownAddresses) gainsSince(before ownAddresses) (subnets []netip.Prefix, gained bool) {
	known := map[netip.Prefix]bool{}
	for _, subnet := range before {
		known[subnet] = true
	}
	for addr, subnet := range own {
		if before[addr] == subnet {
			continue
		}
		gained = true
		if !known[subnet] && !subnet.IsSingleIP() {
			subnets, known[subnet] = append(subnets, subnet), true
		}
	}
	return subnets, gained
}

// followAddresses repeats failing checks when a new address brings the path to their servers. Otherwise a standby whose only
// address in the servers' subnet is a VIP would refuse its first clients. before must be older than the first check.
func (s *schedule) followAddresses(before ownAddresses, changed worker.Signal) {
	for {
		select {
		case <-changed:
		case <-s.ctx.Done():
			return
		}
		if !worker.Sleep(s.ctx, routesDelay) {
			return
		}
		now, err := readOwnAddresses()
		if err != nil {
			continue // the checks keep their schedule
		}
		if subnets, gained := now.gainsSince(before); gained {
			s.checkBehind(subnets)
		}
		before = now
	}
}

// checkBehind runs the failing checks in these subnets, and those behind the route of a VIP. It looks the routes up beside
// the Run goroutine.
func (s *schedule) checkBehind(subnets []netip.Prefix) {
	found := make(chan map[netip.Addr][]*sharedCheck, 1)
	if s.do(s.ctx, func(s *schedule) { found <- s.failingByServer() }) != nil {
		return
	}
	var due []*sharedCheck
	for server, jobs := range <-found {
		if slices.ContainsFunc(subnets, func(p netip.Prefix) bool { return p.Contains(server) }) || hasRouteOfVIP(server) {
			due = append(due, jobs...)
		}
	}
	_ = s.do(s.ctx, func(s *schedule) {
		for _, j := range due {
			j.wanted = len(j.watches) > 0
			s.runWanted(j)
		}
	})
}

// failingByServer includes the checks that are running, because they may have begun without the path.
func (s *schedule) failingByServer() map[netip.Addr][]*sharedCheck {
	failing := map[netip.Addr][]*sharedCheck{}
	for _, j := range s.jobs {
		hasFailed := !j.last.OK && !j.last.Start.IsZero()
		if server := j.server(); server.IsValid() && (hasFailed || j.running) {
			failing[server] = append(failing[server], j)
		}
	}
	return failing
}

func hasRouteOfVIP(server netip.Addr) bool {
	_, route, _ := host.NextHop(server, &netlink.RouteGetOptions{FIBMatch: true}) // an error means that there is no route
	return route.Protocol == host.RouteProtocol
}
