package checker

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

// This file has what libwww-perl, the HTTP client of ldirectord, does in another way. See Quirks.LWP.

const (
	lwpUserAgent = "libwww-perl/6.68" // some servers admit the director by it
	maxLWPBody   = 16 << 20           // libwww-perl has no limit
)

var httpStatusLine = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^HTTP/\S*\s+[1-5]\d\d(\s|$)`) })

// sloppyHead is like head. The end of the connection also ends the head, and an answer without a status line is a body
// with the status 200.
func (a *answer) sloppyHead(method string, whole *http.Response) (response, error) {
	first, err := a.buf.ReadString('\n')
	if first == "" || err != nil && !isClosed(err) {
		return response{}, err
	}
	all := io.MultiReader(strings.NewReader(first), untilClosed{a.buf})
	if httpStatusLine().MatchString(first) {
		return a.headFrom(bufio.NewReader(all), method, true, whole)
	}
	a.left = 2 * a.limit
	if whole != nil {
		*whole = http.Response{Proto: "HTTP/0.9", Status: "200"}
	}
	return response{code: http.StatusOK, body: all}, nil
}

// sloppyChunks reads a chunked body whose lines may end without CR.
type sloppyChunks struct {
	r    *bufio.Reader
	left uint64 // of the present chunk
}

func (c *sloppyChunks) Read(p []byte) (n int, err error) {
	for c.left == 0 {
		line, err := c.r.ReadString('\n')
		if err != nil {
			return 0, err
		}
		size, _, _ := strings.Cut(line, ";")
		if size = strings.TrimSpace(size); size == "" { // the end of the previous chunk
			continue
		}
		if c.left, err = strconv.ParseUint(size, 16, 64); err != nil || c.left == 0 {
			return 0, io.EOF
		}
	}
	n, err = c.r.Read(p[:min(uint64(len(p)), c.left)])
	c.left -= uint64(n)
	return n, err
}

// followAnywhere sends the request to which an answer redirects, to whichever host it names.
func (p *httpProbe) followAnywhere(ctx context.Context, to *Spec, until time.Time, t *transcript) (r Result, next *Spec) {
	send := func(target netip.AddrPort) (done bool) {
		hop := *p
		hop.spec = new(to.at(target))
		hop.spec.AnyName = true // also after a proxy
		hop.tls = newTLSClient(hop.spec, p.env)
		r, next = hop.exchange(ctx, until, t)
		r.Refused, r.NoAnswer = false, false // the real server has answered
		if !r.OK && next == nil {
			r.Reason = "after a redirect to " + sample([]byte(to.VirtualHost)) + ": " + r.Reason
		}
		return r.OK || next != nil && next.url() != to.url()
	}
	if p.spec.Type == HTTPProxy && to.Type == HTTP {
		to.Type, to.Request = HTTPProxy, "http://"+to.VirtualHost+to.Request
		send(p.spec.Target)
		return r, next
	}
	host, port := to.origin()
	number, _ := strconv.ParseUint(port, 10, 16)
	// This real server comes first: the name of the virtual host often leads to the VIP, which a director can't reach.
	var tried netip.AddrPort
	if p.spec.Type != HTTPProxy && p.spec.setTarget(to) {
		if tried = to.Target; send(tried) {
			return r, next
		}
	}
	lookup, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	addrs, err := net.DefaultResolver.LookupNetIP(lookup, "ip", host)
	if err != nil && !tried.IsValid() {
		return bad("a redirect to " + sample([]byte(host)) + ", which can't be resolved"), nil
	}
	for _, addr := range addrs {
		target := netip.AddrPortFrom(addr.Unmap(), uint16(number))
		if target != tried && send(target) {
			break
		}
	}
	return r, next
}
