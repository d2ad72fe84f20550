package snat

import (
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/conntrack"
	"github.com/ipvsd/ipvsd/director/table"
)

// One source address has so many ports for each port of a real server.
const firstPort, portCount = 1024, 64512

const (
	sampleSize = 128
	quickLook  = 16 // of these, which is enough for a server with few connections

	// The kernel's short search for a port begins to fail when the clients' usual range is full.
	exhaustedShare = 0.5
	excusingShare  = 0.85

	dropMemory = 15 * time.Second
)

// dropWatch remembers when the kernel has dropped a connection whose entry clashed with another.
type dropWatch struct {
	read    bool
	counter uint32
	last    time.Time
}

func (w *dropWatch) lately(counter uint32) bool {
	if w.read && counter != w.counter {
		w.last = time.Now()
	}
	w.read, w.counter = true, counter
	return time.Since(w.last) < dropMemory
}

// portSample estimates how many source ports are in use.
type portSample struct {
	entries   int // in the whole table
	get       func([]conntrack.Flow, func(int, conntrack.Entry)) error
	ownSource func(to netip.AddrPort) netip.Addr
}

// exhausted returns the real servers with so few free ports that they explain dropped connections.
func (s portSample) exhausted(cfg *config.Config) (servers []netip.AddrPort) {
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		if !v.SNAT.Enabled {
			continue
		}
		for _, server := range serverPorts(v) {
			if !slices.Contains(servers, server) && s.taken(v.SNAT.Address, server) >= exhaustedShare {
				servers = append(servers, server)
			}
		}
	}
	return servers
}

// serverPorts returns where nat sends the clients of a virtual service. A range counts with its first port.
func serverPorts(v *config.Virtual) (list []netip.AddrPort) {
	for _, r := range v.RealsAndFallback() {
		if r.Addr.Port() != 0 {
			list = append(list, r.Addr)
			continue
		}
		for _, p := range v.Ports() {
			list = append(list, netip.AddrPortFrom(r.Addr.Addr(), p.First))
		}
	}
	return list
}

// leavesNoneForChecks reports whether this machine's own connections to a server often find no port.
func (s portSample) leavesNoneForChecks(server netip.AddrPort) bool {
	return s.taken(netip.Addr{}, server) >= excusingShare
}

// taken returns the share for TCP or UDP, whichever is higher. A zero source is this machine's.
func (s portSample) taken(source netip.Addr, server netip.AddrPort) float64 {
	if s.entries < portCount*exhaustedShare {
		return 0
	}
	if !source.IsValid() {
		source = s.ownSource(server)
	}
	if !source.IsValid() {
		return 0
	}
	return max(s.takenFor(table.TCP, source, server), s.takenFor(table.UDP, source, server))
}

// takenFor counts only connections that the server has answered, so a dead one isn't excused for long.
func (s portSample) takenFor(protocol table.Protocol, source netip.Addr, server netip.AddrPort) float64 {
	const step = portCount/sampleSize - 1 // odd, because clients prefer even ports
	flows := make([]conntrack.Flow, sampleSize)
	for i := range flows {
		port := uint16(firstPort + (sampleSize-1-i)*step) // those of the clients' usual range come first
		flows[i] = conntrack.Flow{Protocol: protocol, From: server, To: netip.AddrPortFrom(source, port)}
	}
	found := 0.0
	count := func(_ int, e conntrack.Entry) {
		if e.Answered {
			found++
		}
	}
	if _ = s.get(flows[:quickLook], count); found > 0 { // what can't be measured doesn't count
		_ = s.get(flows[quickLook:], count)
	}
	return found / sampleSize
}

// ownSource returns the address that this machine uses for another, or the zero value. It sends nothing.
func ownSource(to netip.AddrPort) netip.Addr {
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		return netip.Addr{}
	}
	defer c.Close()
	return c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}
