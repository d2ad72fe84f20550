package checker

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// voidPatience is longer than the excuse for a missing address, and than a usual burst of connections.
const voidPatience = 45 * time.Second

// StaysVoid reports whether a check has had only void results for so long that its verdict says nothing.
func (s *Status) StaysVoid() bool {
	return !s.VoidSince.IsZero() && s.Last.Start.Sub(s.VoidSince) >= voidPatience
}

// explainVoid names the source of a void check if this machine lacks it. The kernel has the same error for a lack of ports.
func (s *sources) explainVoid(source netip.Addr, r Result) Result {
	if r.Void && source.IsValid() && s.lacks(source) {
		r.NoSource = true
		r.Reason = "its source " + source.String() + " is not an address of this director"
	}
	return r
}

// lacks reports whether this machine can't send from an address. The list of addresses lacks those of a local route,
// and a socket can't use those in a VRF, so it takes both to tell.
func (s *sources) lacks(source netip.Addr) bool {
	s.mu.Lock()
	listed := slices.ContainsFunc(s.readAddrs(), func(a host.Addr) bool { return a.Addr() == source.WithZone("") })
	s.mu.Unlock()
	if listed {
		return false
	}
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(source, 0)))
	if err == nil {
		conn.Close()
	}
	return errors.Is(err, unix.EADDRNOTAVAIL)
}
