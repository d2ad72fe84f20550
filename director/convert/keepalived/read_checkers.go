package keepalived

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

// pages reads HTTP_GET and SSL_GET. It returns a check for each URL.
func (p probe) pages(in []*node) (list []probe) {
	p.typ = "http"
	if p.n.key() == "SSL_GET" {
		p.typ = "https"
	}
	for _, u := range p.n.all("url") {
		path := u.last("path")
		if path == nil {
			p.noteDropped(u, "it has no path, so keepalived ignores it; so does the output")
			continue
		}
		p.dropRest(u, urlKept, urlWords)
		p.request = p.requestPath(path)
		p.host = p.virtualhost(inner(append([]*node{u}, in...), "virtualhost"))
		p.status = p.statusCodes(u.last("status_code"))
		p.receive, p.digest = "", p.md5(u.last("digest"))
		if n := u.last("regex"); n != nil && u.last("regex_no_match") == nil {
			p.receive = p.pattern(n, u.last("regex_options"))
		}
		list = append(list, p)
	}
	if len(list) == 0 {
		p.noteDropped(p.n, "no url has a path, so this check never fails")
	}
	return list
}

// md5 reads the digest of a page. n may be nil.
func (ns *notes) md5(n *node) string {
	if sum, err := hex.DecodeString(n.arg(0)); n != nil && (err != nil || len(sum) != 16) {
		ns.noteDropped(n, "%q is not 32 hexadecimal digits, so keepalived ignores it; so does the output", n.arg(0))
		return ""
	}
	return strings.ToLower(n.arg(0))
}

// requestPath reads the path of a request. keepalived sends it unchanged.
func (ns *notes) requestPath(n *node) string {
	s := strings.ReplaceAll(n.arg(0), " ", "%20")
	if rest, ok := strings.CutPrefix(s, "http"); ok && strings.Contains(rest, "://") {
		_, rest, _ = strings.Cut(s, "://")
		_, s, _ = strings.Cut(rest, "/")
		ns.noteDropped(n, "this must be a path, not a whole URL; the output has /%s", s)
	}
	if !strings.HasPrefix(s, "/") {
		s = "/" + s
	}
	return s
}

// virtualhost reads the host name of the request.
func (ns *notes) virtualhost(n *node) string {
	if n == nil {
		return ""
	}
	if strings.Trim(n.arg(0), alphanumeric+"-._:[]") != "" {
		ns.noteDropped(n, "%q can't be the name of a host", n.arg(0))
		return ""
	}
	return n.arg(0)
}

const alphanumeric = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

var codeRange = convert.Pattern(`^([1-5]\d\d)(?:-([1-5]\d\d))?$`)

// statusCodes reads status codes and ranges of them.
func (ns *notes) statusCodes(n *node) string {
	if n == nil {
		return defaults.status
	}
	var codes []string
	for _, w := range n.words[1:] {
		if m := codeRange().FindStringSubmatch(w); m != nil && (m[2] == "" || m[1] <= m[2]) {
			codes = append(codes, w)
		} else {
			ns.noteDropped(n, "%q is neither a status code nor a range of them", w)
		}
	}
	return cmp.Or(strings.Join(codes, ","), defaults.status)
}

// patternFlags maps the options of PCRE2 to the flags of RE2, if RE2 has them.
var patternFlags = map[string]string{"caseless": "i", "dotall": "s", "multiline": "m", "ungreedy": "U"}

// pattern reads a regular expression. keepalived uses PCRE2, which has more
// features than RE2; what both support means the same.
func (ns *notes) pattern(n, options *node) string {
	words := escaped(n.text)
	if len(words) < 2 || words[1] == "" {
		return ""
	}
	s, flags := words[1], ""
	if len(words) > 2 {
		ns.noteDropped(n, "more than one word; a pattern with spaces needs quotes")
	}
	if options != nil {
		for _, o := range options.words[1:] {
			switch f := patternFlags[o]; {
			case f != "" && !strings.Contains(flags, f):
				flags += f
			case f == "" && !slices.Contains([]string{"utf", "ucp", "no_auto_possess", "no_start_optimize", "no_dotstar_anchor", "auto_callout"}, o):
				ns.noteDropped(options, "ipvsd's regular expressions (RE2) don't support %s", o)
			}
		}
	}
	if flags != "" {
		s = "(?" + flags + ")" + s
	}
	if problem := convert.PatternProblem(s); problem != "" {
		ns.noteDropped(n, "%s; the imported check accepts any answer", problem)
		return ""
	}
	return s
}

// smtp reads SMTP_CHECK. Older versions of keepalived had the connection
// settings in a block of their own.
func (p *probe) smtp(r *real) {
	p.typ = "smtp"
	if n := p.n.last("helo_name"); n != nil {
		p.note(n, "ipvsd sends its own address in the greeting; a server that refuses this counts as down")
	}
	for _, h := range p.n.all("host") {
		p.dropRest(h, "connect_ip connect_port bindto", checkWords)
		if c := h.last("connect_port"); c != nil && p.port == 0 {
			p.port = uint16(p.number(c, 0, 25, 1, 65535))
		}
		p.connectIP(r, h.last("connect_ip"))
	}
}

var (
	records  = []string{"A", "NS", "CNAME", "SOA", "MX", "TXT", "AAAA"}
	nameLike = convert.Pattern(`^([A-Za-z0-9_-]{1,63}\.){0,8}[A-Za-z0-9_-]{1,63}\.?$`)
)

func (p *probe) dns(protocol string) {
	p.typ, p.record, p.request = "dns", "SOA", "."
	if n := p.n.last("type"); n != nil {
		if t := strings.ToUpper(n.arg(0)); slices.Contains(records, t) {
			p.record = t
		} else {
			p.noteDropped(n, "%q is not a DNS record type; the output has SOA", n.arg(0))
		}
	}
	if n := p.n.last("name"); n != nil && n.arg(0) != "." {
		if nameLike().MatchString(n.arg(0)) && len(n.arg(0)) <= 253 {
			p.request = n.arg(0)
		} else {
			p.noteDropped(n, "%q is not a DNS name; the output has \".\"", n.arg(0))
		}
	}
	p.note(p.n, "ipvsd needs a record of this type in the answer; keepalived accepts NOERROR without one, too")
	if protocol == "tcp" {
		p.note(p.n, "with a tcp service type \"dns\" sends its query over TCP")
	}
}

// udp reads UDP_CHECK. If no answer is required, only an ICMP error shows that
// a server is down.
func (p *probe) udp() {
	for _, n := range p.n.all("min_reply_length", "max_reply_length") {
		p.noteDropped(n, "ipvsd doesn't check the length of an answer")
	}
	p.typ, p.send = "udp", "hex:00"
	if n := p.n.last("payload"); n != nil {
		if h, ok := hexWords(n.words[1:]); ok && h != "" {
			p.send = "hex:" + h
		} else {
			p.noteDropped(n, "not valid as hexadecimal bytes; the imported check sends one zero byte")
		}
	} else {
		p.noteDropped(p.n, "keepalived sends random bytes; the imported check sends one zero byte")
	}
	reply := p.n.last("require_reply")
	if reply == nil {
		return
	}
	p.expect = "."
	if h, ok := hexWords(reply.words[1:]); !ok {
		p.noteDropped(reply, "ipvsd can't ignore parts of an answer's bytes; the imported check accepts any answer")
	} else if h != "" {
		p.expect = "hex:" + h
		p.note(reply, "ipvsd looks for these bytes anywhere in the answer; keepalived compares only the beginning, "+
			"and accepts a shorter answer if it matches so far")
	}
}

// hexWords decodes "Ab12f 3 456" into the bytes AB 12 0F 03 45 06.
func hexWords(words []string) (string, bool) {
	var b strings.Builder
	for _, w := range words {
		for ; w != ""; w = w[min(2, len(w)):] {
			v, err := strconv.ParseUint(w[:min(2, len(w))], 16, 8)
			if err != nil {
				return "", false
			}
			fmt.Fprintf(&b, "%02x", v)
		}
	}
	return b.String(), b.Len() <= 2400
}

// misc reads MISC_CHECK. ipvsd passes the addresses of the virtual service and
// the real server to a command, so that all real servers can share one command.
// If the original arguments contain the real server's address, a shell inserts
// the one that ipvsd passes. The shell also prevents that a command gets
// additional arguments that it does not expect.
func (p *probe) misc(r *real) {
	p.typ, p.port = "on", 0
	p.timeout = p.interval
	if n := p.n.last("misc_timeout"); n != nil {
		p.timeout = p.wait(n, 5*time.Second)
	}
	n := p.n.last("misc_path")
	if n == nil {
		p.noteDropped(p.n, "there is no misc_path, so this check never fails")
		return
	}
	argv := p.commandLine(n)
	if len(argv) == 0 {
		return
	}
	p.Dropped(n.Position, convert.NeedsRoot)
	const name = "check" // $0 of the shell; ipvsd appends $1 and the following
	p.typ, p.command = "external", strings.Join([]string{"/bin/sh", "-c", script(argv, r), name}, "\x00")
}

// script writes a shell command that uses $IPVSD_REAL for the real server's address
// and $4 for its port. $3 would have brackets around an IPv6 address.
func script(argv []string, r *real) string {
	words := []string{"exec"}
	for i, w := range argv {
		switch {
		case i == 0 || r.bad != "":
			words = append(words, escape.ShellWord(w))
		case r.port != 0 && w == strconv.Itoa(int(r.port)):
			words = append(words, `"$4"`)
		default:
			parts := cutAt(w, r.addr.String())
			for i, p := range parts {
				if parts[i] = escape.ShellWord(p); p == "" && len(parts) > 1 {
					parts[i] = ""
				}
			}
			words = append(words, strings.Join(parts, `"$IPVSD_REAL"`))
		}
	}
	return strings.Join(words, " ")
}

// cutAt splits a text at each occurrence of an address that is not part of a
// longer one.
func cutAt(text, addr string) []string {
	const inside = "0123456789."
	var parts []string
	begin := 0
	for i := 0; i+len(addr) <= len(text); i++ {
		end := i + len(addr)
		switch {
		case text[i:end] != addr:
		case i > 0 && strings.IndexByte(inside, text[i-1]) >= 0:
		case end < len(text) && strings.IndexByte(inside, text[end]) >= 0:
		default:
			parts = append(parts, text[begin:i])
			begin, i = end, end-1
		}
	}
	return append(parts, text[begin:])
}
