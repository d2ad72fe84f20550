package vip

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/icmp"
)

// An examination has three parts. Each sends examineRounds of requests, examinePause apart,
// and then waits for late answers.
const (
	examineRounds = 4
	examineProbes = 8 // in each round
	examineFirst  = 3 // of each kind, before these rounds: they find a machine with few packets, if none is lost
	examinePause  = 15 * time.Millisecond
	examineWait   = 50 * time.Millisecond
	examineEcho   = 0x7669 // the identifier of its echo requests
)

// Examine finds out whether an answer for addr from mac is that of a machine with this
// address, or only that of a switch, which answers from its table. It takes up to 0.5 s.
//
// ping says that the address answers an ICMP echo request. A firewall may prevent that, so
// Examine then sends probes to mac, and as many to a MAC address that nobody has. A machine
// answers only the first kind, a switch both or neither: machine says that the first kind got
// clearly more answers. A machine stays hidden if it drops pings and its switch passes it no probes.
func Examine(ctx context.Context, l Link, addr netip.Addr, mac [6]byte) (ping, machine bool, err error) {
	if answersPing(ctx, l, addr) {
		return true, true, nil
	}
	b := &listenSocket{link: l.Index, name: l.Name, addrs: []netip.Addr{addr}}
	lead, err := b.compareAnswers(l, mac, 1, examineFirst)
	if err != nil || lead >= examineFirst || ctx.Err() != nil {
		return false, lead >= examineFirst, err
	}
	lead, err = b.compareAnswers(l, mac, examineRounds, examineProbes)
	return false, lead >= examineRounds*examineProbes/4, err
}

// compareAnswers returns how many more answers the probes to mac get than those to a MAC address that nobody has.
func (b *listenSocket) compareAnswers(l Link, mac [6]byte, rounds, probes int) (int, error) {
	direct, err := b.countAnswers(l, mac, mac, rounds, probes)
	if err != nil || direct == 0 {
		return 0, err
	}
	nobody := [6]byte{0x02, 'i', 'p', 'v', 's', 'd'} // locally administered
	control, err := b.countAnswers(l, nobody, mac, rounds, probes)
	return direct - control, err
}

// A claim is a switch's only after switchVerdicts examinations, because packets may be lost.
// With more than maxExamined claimants, that would take too long.
const (
	switchVerdicts = 3
	maxExamined    = 4
)

// withoutSwitches returns the claims without those that a switch makes for a machine that is gone.
func withoutSwitches(ctx context.Context, l Link, claims []Announcement) []Announcement {
	byMAC := make(map[[6]byte][]netip.Addr)
	for _, c := range claims {
		byMAC[c.MAC] = append(byMAC[c.MAC], c.Addr)
	}
	if len(byMAC) > maxExamined {
		return claims
	}
	for mac, addrs := range byMAC {
		gone := processBudget.await(ctx, repairLimit-routineLimit, repairLimit) // routine packets can't delay it
		for i := 0; i < switchVerdicts && gone; i++ {
			_, machine, err := Examine(ctx, l, addrs[i*(len(addrs)-1)/(switchVerdicts-1)], mac) // the first to the last
			gone = !machine && err == nil && ctx.Err() == nil
		}
		claims = slices.DeleteFunc(claims, func(c Announcement) bool { return gone && c.MAC == mac })
	}
	return claims
}

// countAnswers sends probes to one MAC address and counts the answers from another.
func (b *listenSocket) countAnswers(l Link, to, from [6]byte, rounds, probes int) (n int, err error) {
	fd, err := b.open()
	if err != nil {
		return 0, err
	}
	defer func() { go unix.Close(fd) }() // that takes long, see packetSender
	out := packetSender{fd: fd, open: true}
	for range rounds {
		for range probes {
			if err := out.queryAt(l, b.addrs[0], netip.Addr{}, linkAddress(to)); err != nil {
				return 0, err
			}
		}
		time.Sleep(examinePause)
	}
	time.Sleep(examineWait)
	buf := make([]byte, 2048)
	for range pendingMax {
		c, ok, err := b.next(uintptr(fd), buf)
		if err == unix.EAGAIN {
			break
		} else if err != nil {
			return 0, err
		}
		if ok && c.MAC == from {
			n++
		}
	}
	return n, nil
}

// answersPing reports whether addr answers an ICMP echo request on l. Without a way to
// send one, it doesn't.
func answersPing(ctx context.Context, l Link, addr netip.Addr) bool {
	types := icmp.TypesOf(addr.Is6())
	conn, err := icmp.Open(addr.Is6(), types.EchoReply)
	if err != nil {
		return false
	}
	defer conn.Close()
	// Bound to the interface, the request leaves this machine even if it has addr on lo, as a real server does.
	if ctx.Err() != nil || conn.BindToDevice(l.Name) != nil || conn.Connect(addr) != nil {
		return false
	}
	request, buf := icmp.Request(types.EchoRequest, examineEcho, 2, nil), make([]byte, 256)
	for range examineRounds {
		_ = conn.SetDeadline(time.Now().Add(examinePause + examineWait/examineRounds))
		for err = conn.Send(netip.Addr{}, addr, request); err == nil; {
			var from netip.Addr
			if _, from, err = conn.Receive(buf); from == addr { // others may have come before Connect
				return true
			}
		}
	}
	return false
}
