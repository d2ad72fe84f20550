package checker

import (
	"bufio"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	ber "github.com/go-asn1-ber/asn1-ber"
)

var (
	ldapKeys = keysOf("request", "receive", "login", "password_file")

	ldapKind = kind{
		typ: LDAP, keys: ldapKeys | keysOf("starttls"), port: 389,
		valid: (*problems).login, build: dialogue(checkLDAP),
	}
	ldapsKind = kind{
		typ: LDAPS, keys: ldapKeys, port: 636, tls: alwaysTLS,
		valid: (*problems).login, build: dialogue(checkLDAP),
	}
)

// checkLDAP binds with the configured login or anonymously. It then searches for the entry
// that request names, or for the server's root entry if request is empty.
func checkLDAP(_ context.Context, s *session) Result {
	d := ldapDialogue{session: s}
	password, who := s.password(), or(s.spec.Login, "anonymous")
	if s.spec.StartTLS {
		d.request(ldapOperation(d.id+1, ldapExtended, ldapContext(0, startTLSName)), ldapExtendedDone, "StartTLS", "the answer to StartTLS")
		s.tlsHandshake()
	}
	bind := ldapOperation(d.id+1, ldapBind, ldapNumber(ber.TagInteger, 3), ldapText(s.spec.Login), ldapContext(0, password))
	d.request(bind, ldapBindDone, "bind as "+who, "the answer to the bind")
	r := d.search(s.spec.Request)
	_, _ = s.conn.Write(ldapOperation(d.id+1, ldapUnbind)) // it has no answer
	return r
}

// ldapDialogue is a session with the ID of its last message.
type ldapDialogue struct {
	*session
	id int
}

// request sends a message. The reply must have the type done and report success.
func (d *ldapDialogue) request(message []byte, done ber.Tag, shown, what string) {
	reply := d.next(message, shown, what)
	switch {
	case reply.op != done:
		d.fail(errNotLDAP)
	case reply.code != ldapSuccess:
		d.fail(unexpectedReply(shown + " refused: " + reply.reason()))
	}
}

// next sends a message and returns the first reply.
func (d *ldapDialogue) next(message []byte, shown, what string) ldapReply {
	d.id++
	d.sendAs(string(message), shown, what)
	return d.reply()
}

func (d *ldapDialogue) reply() ldapReply {
	if d.err != nil {
		return ldapReply{}
	}
	reply, err := readLDAP(d.in)
	if err != nil {
		d.failLibrary(err)
		return reply
	}
	shown := "result " + strconv.FormatInt(reply.code, 10) + " " + reply.text
	if reply.op == ldapEntry {
		shown = "dn: " + strings.Join(reply.lines, "\n")
	}
	d.t.received(d.redact(shown))
	switch {
	case reply.id == 0 && reply.op == ldapExtendedDone: // section 4.4.1
		d.fail(unexpectedReply("the server ends the connection: " + reply.reason()))
	case reply.id != int64(d.id):
		d.fail(errNotLDAP)
	}
	return reply
}

// search searches for the entry base and expects exactly one result.
func (d *ldapDialogue) search(base string) Result {
	name := quote(base)
	if base == "" {
		name = "the server's root entry"
	}
	var entries []ldapReply
	reply := d.next(searchRequest(d.id+1, base, d.receive != nil), "search for "+name, "the answer to the search")
	for ; d.err == nil && reply.op != ldapSearchDone; reply = d.reply() {
		switch reply.op {
		case ldapEntry:
			entries = append(entries, reply)
		case ldapReference: // a reference to other servers is not an entry
		default:
			d.fail(errNotLDAP)
		}
	}
	switch {
	case reply.code != ldapSuccess:
		return bad("search for " + name + ": " + reply.reason())
	case len(entries) != 1:
		return bad("search for " + name + " found " + strconv.Itoa(len(entries)) + " entries, not one")
	}
	// The pattern is matched against the name of the entry, as ldirectord does, and against
	// each of its attribute lines.
	r := good("found " + name)
	if d.receive != nil {
		r = bad("found " + name + ", but it lacks " + quote(d.spec.Receive))
		lines := entries[0].lines
		if d.spec.Quirks.MatchBytes {
			lines = lines[:1]
		}
		if slices.ContainsFunc(lines, d.receive.MatchString) {
			r = good("found " + name + ", has " + quote(d.spec.Receive))
		}
	}
	return r.withSample(strings.Join(entries[0].lines, "\n"))
}

// The code below implements the part of LDAP (RFC 4511) that the check needs. A library
// does the encoding, because servers encode lengths in ways that encoding/asn1 does not
// accept.

// The LDAP operations and constants that the check uses.
const (
	ldapBind         ber.Tag = 0
	ldapBindDone     ber.Tag = 1
	ldapUnbind       ber.Tag = 2
	ldapSearch       ber.Tag = 3
	ldapEntry        ber.Tag = 4
	ldapSearchDone   ber.Tag = 5
	ldapReference    ber.Tag = 19
	ldapExtended     ber.Tag = 23
	ldapExtendedDone ber.Tag = 24
	startTLSName             = "1.3.6.1.4.1.1466.20037" // section 4.14.1
	ldapNoAttributes         = "1.1"                    // section 4.5.1.8
	ldapSuccess              = 0
	ldapNoSuchObject         = 32
)

func ldapOperation(id int, op ber.Tag, parts ...*ber.Packet) []byte {
	message := ber.NewSequence("")
	message.AppendChild(ber.NewInteger(ber.ClassUniversal, ber.TypePrimitive, ber.TagInteger, int64(id), ""))
	body := ber.Encode(ber.ClassApplication, ber.TypeConstructed, op, nil, "")
	if op == ldapUnbind { // it is a NULL: section 4.3
		body.TagType = ber.TypePrimitive
	}
	for _, part := range parts {
		body.AppendChild(part)
	}
	message.AppendChild(body)
	return message.Bytes()
}

func ldapText(text string) *ber.Packet {
	return ber.NewString(ber.ClassUniversal, ber.TypePrimitive, ber.TagOctetString, text, "")
}

func ldapContext(tag ber.Tag, text string) *ber.Packet {
	return ber.NewString(ber.ClassContext, ber.TypePrimitive, tag, text, "")
}

func ldapNumber(tag ber.Tag, n int64) *ber.Packet {
	return ber.NewInteger(ber.ClassUniversal, ber.TypePrimitive, tag, n, "")
}

// searchRequest returns a search request for the entry base, with all of its attributes or
// none.
func searchRequest(id int, base string, attributes bool) []byte {
	wanted := ber.NewSequence("")
	if attributes {
		wanted.AppendChild(ldapText("*"))
		wanted.AppendChild(ldapText("+")) // the operational ones, such as namingContexts: RFC 3673
	} else {
		wanted.AppendChild(ldapText(ldapNoAttributes))
	}
	return ldapOperation(
		id, ldapSearch, ldapText(base),
		ldapNumber(ber.TagEnumerated, 0), // scope: base
		ldapNumber(ber.TagEnumerated, 0), // aliases: do not dereference
		ldapNumber(ber.TagInteger, 2),    // size limit; more than one entry is an error
		ldapNumber(ber.TagInteger, 0),    // no time limit: the check has its own deadline
		ber.NewBoolean(ber.ClassUniversal, ber.TypePrimitive, ber.TagBoolean, false, ""), // return attribute values, not only types
		ldapContext(7, "objectClass"), // filter: present
		wanted,
	)
}

// ldapReply is a message from the server.
type ldapReply struct {
	id    int64
	op    ber.Tag
	code  int64    // result code, if the message has one
	text  string   // diagnostic message for the result code
	lines []string // name of an entry, and its attributes as "attribute: value"
}

// The library copies the content of an element for each level above it, so deep
// nesting multiplies the size of an answer. The answers to a check have six levels.
func init() { ber.MaxNestingDepth = 16 }

// ldapFirst is the first byte of every message: a sequence.
const ldapFirst = 0x30

const errNotLDAP = unexpectedReply("not an LDAP answer")

func readLDAP(r *bufio.Reader) (ldapReply, error) {
	if first, err := r.Peek(1); err != nil {
		return ldapReply{}, err
	} else if first[0] != ldapFirst {
		return ldapReply{}, errNotLDAP
	}
	p, err := ber.ReadPacket(r)
	if err != nil {
		return ldapReply{}, errNotLDAP
	}
	return parseLDAP(p)
}

func parseLDAP(p *ber.Packet) (ldapReply, error) {
	if p.Tag != ber.TagSequence || len(p.Children) < 2 {
		return ldapReply{}, errNotLDAP
	}
	id, ok := p.Children[0].Value.(int64)
	body := p.Children[1]
	if !ok || body.ClassType != ber.ClassApplication {
		return ldapReply{}, errNotLDAP
	}
	reply := ldapReply{id: id, op: body.Tag}
	switch body.Tag {
	case ldapBindDone, ldapSearchDone, ldapExtendedDone:
		if len(body.Children) < 3 {
			return ldapReply{}, errNotLDAP
		}
		if reply.code, ok = body.Children[0].Value.(int64); !ok {
			return ldapReply{}, errNotLDAP
		}
		reply.text = string(body.Children[2].ByteValue)
	case ldapEntry:
		if len(body.Children) < 2 {
			return ldapReply{}, errNotLDAP
		}
		reply.lines = []string{string(body.Children[0].ByteValue)}
		for _, a := range body.Children[1].Children {
			if len(a.Children) < 2 {
				continue
			}
			for _, value := range a.Children[1].Children {
				reply.lines = append(reply.lines, string(a.Children[0].ByteValue)+": "+string(value.ByteValue))
			}
		}
	}
	return reply, nil
}

// ldapWords describes the most common result codes: RFC 4511 appendix A.
var ldapWords = map[int64]string{
	1: "operations error", 2: "protocol error", 3: "time limit exceeded", 4: "size limit exceeded",
	7: "authentication method not supported", 8: "stronger authentication required", 10: "referral",
	11: "administrative limit exceeded", 13: "confidentiality required", 14: "SASL bind in progress",
	ldapNoSuchObject: "no such object", 34: "invalid DN syntax", 48: "inappropriate authentication",
	49: "invalid credentials", 50: "insufficient access rights", 51: "busy", 52: "unavailable",
	53: "unwilling to perform", 54: "loop detected", 80: "other error",
}

// reason describes the result code of a reply.
func (r ldapReply) reason() string {
	word := or(ldapWords[r.code], "LDAP error "+strconv.FormatInt(r.code, 10))
	if text := strings.TrimSpace(r.text); text != "" {
		return fmt.Sprintf("%s (%s)", word, sample([]byte(text)))
	}
	return word
}
