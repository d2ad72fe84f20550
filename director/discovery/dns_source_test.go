package discovery

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/ipvsd/ipvsd/director/table"
)

func header(q *dns.Msg) dns.RR_Header {
	return dns.RR_Header{Name: q.Question[0].Name, Rrtype: q.Question[0].Qtype, Class: dns.ClassINET, Ttl: 10}
}

// follower applies the answers of a DNS server to a list, without waiting in between.
type follower struct {
	*dnsSource
	list List
	now  time.Time
}

func follow(name string, resolver netip.AddrPort, list List) *follower {
	noSystem := func(context.Context, string, string) ([]netip.Addr, error) { return nil, errors.New("no such host") }
	s := &dnsSource{name: name, resolver: resolver, family: table.IPv4, union: newUnion(5000, list.Servers), system: noSystem}
	return &follower{s, list, time.Now()}
}

func (f *follower) ask(t *testing.T) int {
	servers, next, err := f.Find(t.Context())
	f.list = f.list.update(servers, f.lastDetails(), err, f.now)
	f.now = f.now.Add(next)
	return len(f.list.Servers)
}

// TestPartialAnswers: answers with a random part of the records remove nobody, also after a restart.
// A server that is gone leaves in the end.
func TestPartialAnswers(t *testing.T) {
	for _, tt := range []struct{ part, all, cached int }{{8, 9, 1}, {8, 12, 2}, {8, 30, 1}, {3, 5, 1}, {2, 7, 1}} {
		t.Run(fmt.Sprintf("%d of %d", tt.part, tt.all), func(t *testing.T) {
			var all atomic.Int64
			all.Store(int64(tt.all))
			random, part, questions := rand.New(rand.NewPCG(1, 2)), []int{}, 0
			resolver := nameServer(t, func(q, m *dns.Msg) {
				if questions++; (questions-1)%tt.cached == 0 {
					part = random.Perm(int(all.Load()))[:tt.part]
				}
				for _, i := range part {
					m.Answer = append(m.Answer, &dns.A{Hdr: header(q), A: net.IPv4(10, 0, 0, byte(1+i))})
				}
			})
			f, n := follow("web.test", resolver, List{}), 0
			for i := range 60 {
				if i == 40 {
					f = follow("web.test", resolver, f.list)
				}
				before := n
				n = f.ask(t)
				if held, _ := f.list.Held(); n < before || held > 0 {
					t.Fatalf("answer %d: %d real servers after %d, %d vanished", i, n, before, held)
				}
			}
			if n != tt.all || len(f.list.Notes) != 1 {
				t.Errorf("%d real servers, notes %q", n, f.list.Notes)
			}
			all.Add(-1)
			for range 14*tt.all/tt.part + 3 {
				n = f.ask(t)
			}
			if n != tt.all-1 {
				t.Errorf("%d real servers after one has left", n)
			}
		})
	}
}

// TestWholeAnswers: without a sign of partial answers, a real server leaves with the next one.
func TestWholeAnswers(t *testing.T) {
	var first atomic.Int64
	resolver := nameServer(t, func(q, m *dns.Msg) {
		for _, i := range rand.Perm(5) {
			m.Answer = append(m.Answer, &dns.A{Hdr: header(q), A: net.IPv4(10, 0, 0, byte(int(first.Load())+i))})
		}
	})
	f := follow("web.test", resolver, List{})
	for range 3 {
		first.Add(1)
		if f.ask(t) != 5 || f.list.Servers[0].Addr.Addr().As4()[3] != byte(first.Load()) {
			t.Fatalf("%+v", f.list)
		}
	}
}

// TestTargets: 250 SRV targets need several connections, and an odd one spoils no other.
func TestTargets(t *testing.T) {
	var broken atomic.Bool
	resolver := nameServer(t, func(q, m *dns.Msg) {
		var n byte
		switch name := q.Question[0].Name; {
		case name == "_web._tcp.test.":
			targets := []string{"gone.test.", "outside.example.", "unknown.example."}
			for i := range 250 {
				targets = append(targets, fmt.Sprintf("%d.test.", i+1))
			}
			for _, target := range targets {
				m.Answer = append(m.Answer, &dns.SRV{Hdr: header(q), Port: 80, Target: target})
			}
		case strings.HasSuffix(name, ".example.") || name == "7.test." && broken.Load():
			m.Rcode = dns.RcodeServerFailure
		default:
			if _, err := fmt.Sscanf(name, "%d.test.", &n); err != nil {
				m.Rcode = dns.RcodeNameError
				return
			}
			m.Answer = append(m.Answer, &dns.A{Hdr: header(q), A: net.IPv4(10, 0, 0, n)})
		}
	})
	f := follow("_web._tcp.test", resolver, List{})
	f.system = func(_ context.Context, _, host string) ([]netip.Addr, error) {
		if host != "outside.example." {
			return nil, errors.New("no such host")
		}
		return []netip.Addr{netip.MustParseAddr("10.0.1.1")}, nil
	}
	want := "skipped: gone.test. has no IPv4 address | skipped: cannot resolve unknown.example.: SERVFAIL for unknown.example."
	if n := f.ask(t); n != 251 || strings.Join(f.list.Problems, " | ") != want {
		t.Errorf("%d real servers, %q, error %q", n, f.list.Problems, f.list.Error)
	}
	broken.Store(true)
	if n := f.ask(t); n != 251 || f.list.Problems[0] != "7.test. keeps its last address: SERVFAIL for 7.test." {
		t.Errorf("%d real servers, %q", n, f.list.Problems)
	}
	typo := follow("_wbe._tcp.test", resolver, List{})
	if typo.ask(t); !strings.Contains(typo.list.Error, "_wbe._tcp.test does not exist (NXDOMAIN)") {
		t.Errorf("a wrong name: %q", typo.list.Error)
	}
}
