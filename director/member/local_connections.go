package member

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/firewall"
	"github.com/ipvsd/ipvsd/director/peers"
	"github.com/ipvsd/ipvsd/director/table"
)

// A connection that ends on a director survives a failover only if IPVS has given it to one of that machine's own
// addresses: by nat, or by dr while the VIP is on lo, too. Each director judges its own connections.

// localQuestion is a request with the topic peers.Lossless. The reply is why connections would break, or "".
type localQuestion struct {
	Groups []string `json:"groups"` // those that move

	OnlyForwarded bool `json:"only_forwarded,omitempty"` // leaves out the connections that end on a director
}

// checkLocalConnections asks all directors whether a move breaks connections that depend on them.
func (m *Member) checkLocalConnections(ctx context.Context, s cluster.Status, move Move, q localQuestion) error {
	q.Groups = namesOf(movingGroups(s, move))
	if len(q.Groups) == 0 {
		return nil
	}
	directors := successors(s, m.Election().Peers, "")
	reasons := peers.AskAll(directors, func(d cluster.Member) (why string) {
		if d.Name == s.Name {
			return m.localLoss(ctx, q)
		}
		_ = peers.Lossless.AskJSON(ctx, &m.requests, d.Name, q, &why)
		return why
	})
	for i, why := range reasons {
		if why != "" {
			return fmt.Errorf("on %s, %s", directors[i].Name, why)
		}
	}
	return ctx.Err()
}

func (m *Member) answerLocalQuestion(ctx context.Context, request []byte) []byte {
	return peers.AnswerJSON(request, func(q localQuestion) string { return m.localLoss(ctx, q) })
}

// localLoss returns why a move breaks connections that end on this machine, or that only it can forward. Otherwise it returns "".
func (m *Member) localLoss(ctx context.Context, q localQuestion) string {
	l := localMachine{cfg: m.cfg.Load(), holds: map[netip.Addr]bool{}, keeps: map[netip.Addr]bool{}, redirects: firewall.TranslatingChain}
	l.vips = vipsOf(l.cfg, q.Groups)
	for _, h := range m.Interfaces().Held {
		if h.Managed {
			l.holds[h.Addr.Addr()] = true
		} else {
			l.keeps[h.Addr.Addr()] = true
		}
	}
	ctx, cancel := context.WithTimeout(ctx, peers.Lossless.Timeout/2) // the reply must still arrive
	defer cancel()
	var err error
	if l.have, err = m.kernel.Read(ctx); err != nil {
		return "the IPVS table can't be read: " + err.Error()
	}
	if q.OnlyForwarded {
		return l.forwardedLoss()
	}
	l.own, _ = m.ServerAddresses()
	isOurs := func(a netip.AddrPort) bool { return strings.HasSuffix(l.cfg.HTTP.Listen, fmt.Sprint(":", a.Port())) }
	l.connected = slices.DeleteFunc(connectedAddresses(l.vips), isOurs) // the dashboard and Prometheus connect again
	return l.loss()
}

// localMachine is the state of a director before a move.
type localMachine struct {
	cfg  *config.Config
	vips []netip.Addr // those that move
	have table.Have

	own       map[netip.Addr]bool // see ServerAddresses
	holds     map[netip.Addr]bool // the addresses that ipvsd has added
	keeps     map[netip.Addr]bool // the addresses that stay, such as a VIP on lo
	connected []netip.AddrPort    // see connectedAddresses

	redirects func(...netip.AddrPort) (chain string)
}

func (l localMachine) loss() string {
	var balanced []netip.AddrPort         // the addresses of the virtual services
	followed := map[netip.AddrPort]bool{} // those whose connections to this machine survive; port 0: all ports
	for i := range l.cfg.Virtuals {
		v := &l.cfg.Virtuals[i]
		addrs := l.movingAddresses(v)
		if len(addrs) == 0 {
			continue
		}
		for _, at := range v.SinglePorts(table.TCP) {
			if slices.Contains(addrs, at) {
				balanced = append(balanced, at)
			}
		}
		entry := l.have.State[v.Service.ServiceKey]
		for _, addr := range entry.Addrs() {
			real := entry.Reals[addr]
			if !l.own[addr.Addr()] && !addr.Addr().IsLoopback() {
				continue
			}
			if why := l.serverLoss(v, real, addrs); why != "" {
				return why
			}
			if v.Service.FWMark != 0 && v.MayBeTCP() {
				balanced = append(balanced, addrs...)
			}
			if real.Forward == table.DR && !addr.Addr().IsLoopback() && v.Protocol() != table.UDP {
				for _, a := range addrs {
					followed[a] = l.keeps[a.Addr()]
				}
			}
		}
	}
	if chain := l.redirects(balanced...); chain != "" {
		return chain + " redirects the packets of a virtual service past IPVS; " + twoServers
	}
	for _, a := range l.connected {
		if !followed[a] && !followed[netip.AddrPortFrom(a.Addr(), 0)] {
			return fmt.Sprintf("clients are connected to a program at %s, and its connections can't move", a)
		}
	}
	return ""
}

func (l localMachine) forwardedLoss() string {
	for i := range l.cfg.Virtuals {
		v := &l.cfg.Virtuals[i]
		if why := l.unsynchronized(v, len(l.movingAddresses(v)) > 0); why != "" {
			return why
		}
	}
	return ""
}

// unsynchronized returns why no other director can continue the connections that a virtual service has here, or "".
func (l localMachine) unsynchronized(v *config.Virtual, moves bool) string {
	why := snatLoss(v, l.vips)
	if why == "" && moves && !l.cfg.Cluster.Sync.Enabled {
		why = v.Name + " has clients, and [cluster.sync] is off"
	}
	hasClients := func(real netip.AddrPort) bool { return l.hasClients(v, real) }
	if why == "" || !slices.ContainsFunc(l.have.State[v.Service.ServiceKey].Addrs(), hasClients) {
		return ""
	}
	return why
}

func (l localMachine) hasClients(v *config.Virtual, real netip.AddrPort) bool {
	counters := l.have.Reals[table.Pair{Service: v.Service.ServiceKey, Real: real}]
	return counters.Active > 0 || v.HasProtocol(table.UDP) && counters.Inactive > 0
}

const twoServers = "see docs/two-servers.md"

// movingAddresses returns the addresses of a virtual service that move. Port 0 stands for a range, or unknown ports.
func (l localMachine) movingAddresses(v *config.Virtual) (addrs []netip.AddrPort) {
	for _, vip := range l.vips {
		if v.HandMarked() && table.FamilyOf(vip) == v.Service.Family {
			addrs = append(addrs, netip.AddrPortFrom(vip, 0))
		}
	}
	for _, p := range v.Ports() {
		if p.First != p.Last {
			p.First = 0
		}
		if slices.Contains(l.vips, p.Addr) {
			addrs = append(addrs, netip.AddrPortFrom(p.Addr, p.First))
		}
	}
	return addrs
}

// serverLoss judges a real server or fallback on this machine. addrs is the result of movingAddresses.
func (l localMachine) serverLoss(v *config.Virtual, real table.Real, addrs []netip.AddrPort) string {
	anyIn := func(set map[netip.Addr]bool) bool {
		return slices.ContainsFunc(addrs, func(a netip.AddrPort) bool { return set[a.Addr()] })
	}
	isFallback := v.Fallback != nil && v.Fallback.Addr == real.Addr
	getsClients := anyIn(l.holds) && real.Weight > 0 && !isFallback
	onLo := anyIn(l.keeps)
	if v.HandMarked() { // the mark may stand for a VIP of another group; the sockets show the rest
		onLo = onLo || slices.ContainsFunc(l.cfg.VIPs, func(vip config.VIP) bool { return l.keeps[vip.Address.Addr()] })
	}
	switch {
	case !l.hasClients(v, real.Addr) && !getsClients:
		return ""
	case real.Addr.Addr().IsLoopback():
		return fmt.Sprintf("%s sends clients to %s, which is another machine after a failover", v.Name, real.Addr)
	case real.Forward == table.Tun:
		return fmt.Sprintf("%s sends clients to the director itself by tun, and not by dr; %s", v.Name, twoServers)
	case real.Forward == table.NAT && v.SNAT.Enabled:
		return fmt.Sprintf("%s sends clients to the director itself, which sees another source after a failover with snat", v.Name)
	case real.Forward == table.DR && !onLo:
		return fmt.Sprintf("%s sends clients to the director itself, but lo doesn't have the VIP; %s", v.Name, twoServers)
	}
	return ""
}

// connectedAddresses returns the VIPs with the ports at which programs on this machine have TCP clients.
func connectedAddresses(vips []netip.Addr) (list []netip.AddrPort) {
	listens, established := map[uint16]bool{}, map[netip.AddrPort]bool{}
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		sockets, _ := netlink.SocketDiagTCP(family) // a kernel may lack IPv6
		for _, s := range sockets {
			addr, _ := netip.AddrFromSlice(s.ID.Source)
			switch s.State {
			case netlink.TCP_LISTEN:
				listens[s.ID.SourcePort] = true
			case netlink.TCP_ESTABLISHED:
				established[netip.AddrPortFrom(addr.Unmap(), s.ID.SourcePort)] = true
			}
		}
	}
	for a := range established {
		if listens[a.Port()] && slices.Contains(vips, a.Addr()) {
			list = append(list, a)
		}
	}
	slices.SortFunc(list, netip.AddrPort.Compare)
	return list
}
