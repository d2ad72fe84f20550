package checker

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// PathCheck returns nil if the kernel forwards packets with s.Mark to s.Via and to no
// other real server, else the reason. Without this guarantee, the check would test
// whichever real server the virtual service selects. It must be safe for concurrent
// use.
type PathCheck func(ctx context.Context, s Spec) error

// Connects reports whether the check opens all its connections itself, so that their
// packets can have a firewall mark.
func (s Spec) Connects() bool {
	k := kindOf(s.Type)
	return k != nil && k.build != nil && k.target == portNeeded && !(s.Type == Connect && s.Protocol == "udp")
}

// Datagrams reports whether the check uses UDP.
func (s Spec) Datagrams() bool {
	switch s.Type {
	case Radius, UDP:
		return true
	case DNS, SIP:
		return s.Protocol == "udp"
	}
	return false
}

// markProbe runs a check whose packets have a firewall mark. Its verdict is valid only
// if the kernel forwards the mark to the real server both before and after the check.
type markProbe struct {
	spec  *Spec
	inner probe
	path  PathCheck // may be nil
}

// pathStep is the time between two calls of PathCheck while a check waits for the
// kernel's IPVS table.
const pathStep = 50 * time.Millisecond

// check waits up to half the timeout until the kernel's IPVS table is correct, because
// a start, reload or repair may be about to change it. The check itself then has the
// full timeout.
func (p *markProbe) check(ctx context.Context, t *transcript) Result {
	t.note("path vip: mark %#x forwards it to %s", p.spec.Mark, p.spec.Via)
	if p.path == nil {
		return p.inner.check(ctx, t)
	}
	for until := time.Now().Add(p.spec.Timeout / 2); ; {
		err := p.path(ctx, *p.spec)
		if err == nil {
			break
		}
		if ctx.Err() != nil || time.Now().After(until) {
			return void(err.Error())
		}
		time.Sleep(pathStep)
	}
	r := p.inner.check(ctx, t)
	if err := p.path(ctx, *p.spec); err != nil {
		return void(err.Error())
	}
	return r
}

// portTries is the maximum number of local ports to try until one is not stale.
const portTries = 16

// openMarked is like open, for a target that is an address of the virtual service.
func (e *env) openMarked(ctx context.Context, protocol int, spec *Spec, target netip.AddrPort, until time.Time) (*socket, error) {
	vrf, err := e.vrfs.of(spec, spec.Via.Addr())
	if err != nil {
		return nil, err
	}
	from, err := ownAddress(spec, vrf, target.Addr())
	if err != nil {
		return nil, err
	}
	for range portTries {
		fd, err := dial(protocol, spec.Mark, vrf, from, target)
		if err != nil {
			return nil, connectError(target.Addr(), err)
		}
		local, _ := syscall.Getsockname(fd)
		key := stalePort{protocol, addrPort(local), target}
		if e.stale.of(key, spec.Mark) {
			_ = unix.Close(fd)
			continue
		}
		s, err := adopt(ctx, fd, until)
		if err == nil {
			s.onNeverEstablished = func() { e.stale.add(key, spec.Mark) }
		}
		return s, err
	}
	return nil, localError("the kernel still assigns every local port tried to another real server; check less often or use path direct")
}

// connectError describes an error of dial. The cause is on this machine, such as a missing
// route.
func connectError(to netip.Addr, err error) error {
	if isLocalError(err) {
		return err
	}
	return localError(fmt.Sprintf("connect to the virtual address %s: %v (path vip needs a route to it, also while another director has it)", to, err))
}

// ownAddress returns the source address that the director uses for packets to the real
// server. While the director holds the virtual address, the kernel would choose that
// address as the source for connections to it, and no answer would arrive.
func ownAddress(spec *Spec, vrf string, virtual netip.Addr) (netip.Addr, error) {
	if spec.Source.IsValid() {
		return spec.Source, nil
	}
	real := spec.Via.Addr()
	fd, err := dial(unix.IPPROTO_UDP, 0, vrf, netip.Addr{}, netip.AddrPortFrom(real, 9)) // sends no packet; the port does not matter
	if err != nil {
		return netip.Addr{}, err
	}
	defer unix.Close(fd)
	local, err := syscall.Getsockname(fd)
	if err != nil {
		return netip.Addr{}, socketError(err)
	}
	from := addrPort(local).Addr()
	if from == virtual.Unmap() {
		return from, localError(fmt.Sprintf("the director has no address towards %s but the virtual one, %s; give the interface one of its own", real, virtual))
	}
	return from, nil
}

// staleTime is the maximum time for which IPVS remembers a connection of which it saw
// only the first packet: 60 s (tcp_timeouts in ip_vs_proto_tcp.c) plus timer slack.
const staleTime = 75 * time.Second

// stalePorts records the local ports of connections that were never established. While
// IPVS remembers such a connection, it forwards all packets from the same port to the
// same address to the same real server and ignores their mark.
type stalePorts struct {
	mu sync.Mutex
	at map[stalePort]staleUse
}

type stalePort struct {
	protocol   int
	from, here netip.AddrPort
}

type staleUse struct {
	mark uint32
	when time.Time
}

// of reports whether IPVS may still remember the port for another mark.
func (p *stalePorts) of(key stalePort, mark uint32) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	use, ok := p.at[key]
	return ok && use.mark != mark && time.Since(use.when) < staleTime
}

func (p *stalePorts) add(key stalePort, mark uint32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.at == nil {
		p.at = map[stalePort]staleUse{}
	}
	if n := len(p.at); n >= 1024 && n&(n-1) == 0 { // clean up rarely, only when the size reaches a power of two
		for k, use := range p.at {
			if time.Since(use.when) >= staleTime {
				delete(p.at, k)
			}
		}
	}
	p.at[key] = staleUse{mark, time.Now()}
}
