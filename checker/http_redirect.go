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
// would receive the headers of this check. The checks of an ldirectord.cf are the exception.
func (p *httpProbe) check(ctx context.Context, t *transcript) Result {
	until := time.Now().Add(p.spec.Timeout)
	r, next := p.exchange(ctx, until, t)
	for hops := 0; next != nil; hops++ {
		if hops == maxRedirects {
			return bad("more than 7 redirects")
		}
		if p.spec.Quirks.LWP {
			r, next = p.followAnywhere(ctx, next, until, t)
			continue
		}
		if !p.spec.setTarget(next) {
			if !r.OK {
				r.Reason += ", a redirect to another host: " + sample([]byte(next.VirtualHost))
			}
			return r
		}
		hop := *p
		hop.spec = next
		r, next = hop.exchange(ctx, until, t)
	}
	return r
}

// redirect returns the Spec of the request to which an answer redirects, without its
// Target. It returns nil if there is none, or if the check does not follow redirects.
func (s *Spec) redirect(resp response) *Spec {
	location := resp.location.first()
	follows := s.Follow || s.Quirks.LWP
	if !follows || location == "" || !slices.Contains([]int{301, 302, 303, 307, 308}, resp.code) {
		return nil
	}
	to, err := url.Parse(s.url())
	if err == nil {
		to, err = to.Parse(location)
	}
	if err != nil || to.Scheme != "http" && to.Scheme != "https" {
		return nil
	}
	next := *s
	next.Type, next.VirtualHost, next.Request = Type(to.Scheme), to.Host, to.RequestURI()
	if s.Quirks.LWP {
		next.ServerName = to.Hostname()
		next.VirtualHost = strings.TrimSuffix(to.Host, ":"+schemePorts[next.Type])
	}
	if resp.code < http.StatusTemporaryRedirect && s.Method != http.MethodHead {
		next.Method = http.MethodGet
	}
	return &next
}

// url returns the URL of the request. ldirectord has the virtual host only in the header of its first request.
func (s *Spec) url() string {
	switch {
	case s.Type == HTTPProxy:
		return s.Request
	case s.Quirks.LWP && s.ServerName == "":
		return string(s.Type) + "://" + s.Target.String() + s.Request
	}
	return string(s.Type) + "://" + s.host() + s.Request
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
	return u.Hostname(), or(u.Port(), schemePorts[s.Type])
}

var schemePorts = map[Type]string{HTTP: "80", HTTPS: "443"}
