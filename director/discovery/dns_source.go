package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/ipvsd/ipvsd/director/table"
)

// Limits of the time between two queries. In between, the records' TTL counts.
const (
	minTTL   = time.Second // Consul's records have a TTL of 0
	maxTTL   = time.Minute
	dnsRetry = 5 * time.Second // after an error or an empty answer
)

// dnsSource asks for SRV records, or for the addresses of a host name.
//
// It uses TCP only. Some servers, such as Consul, leave records out of answers
// over UDP without saying so.
type dnsSource struct {
	name     string
	resolver netip.AddrPort
	family   table.Family
	most     int // real servers
}

func (s *dnsSource) Find(ctx context.Context) ([]Server, time.Duration, error) {
	resolvers := []string{s.resolver.String()}
	if !s.resolver.IsValid() {
		c, err := dns.ClientConfigFromFile("/etc/resolv.conf")
		if err != nil {
			return nil, dnsRetry, err
		}
		resolvers = nil
		for _, host := range c.Servers {
			resolvers = append(resolvers, net.JoinHostPort(host, c.Port))
		}
	}
	if len(resolvers) == 0 {
		return nil, dnsRetry, errors.New("/etc/resolv.conf names no DNS server")
	}
	var errs []error
	for _, resolver := range resolvers {
		servers, ttl, err := s.ask(ctx, resolver)
		switch {
		case err != nil:
			errs = append(errs, fmt.Errorf("%s: %w", resolver, err))
		case len(servers) == 0:
			return nil, dnsRetry, nil
		default:
			return servers, min(max(ttl, minTTL), maxTTL), nil
		}
	}
	return nil, dnsRetry, errors.Join(errs...)
}

// query is a series of questions to one DNS server.
type query struct {
	ctx    context.Context
	client *dns.Client
	conn   *dns.Conn
	ttl    time.Duration // the shortest of all answers
}

// ask returns the real servers that one DNS server knows.
func (s *dnsSource) ask(ctx context.Context, resolver string) ([]Server, time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	q := &query{ctx: ctx, client: &dns.Client{Net: "tcp", Timeout: findTimeout}, ttl: maxTTL}
	var err error
	if q.conn, err = q.client.DialContext(ctx, resolver); err != nil {
		return nil, 0, plain(err)
	}
	defer q.conn.Close()
	var servers []Server
	if strings.HasPrefix(s.name, "_") {
		servers, err = q.services(s.name, s.family, s.most)
	} else {
		var addrs []netip.Addr
		addrs, err = q.addresses(s.name, s.family)
		for _, a := range addrs {
			servers = append(servers, Server{Addr: netip.AddrPortFrom(a, 0), Weight: 1, Tier: 1})
		}
	}
	return servers, q.ttl, plain(err)
}

// services returns the servers of SRV records. The lowest priority becomes tier
// 1, the next one tier 2, and so on.
func (q *query) services(name string, family table.Family, most int) ([]Server, error) {
	m, err := q.exchange(name, dns.TypeSRV)
	if err != nil {
		return nil, err
	}
	known := map[string][]netip.Addr{} // addresses that came with the answer
	for _, rr := range m.Extra {
		if a, ok := address(rr, family); ok {
			host := strings.ToLower(rr.Header().Name)
			known[host] = append(known[host], a)
		}
	}
	var records []*dns.SRV
	var priorities []uint16
	for _, rr := range m.Answer {
		if srv, ok := rr.(*dns.SRV); ok && srv.Target != "." { // "." means that there is no such service
			records = append(records, srv)
			priorities = append(priorities, srv.Priority)
		}
	}
	slices.Sort(priorities)
	priorities = slices.Compact(priorities)
	var out []Server
	for _, srv := range records {
		host := strings.ToLower(srv.Target)
		if _, ok := known[host]; !ok {
			if known[host], err = q.addresses(host, family); err != nil {
				return nil, err
			}
		}
		if n := len(out) + len(known[host]); n > most+maxSurplus {
			return nil, fmt.Errorf("the list has at least %d real servers; if that is right, raise max", n)
		}
		for _, a := range known[host] {
			out = append(out, Server{
				Addr:   netip.AddrPortFrom(a, srv.Port),
				Weight: max(uint32(srv.Weight), 1), // 0 means a small share, and 0 in IPVS none
				Tier:   min(slices.Index(priorities, srv.Priority)+1, maxTier),
			})
		}
	}
	return out, nil
}

func (q *query) addresses(name string, family table.Family) ([]netip.Addr, error) {
	var out []netip.Addr
	for _, t := range []struct {
		record uint16
		family table.Family
	}{{dns.TypeA, table.IPv4}, {dns.TypeAAAA, table.IPv6}} {
		if family != 0 && family != t.family {
			continue
		}
		m, err := q.exchange(name, t.record)
		if err != nil {
			return nil, err
		}
		for _, rr := range m.Answer {
			if a, ok := address(rr, family); ok {
				out = append(out, a)
			}
		}
	}
	return out, nil
}

// address returns the address in an A or AAAA record.
func address(rr dns.RR, family table.Family) (netip.Addr, bool) {
	var ip net.IP
	switch rr := rr.(type) {
	case *dns.A:
		ip = rr.A
	case *dns.AAAA:
		ip = rr.AAAA
	}
	a, ok := netip.AddrFromSlice(ip)
	a = a.Unmap()
	return a, ok && (family == 0 || table.FamilyOf(a) == family)
}

// exchange asks one question. A name that does not exist has no records.
func (q *query) exchange(name string, record uint16) (*dns.Msg, error) {
	m, _, err := q.client.ExchangeWithConnContext(q.ctx, new(dns.Msg).SetQuestion(dns.Fqdn(name), record), q.conn)
	switch {
	case err != nil:
		return nil, err
	case m.Rcode != dns.RcodeSuccess && m.Rcode != dns.RcodeNameError:
		return nil, fmt.Errorf("%s for %s", cmp.Or(dns.RcodeToString[m.Rcode], "an unknown error"), name)
	case m.Truncated:
		return nil, fmt.Errorf("%s has more records than fit into an answer", name)
	}
	for _, rr := range m.Answer {
		q.ttl = min(q.ttl, time.Duration(rr.Header().Ttl)*time.Second)
	}
	return m, nil
}
