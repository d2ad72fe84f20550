package vip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// probeTimes are the times at which the probes for an address are sent. RFC
// 5227 section 2.1.1 spreads them over seconds, for a host that has just joined
// a network. Here the VIP is down meanwhile, and a machine that holds it
// answers at once.
var probeTimes = [...]time.Duration{0, 40 * time.Millisecond, 80 * time.Millisecond}

const (
	probeWait  = 70 * time.Millisecond // time for answers to the last probe
	probeAgain = 5 * time.Second       // interval between checks while another machine has the address
	probeFresh = time.Second           // how long a check without an answer stays valid
)

// errAsking delays an Add until the neighbors have had time to answer the
// probes.
var errAsking = errors.New("address conflict detection is running")

// probe is the state of the conflict check for one address.
type probe struct {
	addr netip.Addr
	link Link // the interface on which the probes are sent
	done bool // the check is finished, and at and err are set
	at   time.Time
	err  error // why the address must not be added; nil: no other machine has it

	again bool // the check before it has refused the address
}

// probeResult has the answers to probes on one interface.
type probeResult struct {
	probes []*probe
	claims []Announcement
	err    error
}

// checkConflict delays an Add until the neighbors were asked whether one of
// them has the address, and refuses it while one has. It does not check an
// address that this machine already holds: an adopted address needs no Add, an
// address that moves to another interface is held meanwhile, and an address
// that another program has just removed is added again at once.
//
// Only machines that hold the address count. Unlike in RFC 5227 section 2.1.1,
// machines that probe for it at the same time do not count: standby directors
// send such probes to check that the active one is alive.
func (k *Keeper) checkConflict(kernel KernelState, s Step, link Link, now time.Time) error {
	l := &k.loop
	t := l.tracks[s.Addr.Addr()]
	if !t.want.Probe || !link.Ethernet || t.heldJustNow(now) || kernel.current(s.Addr.Addr()) != "" {
		return nil
	}
	if !link.Carrier {
		return fmt.Errorf("%s: %v", s.doing(), kernel.Problem(link.Name))
	}
	if p := t.probe; p != nil && p.link.Index == link.Index && p.link.MAC == link.MAC {
		again := p.at.Add(probeAgain)
		switch {
		case !p.done:
			return errAsking
		case p.err == nil && now.Before(p.at.Add(probeFresh)):
			return nil
		case p.err != nil && now.Before(again):
			l.reconcileBy(again)
			return p.err
		}
	}
	t.probe = &probe{addr: s.Addr.Addr(), link: link, again: t.inConflict()}
	l.newProbes = append(l.newProbes, t.probe)
	return errAsking
}

// heldJustNow reports whether the address was held until a moment ago. An
// address with a lifetime may have expired while the process was suspended.
func (t *track) heldJustNow(now time.Time) bool {
	return t.status.State == Holding && (t.want.Lifetime <= 0 || now.Sub(t.heldAt) < t.want.Lifetime)
}

// inConflict reports whether the only reason for not holding the address is
// that another machine has it, or that the neighbors can't be probed. In both
// cases the next try is already scheduled.
func (t *track) inConflict() bool {
	return t.status.State == Failed && t.probe != nil && t.probe.done && t.probe.err != nil && t.err == t.probe.err.Error()
}

// startProbes starts the new probes, all at the same time and outside the loop.
func (k *Keeper) startProbes(ctx context.Context, tasks *sync.WaitGroup) {
	interfaces := make(map[int][]*probe)
	for _, p := range k.loop.newProbes {
		interfaces[p.link.Index] = append(interfaces[p.link.Index], p)
	}
	k.loop.newProbes = nil
	for _, probes := range interfaces {
		tasks.Go(func() {
			var addrs []netip.Addr
			again := true
			for _, p := range probes {
				addrs = append(addrs, p.addr)
				again = again && p.again
			}
			claims, err := k.sys.Probe(ctx, probes[0].link, addrs, again)
			select {
			case k.verdicts <- probeResult{probes, claims, err}:
			case <-ctx.Done():
			}
		})
	}
}

// applyProbeResult records the result of probes. For addresses that are no longer
// wanted it has no effect.
func (k *Keeper) applyProbeResult(v probeResult, now time.Time) {
	claims := FromStrangers(v.claims, k.loop.links, nil)
	for _, p := range v.probes {
		var holders []string
		for _, c := range claims {
			if c.Addr == p.addr {
				holders = append(holders, net.HardwareAddr(c.MAC[:]).String())
			}
		}
		slices.Sort(holders)
		p.done, p.at = true, now
		switch {
		case len(holders) > 0:
			p.err = fmt.Errorf("%s is in use by %s on %s: another director has this VIP, or a real server answers ARP for it; "+
				"on a real server, run `ipvsd realserver setup --vip %[1]s` (add --method unless it uses dr)",
				p.addr, strings.Join(slices.Compact(holders), " and "), p.link.Name)
		case v.err != nil:
			p.err = fmt.Errorf("check on %s whether another machine has %s: %v", p.link.Name, p.addr, v.err)
		}
	}
	k.loop.reconcileAt = now
}

// stillClaimed asks for one address after the other, within the ARP budget. It returns nil as soon as one has no answer.
func stillClaimed(ctx context.Context, l Link, addrs []netip.Addr) (claims []Announcement) {
	await := turnsFor(len(addrs))
	for _, a := range addrs {
		answers, _ := queryNeighbors(ctx, l, []netip.Addr{a}, nil, 1, await) // the full check that follows reports the error
		if len(answers) == 0 {
			return nil
		}
		claims = append(claims, answers...)
	}
	return claims
}

// QueryNeighbors asks on an interface which machines have the addresses, and
// returns each answer once. The sender address of the queries is unspecified,
// so that they don't change any neighbor cache. It needs CAP_NET_RAW.
//
// It keeps to the ARP budget, which takes up to 5 s. With more than 20 addresses it sends faster instead of taking longer.
func QueryNeighbors(ctx context.Context, l Link, addrs []netip.Addr) (answers []Announcement, err error) {
	return AskNeighbors(ctx, l, addrs, nil)
}

// AskNeighbors is like QueryNeighbors, but asks from one of the own addresses. A machine that is just
// starting takes a query without one for a conflict, and gives up its address.
func AskNeighbors(ctx context.Context, l Link, addrs []netip.Addr, own []netip.Prefix) (answers []Announcement, err error) {
	rounds := min(max(routineLimit/max(len(addrs), 1), 1), len(probeTimes))
	return queryNeighbors(ctx, l, addrs, own, rounds, turnsFor(len(addrs)))
}

// AwaitSilence asks about twice a second, within the ARP budget, until a machine no longer gives an answer. One lost packet
// looks the same, so confirm the result with QueryNeighbors.
func AwaitSilence(ctx context.Context, l Link, answer Announcement) error {
	same := func(a Announcement) bool { return a.Addr == answer.Addr && a.MAC == answer.MAC }
	for worker.Sleep(ctx, 350*time.Millisecond) {
		if answers, err := queryNeighbors(ctx, l, []netip.Addr{answer.Addr}, nil, 1, turnsFor(1)); err == nil && !slices.ContainsFunc(answers, same) {
			break
		}
	}
	return ctx.Err()
}

// senderFor returns the own address in the subnet of addr, since a neighbor may ignore others; or else the first of its family.
func senderFor(addr netip.Addr, own []netip.Prefix) (from netip.Addr) {
	for _, o := range own {
		if o.Contains(addr) {
			return o.Addr()
		}
		if !from.IsValid() && o.Addr().Is4() == addr.Is4() {
			from = o.Addr()
		}
	}
	return from
}

// queryNeighbors sends some rounds of probes and returns each answer once. Before each probe it calls await, unless that is nil.
func queryNeighbors(
	ctx context.Context, l Link, addrs []netip.Addr, own []netip.Prefix, rounds int, await func(context.Context) bool,
) (answers []Announcement, err error) {
	sockets := socketsFor([]WatchedInterface{{l, addrs}})
	claims, errs := make([][]Announcement, len(sockets)), make([]error, len(sockets))
	var tasks sync.WaitGroup
	for i, s := range sockets {
		tasks.Go(func() { claims[i], errs[i] = s.probe(ctx, l, own, rounds, await) })
	}
	tasks.Wait()
	for _, c := range slices.Concat(claims...) {
		if !slices.Contains(answers, c) {
			answers = append(answers, c)
		}
	}
	return answers, cmp.Or(errs...)
}

// probe sends a probe for each address at the first of probeTimes and returns the claims.
// The socket is open only meanwhile, so that the machine doesn't have to read the ARP
// traffic of its network all the time.
func (b *listenSocket) probe(
	ctx context.Context, l Link, own []netip.Prefix, rounds int, await func(context.Context) bool,
) (claims []Announcement, err error) {
	fd, err := b.open()
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), "packet socket")
	// The kernel takes up to 100 ms to close a packet socket (see
	// packetSender), so don't wait for it.
	defer func() { go f.Close() }()
	raw, err := f.SyscallConn()
	if err != nil {
		return nil, err
	}
	buf := make([]byte, 2048)
	listen := func(until time.Time) error {
		err := f.SetReadDeadline(until)
		for err == nil {
			var c Announcement
			var ok bool
			if c, ok, err = b.receive(raw, buf); ok {
				claims = append(claims, c)
			}
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		return err
	}
	out := packetSender{fd: fd, open: true}
	start := time.Now()
	for _, t := range probeTimes[:rounds] {
		if err := listen(start.Add(t)); err != nil || ctx.Err() != nil {
			return claims, err
		}
		for i, a := range b.addrs {
			if await != nil && !await(ctx) {
				return claims, nil
			}
			if err := out.query(l, a, senderFor(a, own)); err != nil {
				return claims, err
			}
			if i%announceBatch == announceBatch-1 {
				if err := listen(time.Now().Add(pause)); err != nil {
					return claims, err
				}
			}
		}
	}
	err = listen(time.Now().Add(probeWait))
	return claims, err
}
