package checker

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

var udpKind = kind{
	typ:   UDP,
	keys:  keysOf("send", "expect"),
	valid: (*problems).udp,
	build: func(s *Spec, with buildContext) (probe, error) {
		if s.Expect == "" {
			return datagramProbe{s, with.env, awaitRefusal}, nil
		}
		expect, err := s.expectation(with)
		if err != nil {
			return nil, err
		}
		return datagramProbe{s, with.env, func(_ context.Context, d *datagrams) Result {
			return d.ask(s.payload(), func(b []byte) (Result, error) {
				if !expect(b) {
					return bad("the answer lacks " + quote(s.Expect)), nil
				}
				return good("the answer has " + quote(s.Expect)), nil
			})
		}}, nil
	},
}

func (v *problems) udp(s Spec) {
	v.exchange(s)
	if s.Send == "" {
		v.add("send", `check type "udp" needs something to send, as text or as "hex:0a1b"`)
	}
	if len(s.payload()) > maxSend {
		v.add("send", "is too long for one packet; %d bytes at most", maxSend)
	}
}

// awaitRefusal is for programs that don't answer. It passes unless an ICMP error comes within the timeout, as keepalived's
// UDP_CHECK does.
func awaitRefusal(_ context.Context, d *datagrams) Result {
	if err := d.reportSoftErrors(); err != nil {
		return void(err.Error())
	}
	anyAnswer := func([]byte) (Result, error) { return good("answer received"), nil }
	r, err := d.attempt(d.start.Add(d.spec.Timeout), anyAnswer, d.spec.payload())
	switch {
	case os.IsTimeout(err):
		return good("no ICMP error within " + d.spec.Timeout.String())
	case err != nil:
		return d.failed(err)
	}
	return r
}

// reportSoftErrors lets a read fail for "host unreachable", too. By default, Linux reports that to no UDP socket.
func (d *datagrams) reportSoftErrors() error {
	level, option := unix.IPPROTO_IP, unix.IP_RECVERR
	if d.spec.Target.Addr().Unmap().Is6() {
		level, option = unix.IPPROTO_IPV6, unix.IPV6_RECVERR
	}
	raw, err := d.Conn.(syscall.Conn).SyscallConn()
	if err != nil {
		return err
	}
	closed := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), level, option, 1) })
	return cmp.Or(closed, err)
}

// maxSend is the maximum number of bytes in send. A request of this size fits into one packet on
// any network.
const maxSend = 1200

// datagramProbe is a check over UDP. talk sends the request and returns the verdict.
type datagramProbe struct {
	spec *Spec
	env  *env
	talk func(context.Context, *datagrams) Result
}

func (p datagramProbe) check(ctx context.Context, t *transcript) Result {
	t.note("udp %s, timeout %s", p.spec.Target, p.spec.Timeout)
	start := time.Now()
	s, err := p.env.open(ctx, unix.IPPROTO_UDP, p.spec, p.spec.Target, start.Add(p.spec.Timeout))
	if err != nil {
		return failed(err, connecting, p.spec.Timeout)
	}
	defer s.Close()
	return p.talk(ctx, &datagrams{socket: s, spec: p.spec, t: t, start: start})
}

const (
	// maxAttempts is how often a request is sent within the timeout. One lost
	// datagram does not make the check fail.
	maxAttempts = 3
	maxDatagram = 64 << 10
)

var datagramBuffers = sync.Pool{New: func() any { return new([maxDatagram]byte) }}

// datagrams is the UDP socket of one check. The socket is connected, so it receives no
// datagrams from other senders, but it does receive ICMP errors about the port.
type datagrams struct {
	*socket
	spec  *Spec
	t     *transcript
	start time.Time
	stray error // reason why the last datagram was ignored

	private bool // do not write the bytes to the transcript
}

// datagramFunc returns the verdict for a datagram. It returns an error if the datagram
// must be ignored, such as an answer to another request or a provisional answer.
type datagramFunc func(datagram []byte) (Result, error)

// ask sends a request, up to maxAttempts times until an answer arrives.
func (d *datagrams) ask(question []byte, judge datagramFunc) Result { return d.repeat(judge, question) }

// repeat divides the rest of the timeout into maxAttempts attempts.
func (d *datagrams) repeat(judge datagramFunc, packets ...[]byte) Result {
	now := time.Now()
	rest := d.start.Add(d.spec.Timeout).Sub(now)
	for try := 1; ; try++ {
		r, err := d.attempt(now.Add(rest*time.Duration(try)/maxAttempts), judge, packets...)
		switch {
		case err == nil:
			return r
		case try == maxAttempts, !os.IsTimeout(err):
			return d.failed(err)
		}
		d.t.done("no answer, trying again")
	}
}

// attempt sends packets, and waits for an answer that judge does not ignore.
func (d *datagrams) attempt(deadline time.Time, judge datagramFunc, packets ...[]byte) (Result, error) {
	for _, p := range packets {
		if _, err := d.Write(p); err != nil {
			return Result{}, err
		}
		if !d.private {
			d.t.sentBytes(p)
		}
	}
	_ = d.SetReadDeadline(deadline)
	buf := datagramBuffers.Get().(*[maxDatagram]byte)
	defer datagramBuffers.Put(buf)
	for {
		n, err := d.Read(buf[:])
		if err != nil {
			return Result{}, err
		}
		d.t.done("received %d bytes", n)
		if !d.private {
			d.t.receivedBytes(buf[:n])
		}
		r, stray := judge(buf[:n])
		if stray == nil {
			if r.Sample == "" && !d.private {
				r.Sample = sample(buf[:n])
			}
			return r, nil
		}
		d.stray = stray
		d.t.note("ignored: %v", stray)
	}
}

func (d *datagrams) failed(err error) Result {
	if errors.Is(err, unix.ECONNREFUSED) {
		return bad("port unreachable: nothing listens on UDP port " + strconv.Itoa(int(d.spec.Target.Port())))
	}
	r := failed(err, waiting, d.spec.Timeout)
	r.NoAnswer = errors.Is(err, unix.EPERM) // netfilter has dropped the request
	if d.stray != nil && os.IsTimeout(err) {
		r.Reason += "; received " + d.stray.Error()
	}
	return r
}
