package liveness

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// A server is silent if none of these handshakes gets an answer. If a fifth of the packets is lost in each direction, one
// fails with a probability of 0.36, and all with 2e-11. They are counted and not timed, so a pause of this process
// can't replace them.
const (
	handshakes   = 24
	handshakeGap = 20 * time.Millisecond
	firstGap     = 40 * time.Millisecond // most servers answer the first one within this time, and get no second one
	lastGap      = 40 * time.Millisecond

	handshakeTimeout = time.Second // until the kernel would repeat the SYN
)

// confirm returns the first answer to a series of handshakes, or a bad result if none comes. roundTrip is the time that
// the server usually needs, or 0.
func confirm(ctx context.Context, handshake func(context.Context) checker.Result, roundTrip time.Duration) checker.Result {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	began := time.Now()
	answers := make(chan checker.Result, handshakes)
	for i := range handshakes {
		running.Go(func() {
			if r := handshake(ctx); r.OK || r.Refused || r.Void {
				answers <- r
			}
		})
		gap := handshakeGap
		switch i {
		case 0:
			gap = firstGap
		case handshakes - 1:
			gap = lastGap + roundTrip
		}
		select {
		case r := <-answers:
			return r
		case <-time.After(gap):
		}
	}
	took := time.Since(began).Round(10 * time.Millisecond)
	return checker.Result{NoAnswer: true, Start: began, Reason: fmt.Sprintf("no answer to %d attempts to connect within %s", handshakes, took)}
}
