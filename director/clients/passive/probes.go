package passive

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster/worker"
)

// A server is silent if none of the copies of a SYN gets an answer. They are counted and not timed, so a pause of this
// process can't replace them. They help little against lost answers: see docs/inside/health.md.
const (
	synCopies = 24
	synGap    = 10 * time.Millisecond
	firstGap  = 260 * time.Millisecond // a firewall counts each copy to a closed port, so a late refusal must come first
	lastGap   = 40 * time.Millisecond

	// A silent server gets the same SYN for 8 s more. A firewall counts it once, so the way back needs no budget.
	// After that time the kernel may have lost the neighbor entry, and copies would cause ARP requests.
	lateCopies = 40
	lateGap    = 200 * time.Millisecond

	singleTimeout = time.Second // for a SYN without copies

	pings       = 4 // of three echo requests each
	pingGap     = 20 * time.Millisecond
	pingTimeout = 30 * time.Millisecond
	lossyPings  = 24                     // they last until several solicitations have been sent
	echoLost    = 100 * time.Millisecond // an answer that takes longer is not just late
)

// sender is the part of the checker that sends the Watcher's packets.
type sender interface {
	RepeatSYN(ctx context.Context, from netip.Addr, to netip.AddrPort, waits []time.Duration,
		more func(checker.Result) []time.Duration) checker.Result
	SendEcho(ctx context.Context, from, to netip.Addr, timeout time.Duration) checker.Result
}

// probes are the ways to try one server. They may run in any goroutine.
type probes struct {
	sender
	target
	roundTrip time.Duration // 0: not known
	lossy     bool          // many of its latest pings had to be repeated
	report    func(answer)  // passes on an answer before the probe has ended
}

// single sends one SYN, whose loss does no harm.
func (p probes) single(ctx context.Context) answer {
	return answer{Result: p.RepeatSYN(ctx, p.from, p.to, []time.Duration{singleTimeout}, nil)}
}

// confirm repeats a SYN until the server answers. When the server counts as silent, it reports that and sends
// further copies at a lower rate.
func (p probes) confirm(ctx context.Context) answer {
	waits := slices.Repeat([]time.Duration{synGap}, synCopies)
	waits[0] = firstGap + p.roundTrip
	waits[synCopies-1] = lastGap

	var path answer
	var pinging sync.WaitGroup
	defer pinging.Wait()
	pingCtx, stopPings := context.WithCancel(ctx)
	defer stopPings()
	pinging.Go(func() { path = p.testPath(pingCtx) })

	late := false
	result := p.RepeatSYN(ctx, p.from, p.to, waits, func(silence checker.Result) []time.Duration {
		stopPings()
		pinging.Wait()
		path.Result = silence
		p.report(path)
		late = true
		return slices.Repeat([]time.Duration{lateGap}, lateCopies)
	})
	return answer{Result: result, late: late}
}

// testPath pings the machine until ctx ends, to find out whether it answers, and whether packets get lost.
func (p probes) testPath(ctx context.Context) (a answer) {
	a.echoed = p.ping(ctx).OK
	a.missed = p.lossy || !a.echoed
	limit := echoLost + p.roundTrip
	for worker.Sleep(ctx, pingGap) {
		echo := p.SendEcho(ctx, p.from, p.to.Addr(), 3*limit) // it repeats its request after a third of that
		a.echoed = a.echoed || echo.OK
		a.missed = a.missed || echo.Duration >= limit
	}
	return a
}

// ping finds out whether the server's machine answers. Limits for connections don't count that.
func (p probes) ping(ctx context.Context) (a answer) {
	tries := pings
	if p.lossy {
		tries = lossyPings
	}
	for range tries {
		a.Result = p.SendEcho(ctx, p.from, p.to.Addr(), pingTimeout+p.roundTrip)
		a.missed = a.missed || a.Duration >= p.roundTrip+pingTimeout/3
		if a.OK || a.Void || ctx.Err() != nil {
			break
		}
	}
	return a
}
