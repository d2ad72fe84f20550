package checker

import (
	"context"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"
)

// Forwarder delivers a UDP request to a real server as if it had been sent from this address to a VIP.
type Forwarder func(from netip.AddrPort, request []byte) error

// AnswersFromTarget gives the request of a check over UDP to forward, and reports whether a good answer comes from the
// check's target: the server's own address. An answer from the VIP counts as none.
func AnswersFromTarget(ctx context.Context, spec Spec, forward Forwarder) bool {
	spec = spec.normalized()
	spec.Ratio = 0
	env := newEnv()
	defer env.close()
	compiled, _ := compile(&spec, env, nil) // the scheduled check reports an error
	p, ok := compiled.(datagramProbe)
	passesOnSilence := spec.Type == UDP && spec.Expect == ""
	if !ok || passesOnSilence {
		return false
	}
	s, err := env.open(ctx, unix.IPPROTO_UDP, &spec, spec.Target, time.Now().Add(2*spec.Timeout))
	if err != nil {
		return false
	}
	defer s.Close()
	ask := func() bool { return p.talk(ctx, &datagrams{socket: s, spec: &spec, start: time.Now()}).OK }
	// An ordinary request first opens the director's stateful firewall for the answer. The type udp must do without it,
	// because it can't tell which request a datagram answers.
	if spec.Type != UDP && !ask() {
		return false
	}
	s.Conn = forwardedConn{s.Conn, forward}
	return ask()
}

// forwardedConn receives from its socket, but sends by a Forwarder.
type forwardedConn struct {
	net.Conn
	forward Forwarder
}

func (c forwardedConn) Write(b []byte) (int, error) { return len(b), c.forward(localAddr(c.Conn), b) }
