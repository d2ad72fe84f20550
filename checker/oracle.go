package checker

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

var oracleKind = kind{
	typ:    Oracle,
	keys:   keysOf("database", "tls"),
	port:   1521,
	secure: 2484,
	valid:  (*problems).oracle,
	build:  dialogue(checkOracle),
}

func (v *problems) oracle(s Spec) {
	if strings.ContainsFunc(s.Database, func(r rune) bool { return r <= ' ' || r >= 0x7f || strings.ContainsRune(`()=\"'`, r) }) {
		v.add("database", `%q is not a service name; write it as the listener has it, such as "orders.example.org"`, s.Database)
	}
}

// checkOracle requests a service from the listener, or pings the listener if no service is
// configured. It does not log in, because that requires Oracle's own client.
func checkOracle(_ context.Context, s *session) Result {
	data := tnsPing
	if s.spec.Database != "" {
		data = tnsDescriptor(s.spec.Database, s.spec.Target)
	}
	s.t.note("TNS CONNECT %s", data)
	for range 3 {
		s.write(connectPacket(data), "the answer to CONNECT")
		if s.err != nil {
			return Result{}
		}
		reply, err := readTNS(s.in)
		if err != nil {
			s.fail(err)
			return Result{}
		}
		s.t.received(strings.TrimSpace(reply.kind.String() + " " + reply.data))
		if reply.kind != tnsResend { // the listener sends RESEND when it has started a process for the connection
			return reply.verdict(s.spec.Database).withSample(reply.data)
		}
		if reply.newTLS && s.usesTLS() {
			s.tlsHandshake()
		}
	}
	return bad("the listener keeps asking to resend the CONNECT")
}

// verdict returns the verdict for the answer to a service request or a ping.
func (r tnsReply) verdict(service string) Result {
	switch r.kind {
	case tnsAccept:
		return good("accepted by the listener")
	case tnsRedirect:
		return good("accepted by the listener, which redirects")
	}
	if n, ok := r.code(); service == "" && ok && n == 0 {
		return good("the listener answers the ping")
	}
	return bad(r.refusal())
}

// The code below implements the part of Oracle's Transparent Network Substrate (TNS) that
// the check needs. Oracle does not publish the protocol. The code follows the behavior of
// Oracle's listeners and of the open-source clients go-ora and python-oracledb.

type tnsType byte

const (
	tnsConnect  tnsType = 1
	tnsAccept   tnsType = 2
	tnsRefuse   tnsType = 4
	tnsRedirect tnsType = 5
	tnsResend   tnsType = 11
)

func (t tnsType) String() string {
	names := map[tnsType]string{tnsConnect: "CONNECT", tnsAccept: "ACCEPT", tnsRefuse: "REFUSE", tnsRedirect: "REDIRECT", tnsResend: "RESEND"}
	return or(names[t], "TNS packet of type "+strconv.Itoa(int(t)))
}

const (
	tnsHead        = 8  // length, checksum, type, flags, header checksum
	tnsConnectHead = 58 // offset of the connect data
	tnsFlagNewTLS  = 0x08
	maxTNS         = 8 << 10
)

// tnsPing is the connect data that pings the listener, as the tnsping tool does.
const tnsPing = "(CONNECT_DATA=(COMMAND=ping))"

// tnsDescriptor returns the connect data that requests a service.
func tnsDescriptor(service string, target netip.AddrPort) string {
	return fmt.Sprintf(
		"(DESCRIPTION=(CONNECT_DATA=(SERVICE_NAME=%s)(CID=(PROGRAM=ipvsd)(HOST=ipvsd)(USER=ipvsd)))(ADDRESS=(PROTOCOL=TCP)(HOST=%s)(PORT=%d)))",
		service, target.Addr().Unmap().WithZone(""), target.Port(),
	)
}

// connectPacket returns the CONNECT packet, which starts every session.
func connectPacket(data string) []byte {
	p := make([]byte, tnsConnectHead, tnsConnectHead+len(data))
	be := binary.BigEndian
	be.PutUint16(p[0:], uint16(tnsConnectHead+len(data)))
	p[4] = byte(tnsConnect)
	be.PutUint16(p[8:], 314)     // version: that of Oracle 11 …
	be.PutUint16(p[10:], 300)    // … and the oldest compatible one
	be.PutUint16(p[12:], 0x0c41) // services
	be.PutUint16(p[14:], maxTNS) // session data unit
	be.PutUint16(p[16:], 0x7fff) // transport data unit
	be.PutUint16(p[18:], 0x7f08) // transport characteristics: asynchronous, full duplex, …
	be.PutUint16(p[22:], 1)      // the number 1 in the byte order of the client
	be.PutUint16(p[24:], uint16(len(data)))
	be.PutUint16(p[26:], tnsConnectHead)
	be.PutUint32(p[28:], 0x800) // maximum length of connect data in the answer
	p[32], p[33] = 0x41, 0x41   // no native services
	return append(p, data...)
}

// tnsReply is an answer to a CONNECT.
type tnsReply struct {
	kind   tnsType
	data   string // data of REFUSE and REDIRECT
	newTLS bool   // the process that now has the connection expects a TLS handshake of its own
}

const errNotTNS = unexpectedReply("not a TNS answer")

func readTNS(r io.Reader) (tnsReply, error) {
	var head [tnsHead]byte
	if n, err := io.ReadFull(r, head[:]); err != nil {
		if n > 0 && !likeTNS(head[:n]) {
			return tnsReply{}, errNotTNS
		}
		return tnsReply{}, err
	}
	if !likeTNS(head[:]) {
		return tnsReply{}, errNotTNS
	}
	body := make([]byte, int(binary.BigEndian.Uint16(head[:]))-tnsHead)
	if _, err := io.ReadFull(r, body); err != nil {
		return tnsReply{}, err
	}
	reply, err := parseTNS(tnsType(head[4]), body)
	reply.newTLS = head[5]&tnsFlagNewTLS != 0
	return reply, err
}

// likeTNS reports whether head can be the beginning of a TNS packet.
func likeTNS(head []byte) bool {
	if len(head) >= 2 {
		if n := binary.BigEndian.Uint16(head); n < tnsHead || n > maxTNS {
			return false
		}
	}
	return len(head) < 5 || head[4] > 0 && head[4] < 20
}

func parseTNS(kind tnsType, body []byte) (tnsReply, error) {
	switch kind {
	case tnsAccept:
		if len(body) < 16 {
			return tnsReply{}, errNotTNS
		}
		return tnsReply{kind: kind}, nil
	case tnsResend:
		return tnsReply{kind: kind}, nil
	case tnsRefuse:
		body = body[min(2, len(body)):] // two reason bytes
	case tnsRedirect:
	default:
		return tnsReply{}, errNotTNS + unexpectedReply(": "+kind.String()+" after CONNECT")
	}
	if len(body) < 2 {
		return tnsReply{}, errNotTNS
	}
	size, data := int(binary.BigEndian.Uint16(body)), body[2:]
	return tnsReply{kind: kind, data: string(data[:min(size, len(data))])}, nil // longer data continues in another packet, which is not needed
}

// code returns the error code of a REFUSE. A listener answers a ping with code 0.
func (r tnsReply) code() (int, bool) {
	m := regexp.MustCompile(`\(ERR=(\d{1,5})\)`).FindStringSubmatch(r.data)
	if m == nil {
		return 0, false
	}
	n, err := strconv.Atoi(m[1])
	return n, err == nil
}

// tnsReasons describes the most common error codes.
var tnsReasons = map[int]string{
	1189:  "the listener could not authenticate us",
	12505: "the listener doesn't know the SID",
	12514: "the listener doesn't know the service",
	12516: "all handlers for the service are at their limit",
	12518: "Oracle's listener couldn't pass the connection to a database process",
	12519: "no handler for the service is free",
	12520: "no handler of the requested type",
	12521: "the listener doesn't know the instance",
	12526: "the service is in restricted mode",
	12527: "the service is in restricted mode",
	12528: "the service is blocked: its instance takes no connections",
	12529: "the listener filters connections from here",
}

func (r tnsReply) refusal() string {
	n, ok := r.code()
	if !ok {
		return "refused by the listener: " + printable(strings.TrimSpace(r.data))
	}
	reason := fmt.Sprintf("refused by the listener: TNS-%05d", n)
	if text := tnsReasons[n]; text != "" {
		reason += ", " + text
	}
	return reason
}
