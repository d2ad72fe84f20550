package discovery

import (
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// FuzzDNSAnswers gives one message as the answer to every question, after a good list. DNS never empties a list.
func FuzzDNSAnswers(f *testing.F) {
	pack := func(records ...string) []byte {
		m := new(dns.Msg)
		for _, text := range records {
			rr, err := dns.NewRR(text)
			if err != nil {
				f.Fatal(err)
			}
			m.Answer = append(m.Answer, rr)
		}
		b, _ := m.Pack()
		return b
	}
	f.Add(pack("a.test. 0 A 10.0.0.1", "a.test. 99999 AAAA fd00::1", "_web.test. 5 SRV 1 0 80 a.test.", "_web.test. 5 SRV 2 9 0 ."))
	f.Add(pack(`_web.test. 5 SRV 1 1 80 \027\010.test.`, "a.test. 5 CNAME a.test."))
	f.Add(pack())
	var answer atomic.Pointer[dns.Msg]
	resolver := nameServer(f, func(_, m *dns.Msg) {
		a := answer.Load().Copy()
		m.Rcode, m.Truncated = a.Rcode&0xf, a.Truncated
		m.Answer, m.Extra = a.Answer, a.Extra
		if _, err := m.Pack(); err != nil { // no answer at all would only cost time
			m.Answer, m.Extra = nil, nil
		}
	})
	f.Fuzz(func(t *testing.T, message []byte) {
		m := new(dns.Msg)
		if len(message) > 2000 || m.Unpack(message) != nil {
			return
		}
		answer.Store(m)
		for _, name := range []string{"a.test", "_web.test"} {
			known := Found{Server: Server{Addr: netip.MustParseAddrPort("10.9.9.9:80"), Weight: 1, Tier: 1}}
			s := follow(name, resolver, List{Servers: []Found{known}, Read: time.Now()})
			before := s.now
			if s.ask(t) == 0 {
				t.Errorf("%s: the list is empty", name)
			}
			if next := s.now.Sub(before); next < minTTL || next > maxTTL {
				t.Errorf("%s: the next question comes after %s", name, next)
			}
			for _, found := range s.list.Servers {
				if !found.Addr.Addr().Is4() || found.Weight < 1 || found.Weight > 65535 || found.Tier < 1 || found.Tier > maxTier {
					t.Errorf("%s: %+v", name, found)
				}
			}
			for _, text := range slices.Concat(s.list.Problems, s.list.Notes, []string{s.list.Error}) {
				if len(text) > 1000 || strings.ContainsAny(text, "\n\x1b") {
					t.Errorf("%s: no short line: %q", name, text)
				}
			}
		}
	})
}

// FuzzPartialAnswers takes each byte as an answer, whose bits are real servers. The list has those of the answer, and
// loses none of the previous answer unless it is full. It has no others than were ever listed, and doesn't grow without end.
func FuzzPartialAnswers(f *testing.F) {
	f.Add([]byte{0x03, 0x0c, 0x30, 0xc0, 1, 1, 1}, uint8(8))
	f.Add([]byte{0xff, 1, 2}, uint8(2))
	f.Fuzz(func(t *testing.T, answers []byte, most uint8) {
		u := newUnion(int(most), nil)
		var previous, ever byte
		for _, answer := range answers {
			if answer == 0 {
				continue // Find doesn't pass an empty one on
			}
			var servers []Server
			for bit := range uint16(8) {
				if answer&(1<<bit) != 0 {
					servers = append(servers, Server{Addr: netip.AddrPortFrom(netip.IPv6Loopback(), bit)})
				}
			}
			var got byte
			list := u.add(servers, true, time.Second, time.Second)
			for _, s := range list {
				got |= 1 << s.Addr.Port()
			}
			ever |= answer
			want := answer
			if len(list) < int(most) {
				want |= previous
			}
			if got&want != want || got&^ever != 0 || len(u.seen) != len(list) || len(list) > max(int(most), len(servers)) {
				t.Fatalf("after %08b and %08b, the list is %08b", previous, answer, got)
			}
			previous = answer
		}
	})
}
