package keepalived

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

var checkers = []string{"HTTP_GET", "SSL_GET", "SMTP_CHECK", "DNS_CHECK", "UDP_CHECK", "MISC_CHECK", "TCP_CHECK", "PING_CHECK"}

// probe is a check of one real server.
type probe struct {
	*notes
	settings
	n *node // the checker statement, or an empty one
}

// settings are the keys of [virtual.check].
type settings struct {
	typ                            string
	interval, timeout              time.Duration
	fall                           int64
	address                        string // "": that of the real server
	source                         string // "": the kernel chooses
	port                           uint16 // 0: the port of the real server
	request, receive, send, expect string
	status, host, digest           string
	record                         string
	command                        string // words joined by NUL
	client                         clientCertificate
}

// defaults apply without [virtual.check].
var defaults = settings{fall: 1, status: "200-299"}

func (p probe) equal(other probe) bool { return p.settings == other.settings }

// probes reads the checks of a real server. Without any, it always counts as up.
func (v *virtual) probes(r *real) (list []probe) {
	for _, n := range r.n.all(checkers...) {
		for _, p := range v.probe(r, n) {
			p.portless(r.port != 0 || v.to.members != nil) // the director checks the ports of a marked group
			p.bindTo(r)
			if p.typ != "on" && !slices.ContainsFunc(list, p.equal) {
				list = append(list, p)
			}
		}
	}
	if len(list) == 0 {
		v.note(r.n, "without a checker it always counts as up; write type = \"connect\" instead of \"on\" to check it")
		p := probe{settings: settings{typ: "on"}, n: new(node)}
		// These have no effect until the operator writes another type.
		if n := v.n.last("delay_loop"); n != nil {
			p.interval = v.wait(n, time.Minute)
		}
		if n := v.n.last("connect_timeout"); n != nil {
			p.timeout = v.wait(n, 5*time.Second)
		}
		list = append(list, p)
	}
	return list
}

// probe reads a checker. It returns several checks if the checker has several pages.
func (v *virtual) probe(r *real, n *node) []probe {
	p := probe{notes: &v.notes, settings: defaults, n: n}
	in := []*node{n, r.n, v.n}
	p.hideMisplaced()
	p.interval = v.wait(inner(in, "delay_loop"), time.Minute)
	p.timeout = v.wait(inner(in, "connect_timeout"), 5*time.Second)
	p.fall = p.failures(in)
	p.port = v.checkPort(r, n)
	p.connectIP(r, n.last("connect_ip"))
	p.dropRest(n, checkKept, checkWords)
	switch n.key() {
	case "HTTP_GET":
		return p.pages(in)
	case "SSL_GET":
		p.client = v.client
		return p.pages(in)
	case "SMTP_CHECK":
		p.smtp(r)
	case "DNS_CHECK":
		p.dns(v.protocol)
	case "UDP_CHECK":
		p.udp()
	case "MISC_CHECK":
		p.misc(r)
	case "TCP_CHECK":
		p.typ = "connect"
		if v.protocol == "udp" {
			v.noteDropped(n, "with a udp service type \"connect\" sends a ping and opens no TCP connection")
		}
	case "PING_CHECK":
		p.typ = "ping"
	}
	return []probe{p}
}

// checkersOf has the keywords that only some checkers know.
var checkersOf = []struct{ keywords, checkers string }{
	{"url nb_get_retry virtualhost", "HTTP_GET SSL_GET"},
	{"helo_name host", "SMTP_CHECK"},
	{"type name", "DNS_CHECK"},
	{"payload require_reply min_reply_length max_reply_length", "UDP_CHECK"},
	{"misc_path misc_timeout", "MISC_CHECK"},
	{"connect_ip connect_port connect_timeout", "HTTP_GET SSL_GET SMTP_CHECK DNS_CHECK UDP_CHECK TCP_CHECK PING_CHECK"},
}

// hideMisplaced hides the statements of the checker that belong to another kind of checker.
func (p *probe) hideMisplaced() {
	for _, of := range checkersOf {
		if strings.Contains(of.checkers, p.n.key()) {
			continue
		}
		for _, n := range p.n.all(strings.Fields(of.keywords)...) {
			p.note(n, "keepalived 2.2 ignores it in %s; so does the output", p.n.key())
			delete(p.n.place, n.key())
		}
	}
}

// failures returns the number of failed checks until a real server is down.
// keepalived repeats a failed check after delay_before_retry, ipvsd after the
// interval, so that fewer failures take the same time.
func (p *probe) failures(in []*node) int64 {
	retry, delay := int64(1), time.Second
	switch p.n.key() {
	case "MISC_CHECK":
		retry = 0
	case "DNS_CHECK":
		retry, delay = 3, p.interval
	case "HTTP_GET", "SSL_GET":
		delay = 3 * time.Second
	}
	if n := cmp.Or(p.n.last("retry", "nb_get_retry"), inner(in, "retry")); n != nil {
		retry = p.number(n, 0, retry, 0, 65534)
	}
	delay = p.timer(inner(in, "delay_before_retry"), delay)
	repeats := math.Ceil(float64(retry) * delay.Seconds() / p.interval.Seconds())
	return 1 + min(retry, max(int64(repeats), 1))
}

// inner returns the statement from the innermost block that has it. blocks
// starts with the innermost one.
func inner(blocks []*node, keys ...string) *node {
	for _, b := range blocks {
		if n := b.last(keys...); n != nil {
			return n
		}
	}
	return nil
}

// checkPort returns the port to check, or 0 for the real server's port.
func (v *virtual) checkPort(r *real, n *node) uint16 {
	port := cmp.Or(r.own, r.port) // keepalived checks the port in the file, even if clients reach another one
	if c := n.last("connect_port"); c != nil {
		port = uint16(v.number(c, 0, int64(port), 1, 65535))
	}
	if port == r.port {
		return 0
	}
	return port
}

// connectIP reads the address to check.
func (p *probe) connectIP(r *real, n *node) {
	if n == nil || n.arg(0) == r.n.arg(0) {
	} else if _, err := netip.ParseAddr(n.arg(0)); err != nil {
		p.noteDropped(n, "%q is not an address", n.arg(0))
	} else {
		p.address = n.arg(0)
	}
}

// bindTo reads the source address of the check.
func (p *probe) bindTo(r *real) {
	n := p.n.last("bindto")
	for _, h := range p.n.all("host") { // of SMTP_CHECK
		n = cmp.Or(h.last("bindto"), n)
	}
	if n == nil || p.typ == "on" {
		return
	}
	to, _ := netip.ParseAddr(cmp.Or(p.address, r.addr.String()))
	switch from, err := netip.ParseAddr(n.arg(0)); {
	case err == nil && from.IsUnspecified():
	case err != nil || !convert.HostAddress(from) || from.Zone() != "" || from.Is4() != to.Is4() || p.typ == "external":
		p.noteDropped(n, "%q can't be the source address of this check", n.arg(0))
	default:
		p.source = from.String()
	}
}

// portless replaces a check that needs a port by a ping if there is no port.
func (p *probe) portless(hasPort bool) {
	switch p.typ {
	case "ping":
		p.port = 0
	case "external", "on":
	default:
		if !hasPort && p.port == 0 {
			p.noteDropped(p.n, "neither the virtual service nor the real server has a port to connect to; "+
				"the imported check pings the real server instead")
			p.settings = settings{typ: "ping", address: p.address, interval: p.interval, timeout: p.timeout, fall: p.fall, status: defaults.status}
		}
	}
}

// check writes [virtual.check] and returns what it has. If all real servers have the
// same checks, these are all of them. Otherwise it is the first check of most real
// servers, because a real server can't replace several by its own. Only that of a real
// server can have an address.
func (v *virtual) check(reals []*real) []probe {
	reals = slices.DeleteFunc(slices.Clone(reals), func(r *real) bool { return r.bad != "" })
	if len(reals) == 0 {
		return nil
	}
	best, most, count := reals[0], 0, make(map[settings]int)
	for _, r := range reals {
		first := r.probes[0].settings
		first.address = ""
		if first.typ != "on" { // any check is preferred to none
			count[first]++
		}
		if count[first] > most {
			best, most = r, count[first]
		}
	}
	shared := slices.Clone(best.probes)
	unbound := func(r *real) bool { return slices.ContainsFunc(r.probes, func(p probe) bool { return p.source == "" }) }
	differs := func(r *real) bool { return !slices.EqualFunc(r.probes, shared, probe.equal) }
	for i := range shared {
		shared[i].address = ""
	}
	if slices.ContainsFunc(reals, differs) {
		if shared = shared[:1]; slices.ContainsFunc(reals, unbound) { // a real server can't remove the key
			shared[0].source = ""
		}
	}
	for _, p := range shared {
		table := v.t.Table
		if len(shared) > 1 {
			table = v.t.Array
		}
		t := table("check")
		t.Set("type", p.typ)
		t.Comment(p.n.comments()...)
		for _, k := range p.keys(defaults, best.port) {
			set(t, inner([]*node{p.n, best.n, v.n}, origin[k.Key]...), k.Key, k.Value)
		}
		if k := t.Get("verify"); k != nil {
			k.Note("keepalived accepts any certificate; true verifies it")
		}
		t.Comment(p.n.allComments()...)
	}
	return shared
}

// origin has the statements whose comments move to a key.
var origin = map[string][]string{
	"interval": {"delay_loop"},
	"timeout":  {"connect_timeout", "misc_timeout"},
	"fall":     {"retry", "nb_get_retry"},
	"port":     {"connect_port"},
	"source":   {"bindto"},
}

// keys returns the keys that turn another check into this one. port is that of the
// real server.
func (p probe) keys(other settings, port uint16) (list emit.Inline) {
	add := func(key string, mine, others any, needed bool) {
		if needed && mine != others {
			list = append(list, emit.Pair{Key: key, Value: mine})
		}
	}
	uses := checker.Spec{Type: checker.Type(p.typ)}.Uses
	add("type", p.typ, other.typ, true)
	add("interval", p.interval, other.interval, p.interval > 0)
	add("timeout", p.timeout, other.timeout, p.timeout > 0)
	add("fall", p.fall, other.fall, p.typ != "on")
	add("address", p.address, other.address, p.address != "")
	add("source", p.source, other.source, p.source != "")
	add("port", cmp.Or(p.port, port), cmp.Or(other.port, port), max(p.port, port) > 0 && uses("port"))
	for _, k := range []struct{ key, mine, others string }{
		{"request", p.request, other.request},
		{"receive", p.receive, other.receive},
		{"send", p.send, other.send},
		{"expect", p.expect, other.expect},
		{"digest", p.digest, other.digest},
		{"status", p.status, other.status},
		{"virtualhost", p.host, other.host},
		{"record", p.record, other.record},
		{"client_cert", p.client.cert, other.client.cert},
		{"client_key", p.client.key, other.client.key},
	} {
		add(k.key, k.mine, k.others, uses(k.key))
	}
	add("verify", p.typ != "https", other.typ != "https", uses("verify"))
	if p.command != other.command && p.command != "" {
		list = append(list, emit.Pair{Key: "command", Value: strings.Split(p.command, "\x00")})
	}
	return list
}
