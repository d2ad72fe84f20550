package checker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/icmp"
)

var pingKind = kind{
	typ:    Ping,
	target: portless,
	build:  func(s *Spec, with buildContext) (probe, error) { return newPingProbe(s, with.env), nil },
}

// pingProbe sends ICMP echo requests until it receives a reply or the timeout ends. One
// lost packet does not make the check fail.
type pingProbe struct {
	spec  *Spec
	env   *env
	every time.Duration // time between two requests
	ok    string
}

func newPingProbe(spec *Spec, env *env) *pingProbe {
	p := &pingProbe{spec: spec, env: env, every: min(spec.Timeout/3, time.Second), ok: "echo reply"}
	if spec.Type == Connect {
		p.ok = "only pinged: the machine answers, but its UDP program may have stopped"
	}
	return p
}

func (p *pingProbe) check(ctx context.Context, t *transcript) Result {
	addr := p.spec.Target.Addr().Unmap()
	t.note("ping %s every %s, timeout %s", addr, p.every, p.spec.Timeout)
	vrf, err := p.env.vrfs.of(p.spec, addr)
	if err != nil {
		return failed(err, connecting, p.spec.Timeout)
	}
	socket, err := p.env.pings.socket(pingKey{addr.Is6(), vrf})
	if err == nil && vrf != "" {
		err = socket.conn.BindToDevice(vrf) // each time: the VRF may have been created again
	}
	if err != nil {
		return void(err.Error())
	}
	ctx, cancel := context.WithTimeout(ctx, p.spec.Timeout)
	defer cancel()
	e := socket.expect()
	defer socket.forget(e)
	again := time.NewTicker(p.every)
	defer again.Stop()
	for sent := 1; ; sent++ {
		t.done("echo request %d", sent)
		if err := socket.send(p.spec.Source, addr, e); err != nil && !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.ENOBUFS) {
			return failed(err, connecting, p.spec.Timeout)
		}
		select {
		case <-e.answered:
			t.done("echo reply")
			return good(p.ok)
		case <-ctx.Done():
			reason := fmt.Sprintf("no echo reply within %s (%d sent)", p.spec.Timeout, sent)
			if note := socket.note(e); note != "" { // from a router
				reason = note + ": " + reason
			}
			return bad(reason)
		case <-again.C:
		}
	}
}

// unreachable describes an ICMP destination unreachable message by its code.
func unreachable(v6 bool, code byte, from netip.Addr) string {
	words := map[byte]string{
		0: "no route to host", 1: "host unreachable",
		9: "administratively prohibited", 10: "administratively prohibited", 13: "administratively prohibited",
	}
	if v6 {
		words = map[byte]string{0: "no route to host", 1: "administratively prohibited", 3: "host unreachable"}
	}
	return or(words[code], "destination unreachable") + ", reported by " + from.String()
}

// pinger holds one ICMP socket per address family and VRF, opened on first use. All
// checks share it, because each additional raw socket would receive a copy of every
// reply. One goroutine per socket reads the replies and notifies the waiting checks.
type pinger struct {
	mu      sync.Mutex
	sockets map[pingKey]*pingSocket
	readers sync.WaitGroup
}

type pingKey struct {
	v6  bool
	vrf string
}

func (p *pinger) socket(key pingKey) (*pingSocket, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s := p.sockets[key]; s != nil {
		return s, nil
	}
	s, err := openPing(key.v6)
	if err == nil {
		p.sockets[key] = s
		p.readers.Go(s.read)
	}
	return s, err
}

// close closes the sockets and waits for their readers. No check may use the pinger any
// more.
func (p *pinger) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.sockets {
		_ = s.conn.Close()
	}
	p.readers.Wait()
}

type pingSocket struct {
	v6      bool
	conn    *icmp.Conn
	id      uint16
	mu      sync.Mutex // guards the rest
	seq     uint16
	waiting map[uint16]*echo // by sequence number
}

// echo is one check that waits for a reply.
type echo struct {
	seq      uint16
	token    uint64 // random payload that identifies the replies to this check
	answered chan struct{}
	note     string // latest ICMP error from a router
}

// echoSize is the length of the ICMP header and the token.
const echoSize = 16

// openPing opens a raw socket. Without CAP_NET_RAW, it opens the kernel's unprivileged
// ping socket instead, which receives no ICMP errors.
func openPing(v6 bool) (*pingSocket, error) {
	types := icmp.TypesOf(v6)
	conn, err := icmp.Open(v6, types.EchoReply, types.Unreachable)
	if errors.Is(err, fs.ErrPermission) {
		conn, err = icmp.OpenUnprivileged(v6)
	}
	switch {
	case errors.Is(err, fs.ErrPermission):
		return nil, errors.New("ping isn't permitted: it needs CAP_NET_RAW, or our group in sysctl net.ipv4.ping_group_range")
	case err != nil:
		return nil, socketError(err)
	}
	return &pingSocket{v6: v6, conn: conn, id: uint16(rand.Uint32()), waiting: map[uint16]*echo{}}, nil
}

// expect reserves a sequence number and registers a waiting check.
func (s *pingSocket) expect() *echo {
	e := &echo{token: rand.Uint64(), answered: make(chan struct{})}
	s.mu.Lock()
	defer s.mu.Unlock()
	for range 1 << 16 {
		s.seq++
		if s.waiting[s.seq] == nil {
			break
		}
	}
	e.seq = s.seq
	s.waiting[e.seq] = e
	return e
}

func (s *pingSocket) forget(e *echo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting[e.seq] == e {
		delete(s.waiting, e.seq)
	}
}

func (s *pingSocket) note(e *echo) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return e.note
}

// send sends the echo request of e. from is the source address; zero: the kernel
// chooses.
func (s *pingSocket) send(from, addr netip.Addr, e *echo) error {
	return s.conn.Send(from, addr, icmp.Request(icmp.TypesOf(s.v6).EchoRequest, s.id, e.seq, binary.BigEndian.AppendUint64(nil, e.token)))
}

// read processes received messages until the socket is closed.
func (s *pingSocket) read() {
	buf := make([]byte, 2048)
	for {
		b, from, err := s.conn.Receive(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil {
			s.take(from, b)
		}
	}
}

// take processes one message: an echo reply, or an ICMP error about an echo request.
func (s *pingSocket) take(from netip.Addr, b []byte) {
	if len(b) < echoSize {
		return
	}
	switch types := icmp.TypesOf(s.v6); b[0] {
	case types.EchoReply:
		s.reply(binary.BigEndian.Uint16(b[6:]), binary.BigEndian.Uint64(b[8:]))
	case types.Unreachable: // it quotes the request with its IP header
		header := int(b[8]&0xf) * 4
		if s.v6 {
			header = 40
		}
		if request := b[min(8+header, len(b)):]; len(request) >= 8 && request[0] == types.EchoRequest {
			s.recordICMPError(request, unreachable(s.v6, b[1], from))
		}
	}
}

func (s *pingSocket) reply(seq uint16, token uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.waiting[seq]; e != nil && e.token == token {
		delete(s.waiting, seq)
		close(e.answered)
	}
}

// recordICMPError stores an ICMP error from a router about one of the requests. The error alone
// does not make the check fail, because such errors can be temporary.
func (s *pingSocket) recordICMPError(request []byte, note string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.waiting[binary.BigEndian.Uint16(request[6:])]; e != nil && binary.BigEndian.Uint16(request[4:]) == s.id {
		e.note = note
	}
}
