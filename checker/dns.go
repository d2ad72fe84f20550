package checker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"time"

	"github.com/miekg/dns"
)

var dnsKind = kind{
	typ:    DNS,
	keys:   keysOf("request", "receive", "record", "protocol", "tls"),
	port:   53,
	secure: 853,
	fill:   fillDNS,
	valid:  (*problems).dns,
	build:  newSearchProbe,
}

func fillDNS(s *Spec) {
	if s.Protocol != "tcp" { // a virtual service with a firewall mark can be UDP and TCP
		s.Protocol = "udp"
	}
	if s.TLS {
		s.Protocol = "tcp" // RFC 7858
	}
	if _, err := netip.ParseAddr(s.Request); s.Record == "" && err == nil {
		s.Record = "PTR"
	}
	s.Record = strings.ToUpper(or(s.Record, "A"))
}

func (v *problems) dns(s Spec) {
	if s.Request == "" {
		v.add("request", `check type "dns" needs a name to ask for, such as request = "www.example.org"`)
		return
	}
	fillDNS(&s)
	if _, err := dnsQuestion(&s); err != nil {
		v.add("request", "%v", err)
	}
	if t, ok := dns.StringToType[s.Record]; !ok || t == dns.TypeNone || t == dns.TypeOPT || t >= 128 && t < 256 {
		v.add("record", `%q is not a DNS record type; write "A", "AAAA", "MX", "NS", "SOA", "TXT", …`, s.Record)
	}
}

// dnsQuestion returns the query for a Spec. The caller sets the message ID.
func dnsQuestion(s *Spec) (*dns.Msg, error) {
	name := s.Request
	if addr, err := netip.ParseAddr(name); err == nil && s.Record == "PTR" {
		if name, err = dns.ReverseAddr(addr.Unmap().WithZone("").String()); err != nil {
			return nil, err
		}
	}
	if _, ok := dns.IsDomainName(name); !ok || strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r >= 0x7f }) {
		return nil, fmt.Errorf("%q is not a valid DNS name", name)
	}
	return new(dns.Msg).SetQuestion(dns.Fqdn(name), dns.StringToType[s.Record]), nil
}

// dnsProbe sends one query, with recursion desired, and expects a matching record of the
// requested type.
type dnsProbe struct {
	spec     *Spec
	question *dns.Msg
	receive  *regexp.Regexp // nil: any record of that type
	stream   probe          // the same check over TCP
}

// newSearchProbe returns the probe of a Spec. Like ldirectord, it can complete a short name with each search domain of this
// machine, until one passes.
func newSearchProbe(spec *Spec, with buildContext) (probe, error) {
	if !spec.Quirks.SearchDomains || spec.Record != "A" {
		return newDNSProbe(spec, with)
	}
	resolver, err := dns.ClientConfigFromFile("/etc/resolv.conf")
	if err != nil || strings.Count(spec.Request, ".") >= resolver.Ndots {
		return newDNSProbe(spec, with)
	}
	search := searchProbe{timeout: spec.Timeout}
	for _, name := range resolver.NameList(spec.Request) {
		one := *spec
		one.Request = name
		if p, err := newDNSProbe(&one, with); err == nil { // the name as written is valid
			search.names = append(search.names, p)
		}
	}
	return search, nil
}

type searchProbe struct {
	names   []probe
	timeout time.Duration
}

func (p searchProbe) check(ctx context.Context, t *transcript) (r Result) {
	until := time.Now().Add(p.timeout)
	ctx, stop := withTimeLimit(ctx, until)
	defer stop()
	for _, name := range p.names {
		if r = name.check(ctx, t); r.OK || !time.Now().Before(until) {
			break
		}
	}
	return r
}

func newDNSProbe(spec *Spec, with buildContext) (probe, error) {
	p := &dnsProbe{spec: spec}
	var err error
	if p.question, err = dnsQuestion(spec); err != nil {
		return nil, err
	}
	if p.receive, err = with.pattern(spec.Receive); err != nil {
		return nil, err
	}
	if p.stream, err = dialogue(p.talk)(spec, with); err != nil {
		return nil, err
	}
	if spec.Protocol == "tcp" {
		return p.stream, nil
	}
	return datagramProbe{spec, with.env, p.ask}, nil
}

// ask sends the query over UDP. If the answer is truncated, it repeats the query over TCP.
func (p *dnsProbe) ask(ctx context.Context, d *datagrams) Result {
	id, question, err := p.packet()
	if err != nil {
		return void(err.Error())
	}
	cut := false
	r := d.ask(question, func(b []byte) (Result, error) {
		r, err := p.judge(id, b, d.t)
		if errors.Is(err, errTruncated) {
			cut, err = true, nil
		}
		return r, err
	})
	if !cut {
		return r
	}
	d.t.note("the answer is too long for UDP, trying TCP")
	ctx, cancel := context.WithDeadline(ctx, d.until)
	defer cancel()
	if r = p.stream.check(ctx, d.t); !r.OK {
		r.Reason, r.Refused = "over TCP, after a truncated answer: "+r.Reason, false
	}
	return r
}

// talk sends the query over TCP: RFC 1035 section 4.2.2.
func (p *dnsProbe) talk(_ context.Context, s *session) Result {
	id, question, err := p.packet()
	if err != nil {
		return void(err.Error())
	}
	s.write(append(binary.BigEndian.AppendUint16(nil, uint16(len(question))), question...), "the answer")
	answer := s.read(int(binary.BigEndian.Uint16(s.read(2))))
	if s.err != nil {
		return Result{}
	}
	r, err := p.judge(id, answer, s.t)
	s.fail(err)
	return r
}

// packet returns the encoded query with a new message ID.
func (p *dnsProbe) packet() (uint16, []byte, error) {
	q := *p.question
	q.Id = dns.Id()
	b, err := q.Pack()
	return q.Id, b, err
}

const (
	errNotDNS    = unexpectedReply("not a DNS answer")
	errOtherDNS  = unexpectedReply("an answer to a different query")
	errTruncated = unexpectedReply("a truncated answer")
)

// judge parses an answer and returns the verdict. It returns an error if b is not a
// usable answer to the query.
func (p *dnsProbe) judge(id uint16, b []byte, t *transcript) (Result, error) {
	m := new(dns.Msg)
	if err := m.Unpack(b); err != nil || !m.Response {
		return Result{}, errNotDNS
	}
	// With an error code, a server may leave out the question section.
	if m.Id != id || m.Rcode == dns.RcodeSuccess && !p.asked(m) {
		return Result{}, errOtherDNS
	}
	if t != nil {
		t.received(m.String())
	}
	if m.Rcode != dns.RcodeSuccess {
		return bad(p.refusal(m.Rcode)), nil
	}
	r, some := p.records(m)
	if !r.OK && m.Truncated {
		return Result{}, errTruncated
	}
	r.Sample = sample([]byte(strings.Join(some, ", ")))
	return r, nil
}

// asked reports whether m repeats the question of the query. Servers may change the case
// of the name.
func (p *dnsProbe) asked(m *dns.Msg) bool {
	q := p.question.Question[0]
	return len(m.Question) == 1 && m.Question[0].Qtype == q.Qtype && strings.EqualFold(m.Question[0].Name, q.Name)
}

func (p *dnsProbe) refusal(code int) string {
	name := p.question.Question[0].Name
	switch code {
	case dns.RcodeNameError:
		return "NXDOMAIN: the server does not have " + name
	case dns.RcodeServerFailure:
		return "SERVFAIL: the server could not resolve " + name
	case dns.RcodeRefused:
		return "REFUSED: the server does not answer queries for " + name
	}
	if word, ok := dns.RcodeToString[code]; ok {
		return word + " for " + name
	}
	return fmt.Sprintf("DNS error %d for %s", code, name)
}

// records returns the verdict for the records of the requested type, and their texts. It
// skips other records, such as CNAME and DNAME.
func (p *dnsProbe) records(m *dns.Msg) (Result, []string) {
	q := p.question.Question[0]
	var all []string
	for _, rr := range m.Answer {
		if rr.Header().Rrtype != q.Qtype {
			continue
		}
		text := strings.TrimPrefix(rr.String(), rr.Header().String())
		all = append(all, text)
		if p.receive == nil || p.receive.MatchString(text) || p.receive.MatchString(strings.TrimSuffix(text, ".")) {
			return good(fmt.Sprintf("%s %s is %s", p.spec.Record, q.Name, shortened(text))), all
		}
	}
	switch {
	case len(all) == 0:
		return bad(fmt.Sprintf("the server has no %s record of %s", p.spec.Record, q.Name)), nil
	case len(all) == 1:
		return bad(fmt.Sprintf("%s %s is %s, which lacks %s", p.spec.Record, q.Name, shortened(all[0]), quote(p.spec.Receive))), all
	}
	return bad(fmt.Sprintf("none of the %d %s records of %s has %s", len(all), p.spec.Record, q.Name, quote(p.spec.Receive))), all
}
