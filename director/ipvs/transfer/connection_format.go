package transfer

import (
	"cmp"
	"encoding/binary"
	"net/netip"

	"github.com/ipvsd/ipvsd/director/internal/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

// conn is a connection in the kernel's table, or a persistence template.
type conn struct {
	proto    table.Protocol
	client   netip.AddrPort
	virtual  netip.AddrPort
	real     netip.AddrPort
	state    uint16
	active   bool
	template bool
	left     uint32 // seconds until the connection expires
}

// state is a protocol state, listed by the name that the kernel prints
// (ip_vs_proto_*.c). active is set if the kernel counts it as an active
// connection.
type state struct {
	number uint16
	active bool
}

var states = map[table.Protocol]map[string]state{
	table.TCP: {
		"NONE": {0, false}, "ESTABLISHED": {1, true}, "SYN_SENT": {2, true}, "SYN_RECV": {3, true}, "FIN_WAIT": {4, false},
		"TIME_WAIT": {5, false}, "CLOSE": {6, false}, "CLOSE_WAIT": {7, false}, "LAST_ACK": {8, false}, "SYNACK": {10, true},
	},
	table.UDP: {"UDP": {0, false}},
	table.SCTP: {
		"NONE": {0, false}, "INIT1": {1, false}, "INIT": {2, false}, "COOKIE_SENT": {3, false}, "COOKIE_REPLIED": {4, false},
		"COOKIE_WAIT": {5, false}, "COOKIE": {6, false}, "COOKIE_ECHOED": {7, false}, "ESTABLISHED": {8, true},
		"SHUTDOWN_SENT": {9, false}, "SHUTDOWN_RECEIVED": {10, false}, "SHUTDOWN_ACK_SENT": {11, false},
		"REJECTED": {12, false}, "CLOSED": {13, false},
	},
}

// halfOpen reports whether a connection is in its handshake.
func (c conn) halfOpen() bool {
	named := states[c.proto]
	if c.proto == table.SCTP {
		return !c.template && c.state < named["ESTABLISHED"].number
	}
	return c.active && c.state != named["ESTABLISHED"].number
}

// templateStates are the states of persistence templates (IP_VS_CTPL_S_*).
var templateStates = map[string]uint16{"NONE": 0, "ASSURED": 1}

// connOf returns false for an entry that a message can't carry: one with data of a persistence engine, with a real
// server of the other IP version, or in an unknown state.
func connOf(e conns.Entry) (c conn, ok bool) {
	c = conn{proto: e.Protocol, client: e.Client, virtual: e.Virtual, real: e.Real, template: e.Client.Port() == 0, left: uint32(e.Left)}
	if is4 := e.Client.Addr().Is4(); e.Engine || e.Virtual.Addr().Is4() != is4 || e.Real.Addr().Is4() != is4 {
		return c, false
	}
	if c.template {
		c.state, ok = templateStates[e.State]
		return c, ok
	}
	s, ok := states[c.proto][e.State]
	c.state, c.active = s.number, s.active
	return c, ok
}

// The layout of a record, version 1 (ip_vs_sync.c).
const (
	connSize4 = 36
	connSize6 = 72

	typeIPv6 = 1

	flagNoOutput = 0x0080 // answers don't pass through the director
	flagInactive = 0x0100
	flagTemplate = 0x1000
)

func (c conn) append(b []byte, to target) []byte {
	size, kind := connSize4, byte(0)
	if c.client.Addr().Is6() {
		size, kind = connSize6, typeIPv6
	}
	// The receiver takes the forwarding method from its real server. If it finds none, the
	// flags count: 0 is nat, and the kernel's code for tunnels can't do without a real server.
	flags, timeout := uint32(0), max(c.left, 1) // 0 would mean the full time
	if to.real.Forward == table.DR {
		flags = uint32(table.DR) | flagNoOutput
	}
	if c.template {
		// The receiver renews a template with this time at each use. It finds the real
		// server only by its own port, which the templates of a firewall mark lack.
		flags, timeout, c.real = flags|flagTemplate, cmp.Or(to.persistence, c.left), to.real.Addr
	} else if !c.active {
		flags |= flagInactive
	}
	be := binary.BigEndian
	b = append(b, kind, byte(c.proto))
	b = be.AppendUint16(b, uint16(size)) // the version in the upper 4 bits is 0
	b = be.AppendUint32(b, flags)
	b = be.AppendUint16(b, c.state)
	b = be.AppendUint16(b, c.client.Port())
	b = be.AppendUint16(b, c.virtual.Port())
	b = be.AppendUint16(b, c.real.Port())
	b = be.AppendUint32(b, to.mark)
	b = be.AppendUint32(b, timeout)
	for _, a := range []netip.Addr{c.client.Addr(), c.virtual.Addr(), c.real.Addr()} {
		b = append(b, a.AsSlice()...)
	}
	return b
}
