package realserver

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"slices"

	"github.com/prometheus/procfs"
)

// Socket is a listening TCP socket or an unconnected UDP socket.
type Socket struct {
	Protocol string         `json:"protocol"` // tcp or udp
	Addr     netip.AddrPort `json:"address"`
}

// Listener is a Socket with its inode number, which identifies it in /proc/PID/fd.
type Listener struct {
	Socket
	Inode uint64
}

// String returns protocol and address, such as "tcp 0.0.0.0:80".
func (s Socket) String() string { return s.Protocol + " " + s.Addr.String() }

// Sockets lists the node's listening TCP and unconnected UDP sockets.
func Sockets() ([]Socket, error) {
	found, err := Listeners("/proc")
	if err != nil {
		return nil, fmt.Errorf("read sockets: %v", err)
	}
	var list []Socket
	for _, l := range found {
		list = append(list, l.Socket)
	}
	slices.SortFunc(list, func(a, b Socket) int {
		return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), a.Addr.Compare(b.Addr))
	})
	return slices.Compact(list), nil
}

// Listeners lists those of this thread's network namespace. proc is usually /proc.
func Listeners(proc string) (list []Listener, failed error) {
	const listening, unconnected = 10, 7 // TCP_LISTEN and TCP_CLOSE
	thread, err := procfs.NewFS(proc + "/thread-self")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	add := func(protocol string, state uint64, table procfs.NetIPSocket, err error) {
		if !errors.Is(err, fs.ErrNotExist) { // without IPv6, there is no tcp6
			failed = cmp.Or(failed, err)
		}
		for _, s := range table {
			if addr, _ := netip.AddrFromSlice(s.LocalAddr); s.St == state {
				list = append(list, Listener{Socket{protocol, netip.AddrPortFrom(addr.Unmap(), uint16(s.LocalPort))}, s.Inode})
			}
		}
	}
	//lint:ignore SA1019 netlink, which procfs advises, would load a kernel module
	for _, read := range []func() (procfs.NetTCP, error){thread.NetTCP, thread.NetTCP6} {
		table, err := read()
		add("tcp", listening, procfs.NetIPSocket(table), err)
	}
	for _, read := range []func() (procfs.NetUDP, error){thread.NetUDP, thread.NetUDP6} {
		table, err := read()
		add("udp", unconnected, procfs.NetIPSocket(table), err)
	}
	return list, failed
}

// serving returns the sockets that receive packets for addr. A socket on [::] also
// receives IPv4 unless it is IPv6-only, which /proc does not show.
func serving(all []Socket, addr netip.Addr) []Socket {
	list := []Socket{}
	for _, s := range all {
		on := s.Addr.Addr()
		if on == addr || on.IsUnspecified() && (on.Is6() || addr.Is4()) {
			list = append(list, s)
		}
	}
	return list
}

// checkListeners notes servers that can pass their health checks while clients fail. Only the director knows which ports are balanced.
func checkListeners(have State, vip netip.Addr, all []Socket) (v verdict) {
	onVIP := serving(all, vip)
	if len(onVIP) == 0 {
		v.doubt(Finding{What: fmt.Sprintf("no server listens on %s, nor on all addresses", vip)})
		return v
	}
	own := filter(have.ownAddrs(vip.Is6()), func(a Addr) bool { return have.isCard(a.Link) })
	for _, s := range filter(all, Socket.isService) {
		isServed := slices.ContainsFunc(onVIP, func(o Socket) bool { return o.Protocol == s.Protocol && o.Addr.Port() == s.Addr.Port() })
		if hasAddr(own, s.Addr.Addr()) && !isServed {
			v.doubt(Finding{What: fmt.Sprintf("a server listens on %s, but not on %s; if that port is balanced, clients fail", s, vip)})
		}
	}
	return v
}
