package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// followPause lets several changes of the network be handled at once.
const followPause = 100 * time.Millisecond

// followVRF keeps the sockets in the VRF of the listen address. A socket is bound
// to the index of the VRF's device, which changes when the device is created again.
func (n *network) followVRF() {
	changed := worker.NewSignal()
	n.wg.Go(func() {
		worker.Retry(n.done, func(ctx context.Context) error {
			return host.WatchNetwork(ctx, changed.Set, unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR)
		}, func(error) {})
	})
	tcp, _ := n.tcp.SyscallConn() // it fails only without a socket
	for {
		select {
		case <-n.done.Done():
			return
		case <-changed:
		}
		// After an error the sockets stay where they are, and whyNoRoute names the cause.
		if vrf, err := host.VRFWith(n.addr, n.near); err == nil {
			n.vrf.Store(&vrf)
			_, _ = host.BindToDevice(n.raw, vrf.Name), host.BindToDevice(tcp, vrf.Name)
		}
		worker.Sleep(n.done, followPause)
	}
}

// whyNoRoute returns why this machine can't send to a director, or "" if it can.
func (g *Gossip) whyNoRoute(to netip.AddrPort) string {
	if g.opts.Transport != nil || to.Addr().IsLoopback() {
		return ""
	}
	own := g.opts.Listen.Addr()
	links, err := host.ReadInterfaces()
	if err != nil {
		return ""
	}
	link, err := links.With(own, g.opts.Interfaces)
	if err != nil {
		return err.Error()
	}
	d := net.Dialer{LocalAddr: &net.UDPAddr{IP: own.AsSlice()}, Control: func(_, _ string, c syscall.RawConn) error {
		return host.BindToDevice(c, link.VRF.Name)
	}}
	c, err := d.Dial("udp", to.String()) // looks up the route and sends nothing
	if err == nil {
		_ = c.Close()
		return ""
	}
	errno, _ := errors.AsType[syscall.Errno](err)
	if errno != unix.ENETUNREACH && errno != unix.EHOSTUNREACH && errno != unix.EACCES && errno != unix.EINVAL {
		return "" // not a missing route, nor one of the types unreachable, prohibit and blackhole
	}
	where := ""
	if link.VRF.Name != "" {
		where = " vrf " + link.VRF.Name
	}
	return fmt.Sprintf("this machine has no route to %s; check that %s is up, and `ip route show%s`", to.Addr(), link.Name, where)
}

// reportNoRoute reports it if this machine can't send to a director, and returns the cause or "".
func (g *Gossip) reportNoRoute(to netip.AddrPort) string {
	cause := g.whyNoRoute(to)
	if cause == "" {
		g.problems.clear("route", to.String())
		return ""
	}
	g.problems.clear("tcp", to.String())
	g.problems.note("route", to.String(), fmt.Sprintf("cannot send to the director at %v: %s", to, cause), reportDelay)
	return cause
}

// whyNoListener explains an error of listenNet.
func (g *Gossip) whyNoListener(err error) string {
	if errors.Is(err, unix.EADDRINUSE) {
		cause := err.Error() + "; another program uses the port"
		if g.opts.Listen.Port() == 7946 {
			cause += ", as Docker Swarm does on each node; set a different port, such as 7947, in [cluster] listen and join on all directors"
		}
		return cause
	}
	links, unreadable := host.ReadInterfaces()
	link, missing := links.With(g.opts.Listen.Addr(), g.opts.Interfaces)
	switch {
	case unreadable != nil:
	case missing != nil:
		return missing.Error()
	case errors.Is(err, unix.EADDRNOTAVAIL):
		return fmt.Sprintf("%s has the address, but the kernel doesn't use it: the interface or its VRF is down, "+
			"or duplicate address detection has not passed (ip addr show %[1]s)", link.Name)
	}
	return err.Error()
}
