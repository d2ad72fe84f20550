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

// A server is silent if it answers none of the transmissions of a SYN. They are counted and not timed, so that a pause of
// this process can't use up the wait. They help little against lost answers: Linux answers the first SYN, and then
// only one retransmission per net.ipv4.tcp_invalid_ratelimit, by default 500 ms. Two lost answers would look like
// silence, so the director also pings the machine. If only some pings are answered, it repeats the SYN for 2 s more.
const (
	synTransmissions = 24
	synGap           = 10 * time.Millisecond
	firstGap         = 260 * time.Millisecond // a firewall counts each SYN to a closed port, so a slow refusal must arrive first
	lastGap          = 40 * time.Millisecond

	// A silent server gets the same SYN for 8 s more. A firewall counts it once, so detecting the return needs no budget.
	// After that time the kernel may have lost the neighbor entry, and retransmissions would cause ARP requests.
	lateTransmissions = 40
	lateGap           = 200 * time.Millisecond

	singleTimeout = time.Second // for a SYN without retransmissions

	pings       = 4 // each has up to three echo requests
	pingGap     = 20 * time.Millisecond
	pingTimeout = 30 * time.Millisecond
	lossyPings  = 24                     // these last until several solicitations have been sent
	echoLost    = 100 * time.Millisecond // a reply that takes longer counts as lost
)

// sender is the part of the checker that sends the Watcher's packets.
type sender interface {
	RepeatSYN(ctx context.Context, from netip.Addr, to netip.AddrPort, waits []time.Duration,
		more func(checker.Result) []time.Duration) checker.Result
	SendEcho(ctx context.Context, from, to netip.Addr, timeout time.Duration) checker.Result
}

// probes are the ways to test one server. They may run in any goroutine.
type probes struct {
	sender
	target
	roundTrip time.Duration // 0 if it is unknown
	lossy     bool          // many of the server's latest pings had to be repeated
	report    func(answer)  // passes on an answer before the probe has ended
}

// single sends one SYN, whose loss does no harm.
func (p probes) single(ctx context.Context) answer {
	return answer{Result: p.RepeatSYN(ctx, p.from, p.to, []time.Duration{singleTimeout}, nil)}
}

// confirm repeats a SYN until the server answers. When the server counts as silent, confirm reports that,
// and goes on retransmitting at a lower rate.
func (p probes) confirm(ctx context.Context) answer {
	waits := slices.Repeat([]time.Duration{synGap}, synTransmissions)
	waits[0] = firstGap + p.roundTrip
	waits[synTransmissions-1] = lastGap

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
		return slices.Repeat([]time.Duration{lateGap}, lateTransmissions)
	})
	return answer{Result: result, late: late}
}

// testPath pings the machine until ctx ends, to find out whether it answers, and whether packets get lost.
func (p probes) testPath(ctx context.Context) (a answer) {
	a.pingAnswered = p.ping(ctx).OK
	a.pingLost = p.lossy || !a.pingAnswered
	limit := echoLost + p.roundTrip
	for worker.Sleep(ctx, pingGap) {
		echo := p.SendEcho(ctx, p.from, p.to.Addr(), 3*limit) // SendEcho repeats its request after a third of that
		a.pingAnswered = a.pingAnswered || echo.OK
		a.pingLost = a.pingLost || echo.Duration >= limit
	}
	return a
}

// ping finds out whether the server's machine answers. Rate limits for connections don't count pings.
func (p probes) ping(ctx context.Context) (a answer) {
	tries := pings
	if p.lossy {
		tries = lossyPings
	}
	for range tries {
		a.Result = p.SendEcho(ctx, p.from, p.to.Addr(), pingTimeout+p.roundTrip)
		a.pingLost = a.pingLost || a.Duration >= p.roundTrip+pingTimeout/3
		if a.OK || a.Void || ctx.Err() != nil {
			break
		}
	}
	return a
}
