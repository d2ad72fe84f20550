package checker

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxRedirects is the limit of ldirectord (libwww-perl).
const maxRedirects = 7

// check sends the request. With follow_redirects, it also sends those to which the answers
// redirect, but only to this real server: any other host would be checked in its place, and
// would receive the headers of this check.
func (p *httpProbe) check(ctx context.Context, t *transcript) Result {
	until, at := time.Now().Add(p.spec.Timeout), p
	for range maxRedirects + 1 {
		r, next := at.exchange(ctx, until, t)
		if next == nil {
			return r
		}
		if !p.spec.setTarget(next) {
			if !r.OK {
				r.Reason += ", a redirect to another host: " + sample([]byte(next.VirtualHost))
			}
			return r
		}
		hop := *p
		hop.spec = next
		at = &hop
	}
	return bad("more than 7 redirects")
}

// redirect returns the Spec of the request to which an answer redirects, without its
// Target. It returns nil if there is none, or if the check does not follow redirects.
func (s *Spec) redirect(resp *http.Response) *Spec {
	location := resp.Header.Get("Location")
	if !s.Follow || location == "" || !slices.Contains([]int{301, 302, 303, 307, 308}, resp.StatusCode) {
		return nil
	}
	to, err := url.Parse(string(s.Type) + "://" + s.host() + s.Request)
	if err == nil {
		to, err = to.Parse(location)
	}
	if err != nil || to.Scheme != "http" && to.Scheme != "https" {
		return nil
	}
	next := *s
	next.Type, next.VirtualHost, next.Request = Type(to.Scheme), to.Host, to.RequestURI()
	if resp.StatusCode < http.StatusTemporaryRedirect && s.Method != http.MethodHead {
		next.Method = http.MethodGet
	}
	return &next
}

// setTarget sets the Target of a request to which a check with the Spec s is redirected. It
// returns false if the host is not this real server: neither the virtual host nor the
// address of the real server.
//
// The virtual host's name is not resolved. It would lead to the virtual service, that is, to
// any real server.
func (s *Spec) setTarget(next *Spec) bool {
	host, port := next.origin()
	own, ownPort := s.origin()
	number, _ := strconv.ParseUint(port, 10, 16)
	next.Target = netip.AddrPortFrom(s.Target.Addr(), uint16(number))
	if strings.EqualFold(host, own) {
		if port == ownPort {
			next.Target = s.Target
		}
		return true
	}
	addr, _ := netip.ParseAddr(host)
	return addr.Unmap() == s.Target.Addr().Unmap().WithZone("")
}

// origin returns the host and the port of the request's URL.
func (s *Spec) origin() (host, port string) {
	u := url.URL{Host: s.host()}
	return u.Hostname(), or(u.Port(), map[Type]string{HTTP: "80", HTTPS: "443"}[s.Type])
}
