package discovery

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// cachedZone is a cache in front of a zone that answers with 8 of its servers.
type cachedZone struct {
	mu       sync.Mutex
	servers  int
	ttl      time.Duration
	aliasTTL uint32 // 0: the name is no alias
	random   *rand.Rand
	part     []int
	left     time.Duration
}

func (z *cachedZone) answer(q, m *dns.Msg) {
	z.mu.Lock()
	defer z.mu.Unlock()
	if z.left <= 0 {
		z.part = z.random.Perm(z.servers)[:route53Records]
		z.left = z.ttl
	}
	h := header(q)
	if z.aliasTTL > 0 {
		alias := dns.RR_Header{Name: h.Name, Rrtype: dns.TypeCNAME, Class: dns.ClassINET, Ttl: z.aliasTTL}
		h.Name = "pool.test."
		m.Answer = append(m.Answer, &dns.CNAME{Hdr: alias, Target: h.Name})
	}
	h.Ttl = uint32((z.left - time.Millisecond) / time.Second) // rounded down, so the last answer has 0
	for _, i := range z.part {
		m.Answer = append(m.Answer, &dns.A{Hdr: h, A: net.IPv4(10, 0, 0, byte(1+i))})
	}
}

func (z *cachedZone) change(f func()) {
	z.mu.Lock()
	defer z.mu.Unlock()
	f()
}

// watch lets f ask for a time, and returns how often a real server has left its list.
func (z *cachedZone) watch(t *testing.T, f *follower, d time.Duration) (left int) {
	for end := f.now.Add(d); f.now.Before(end); {
		asked, before := f.now, len(f.list.Servers)
		left += max(before-f.ask(t), 0)
		z.change(func() { z.left -= f.now.Sub(asked) })
	}
	return left
}

// TestPartialAnswersBehindCache: no living server leaves, and one that is gone leaves after 21 of the zone's present TTLs.
func TestPartialAnswersBehindCache(t *testing.T) {
	for _, tt := range []struct {
		ttl, laterTTL time.Duration
		aliasTTL      uint32
	}{
		{10 * time.Second, 10 * time.Second, 0},
		{5 * time.Minute, 5 * time.Minute, 0},
		{5 * time.Minute, 5 * time.Minute, 20},
		{20 * time.Minute, 10 * time.Second, 0},
		{10 * time.Second, 5 * time.Minute, 0},
	} {
		t.Run(fmt.Sprintf("%v, then %v, alias %d", tt.ttl, tt.laterTTL, tt.aliasTTL), func(t *testing.T) {
			z := &cachedZone{servers: 12, ttl: tt.ttl, aliasTTL: tt.aliasTTL, random: rand.New(rand.NewPCG(1, 2))}
			f := follow("web.test", nameServer(t, z.answer), List{})
			if left := z.watch(t, f, 25*tt.ttl); left != 0 {
				t.Fatalf("living servers have left %d times", left)
			}
			z.change(func() { z.ttl = tt.laterTTL })
			if left := z.watch(t, f, tt.ttl+tt.laterTTL); left != 0 {
				t.Fatalf("living servers have left %d times with the later TTL", left)
			}
			z.change(func() { z.servers-- })
			if left := z.watch(t, f, 23*tt.laterTTL); left != 1 {
				t.Errorf("%d servers have left, want the one that is gone", left)
			}
		})
	}
}

// TestReplacedAmongEightTargets: a whole list of 8 looks like a part. Its short-lived targets must not stay for 15 of the list's TTLs.
func TestReplacedAmongEightTargets(t *testing.T) {
	const listTTL, targetTTL = 40, 2
	for _, tt := range []struct {
		name              string
		cached, newTarget bool
	}{
		{"a new address", false, false},
		{"a new address behind a cache", true, false},
		{"a new target", false, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var seconds atomic.Uint32
			replaced := func() bool { return seconds.Load() >= listTTL }
			f := follow("_web._tcp.test", nameServer(t, func(q, m *dns.Msg) {
				h := header(q)
				var n byte
				if _, err := fmt.Sscanf(h.Name, "%d.test.", &n); err == nil {
					h.Ttl = targetTTL
					if n == 1 && replaced() {
						n = 100
					}
					m.Answer = append(m.Answer, &dns.A{Hdr: h, A: net.IPv4(10, 0, 0, n)})
					return
				}
				h.Ttl = listTTL
				if tt.cached {
					h.Ttl -= seconds.Load() % listTTL
				}
				for i := 1; i <= route53Records; i++ {
					target := fmt.Sprintf("%d.test.", i)
					if i == 1 && tt.newTarget && replaced() {
						target = "100.test."
					}
					m.Answer = append(m.Answer, &dns.SRV{Hdr: h, Port: 80, Target: target})
				}
			}), List{})
			for ; seconds.Load() <= listTTL+15*targetTTL; seconds.Add(targetTTL) {
				f.ask(t)
			}
			if n := len(f.list.Servers); n != route53Records {
				t.Errorf("got %d real servers 30 s after the change, want %d", n, route53Records)
			}
		})
	}
}
