package checker

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"net/textproto"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var sipKind = kind{
	typ:    SIP,
	keys:   keysOf("request", "receive", "login", "status", "protocol", "tls"),
	port:   5060,
	secure: 5061,
	fill:   fillSIP,
	valid:  (*problems).sip,
	build:  newSIPProbe,
}

func fillSIP(s *Spec) {
	if s.Protocol != "tcp" {
		s.Protocol = "udp"
	}
	if s.TLS {
		s.Protocol = "tcp"
	}
}

func (v *problems) sip(s Spec) {
	v.status(s)
	odd := func(r rune) bool { return r <= ' ' || r >= 0x7f || strings.ContainsRune(`<>"`, r) }
	if s.Request != "" && (!strings.HasPrefix(s.Request, "sip:") && !strings.HasPrefix(s.Request, "sips:") || strings.ContainsFunc(s.Request, odd)) {
		v.add("request", `%q is not a SIP address; write "sip:user@example.org" or "sip:example.org"`, s.Request)
	}
	if user, host, ok := strings.Cut(s.Login, "@"); s.Login != "" && (!ok || user == "" || host == "" || strings.ContainsFunc(s.Login, odd)) {
		v.add("login", `%q is not a SIP user; write "user@example.org"`, s.Login)
	}
}

// sipStatus is the default of status. Asterisk asks senders that it doesn't know to authenticate, with
// 401; a proxy does so with 407.
const sipStatus = "200,401,407"

// sipProbe sends an OPTIONS request.
type sipProbe struct {
	spec    *Spec
	status  statusSet
	receive *regexp.Regexp // nil: any answer matches
}

func newSIPProbe(spec *Spec, with buildContext) (probe, error) {
	receive, err := with.pattern(spec.Receive)
	if err != nil {
		return nil, err
	}
	status, err := parseStatus(or(spec.Status, sipStatus))
	if err != nil {
		return nil, err
	}
	p := &sipProbe{spec, status, receive}
	if spec.Protocol == "tcp" {
		return dialogue(p.talk)(spec, with)
	}
	return datagramProbe{spec, with.env, p.ask}, nil
}

// options returns the request. Its URI is the request of the Spec, or else its login (as in
// ldirectord), or else the address of the server.
func (p *sipProbe) options(transport string, local netip.AddrPort) sipOptions {
	uri := p.spec.Request
	switch {
	case uri != "":
	case p.spec.Login != "":
		uri = "sip:" + p.spec.Login
	default:
		uri = "sip:" + netip.AddrPortFrom(p.spec.Target.Addr().Unmap().WithZone(""), p.spec.Target.Port()).String()
	}
	q := newSIPOptions(transport, uri, p.spec.Login, local)
	q.anyHeaders = p.spec.Quirks.Lenient
	return q
}

func (p *sipProbe) ask(_ context.Context, d *datagrams) Result {
	q := p.options("UDP", d.local())
	return d.ask([]byte(q.String()), func(b []byte) (Result, error) {
		a, err := q.read(bufio.NewReader(bytes.NewReader(b)))
		switch {
		case errors.Is(err, errOtherSIP):
			return Result{}, err
		case err != nil:
			return bad(errNotSIP.Error()), nil
		case a.code < 200:
			return Result{}, errors.New("only " + a.status())
		}
		return p.verdict(a), nil
	})
}

func (p *sipProbe) talk(_ context.Context, s *session) Result {
	transport := "TCP"
	if s.usesTLS() {
		transport = "TLS"
	}
	q := p.options(transport, s.plain.local())
	s.write([]byte(q.String()), "the answer to OPTIONS")
	for s.err == nil {
		a, err := q.read(s.in)
		if err != nil {
			s.fail(err)
			break
		}
		s.t.received(a.head)
		if a.code >= 200 { // ignore provisional answers, which have no body
			return p.verdict(a)
		}
	}
	return Result{}
}

func (p *sipProbe) verdict(a sipAnswer) Result {
	r := good(a.status())
	switch {
	case !p.status.has(a.code):
		r = bad(a.status())
	case p.receive != nil && !matches(p.receive, []byte(a.head)):
		r = bad(a.status() + ", but it lacks " + quote(p.spec.Receive))
	}
	return r.withSample(a.head)
}

// The code below implements the part of SIP that the check needs: one OPTIONS request
// outside of a dialog and its answers (RFC 3261 sections 7, 8.1.1, 11.1 and 18.2), and
// rport (RFC 3581).

type sipOptions struct {
	transport string         // "UDP", "TCP" or "TLS"; the Via header must name the transport in use
	local     netip.AddrPort // local address, to which the server sends the answer
	uri       string         // URI of the request: "sip:…"
	from      string         // sender: user@host
	branch    string         // identifies the transaction; the answer repeats it
	callID    string         // random Call-ID; the answer repeats it
	tag       string

	anyHeaders bool // only the status line of an answer counts
}

// newSIPOptions returns an OPTIONS request with random identifiers, so that a late answer
// to an earlier check is not accepted as the answer to this one.
func newSIPOptions(transport, uri, from string, local netip.AddrPort) sipOptions {
	local = netip.AddrPortFrom(local.Addr().Unmap().WithZone(""), local.Port())
	return sipOptions{
		transport: transport, local: local, uri: uri, from: cmp.Or(from, "ipvsd@"+HostText(local.Addr())),
		branch: "z9hG4bK" + rand.Text(), callID: rand.Text(), tag: rand.Text()[:10],
	}
}

// String returns the request as it is sent.
func (q sipOptions) String() string {
	to := q.uri
	if i := strings.IndexAny(to, ";?"); i >= 0 {
		to = to[:i] // parameters are allowed only in the Request-URI: section 19.1.1
	}
	return strings.Join([]string{
		"OPTIONS " + q.uri + " SIP/2.0",
		fmt.Sprintf("Via: SIP/2.0/%s %s;branch=%s;rport", q.transport, q.local, q.branch),
		"Max-Forwards: 70",
		fmt.Sprintf("From: <sip:%s>;tag=%s", q.from, q.tag),
		"To: <" + to + ">",
		"Call-ID: " + q.callID,
		"CSeq: 1 OPTIONS",
		fmt.Sprintf("Contact: <sip:ipvsd@%s;transport=%s>", q.local, strings.ToLower(q.transport)),
		"Accept: application/sdp",
		"User-Agent: " + userAgent,
		"Content-Length: 0",
		"", "",
	}, "\r\n")
}

// sipAnswer is an answer to an OPTIONS request.
type sipAnswer struct {
	code   int
	phrase string
	head   string // status line and headers, for transcripts and patterns
}

func (a sipAnswer) status() string {
	return strings.TrimSpace(fmt.Sprintf("SIP status %d %s", a.code, printable(a.phrase)))
}

const (
	errNotSIP   = unexpectedReply("not a SIP answer")
	errOtherSIP = unexpectedReply("an answer to a different request")
)

// read reads one answer from r, without its body.
func (q sipOptions) read(r *bufio.Reader) (sipAnswer, error) {
	lines := textproto.NewReader(r)
	first, err := lines.ReadLine()
	if err != nil {
		return sipAnswer{}, err
	}
	version, rest, _ := strings.Cut(first, " ")
	digits, phrase, _ := strings.Cut(rest, " ")
	code, err := strconv.Atoi(digits)
	if version != "SIP/2.0" || err != nil || len(digits) != 3 || code < 100 || code > 699 {
		return sipAnswer{}, errNotSIP
	}
	fields, err := lines.ReadMIMEHeader()
	a := sipAnswer{code: code, phrase: phrase, head: first + "\n" + sipHead(fields)}
	if q.anyHeaders {
		return a, nil
	}
	if errors.As(err, new(textproto.ProtocolError)) {
		err = errNotSIP
	}
	if err != nil {
		return sipAnswer{}, err
	}
	if !q.answeredBy(fields) {
		return sipAnswer{}, errOtherSIP
	}
	return a, nil
}

// answeredBy reports whether an answer with these headers belongs to q. It also accepts
// compact header names: section 7.3.3.
func (q sipOptions) answeredBy(fields textproto.MIMEHeader) bool {
	id := or(fields.Get("Call-ID"), fields.Get("i"))
	seq := strings.Fields(fields.Get("CSeq"))
	via := or(fields.Get("Via"), fields.Get("v"))
	return id == q.callID && len(seq) == 2 && seq[0] == "1" && seq[1] == "OPTIONS" && strings.Contains(via, q.branch)
}

func sipHead(fields textproto.MIMEHeader) string {
	var lines []string
	for name, values := range fields {
		for _, v := range values {
			lines = append(lines, name+": "+v)
		}
	}
	// Map iteration order is random.
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
