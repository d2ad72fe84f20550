package checker

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"
)

// Handshake finds out whether a TCP port accepts connections. It answers the server's SYN with a reset, so the program
// behind the port sees nothing. The result counts for no watch. from may be zero. Run must be running.
func (c *Checker) Handshake(ctx context.Context, from netip.Addr, to netip.AddrPort, timeout time.Duration) Result {
	return c.runBetween(ctx, func(ctx context.Context, e *env) Result {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		vrf, err := e.vrfs.of(&Spec{}, to.Addr())
		var conn net.Conn
		if err == nil {
			conn, err = (&dialer{protocol: unix.IPPROTO_TCP, vrf: vrf, from: from, halfOpen: true}).dial(ctx, to)
		}
		if err != nil {
			return failed(err, connecting, timeout)
		}
		_ = conn.Close()
		return connected
	})
}

// SendSYN is like Handshake, but sends its SYN once for each wait, until one is answered. The copies are the same packet, so a
// firewall that tracks connections counts them as one. Only a reset is a refusal: if a firewall rejects the SYN by ICMP, which
// says nothing about the port, the result is void. It needs CAP_NET_RAW.
func (c *Checker) SendSYN(ctx context.Context, from netip.Addr, to netip.AddrPort, waits []time.Duration) Result {
	return c.RepeatSYN(ctx, from, to, waits, nil)
}

// RepeatSYN is like SendSYN. If no answer comes, it calls the function more with that result, and sends the same SYN
// once for each wait that the function returns. The function may be nil.
func (c *Checker) RepeatSYN(ctx context.Context, from netip.Addr, to netip.AddrPort, waits []time.Duration,
	more func(Result) []time.Duration,
) Result {
	to = netip.AddrPortFrom(to.Addr().Unmap(), to.Port())
	return c.runBetween(ctx, func(ctx context.Context, e *env) Result {
		vrf, err := e.vrfs.of(&Spec{}, to.Addr())
		if err != nil {
			return void(err.Error())
		}
		socket, err := openSYN(from, to, vrf)
		if err != nil {
			return void(err.Error())
		}
		defer socket.close()
		result := socket.repeat(ctx, waits)
		if result.NoAnswer && more != nil {
			return socket.repeat(ctx, more(result))
		}
		return result
	})
}

// repeat sends the SYN once for each wait, until one is answered.
func (s *synSocket) repeat(ctx context.Context, waits []time.Duration) Result {
	began := time.Now()
	for _, wait := range waits {
		switch flags, err := s.exchange(ctx, wait); {
		case err != nil:
			return void(err.Error())
		case flags == tcpSYN:
			return connected
		case flags != 0:
			return failed(unix.ECONNREFUSED, connecting, 0)
		}
	}
	took := time.Since(began).Round(10 * time.Millisecond)
	return Result{NoAnswer: true, Reason: fmt.Sprintf("no answer to %d attempts to connect within %s", len(waits), took)}
}

// SendEcho runs a ping check whose result counts for no watch. from may be zero. Run must be running.
func (c *Checker) SendEcho(ctx context.Context, from, to netip.Addr, timeout time.Duration) Result {
	return c.runBetween(ctx, func(ctx context.Context, e *env) Result {
		return newPingProbe(&Spec{Type: Ping, Source: from, Target: netip.AddrPortFrom(to, 0), Timeout: timeout}, e).check(ctx, nil)
	})
}

// runBetween runs a probe in the caller's goroutine.
func (c *Checker) runBetween(ctx context.Context, probe func(context.Context, *env) Result) Result {
	envs := make(chan *env, 1)
	if c.do(ctx, func(s *schedule) { envs <- s.env }) != nil {
		return void("stopped")
	}
	return run(ctx, probeFunc(func(ctx context.Context) Result { return probe(ctx, <-envs) }), nil)
}
