package discovery

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/miekg/dns"
)

// Some DNS servers answer with another part of the records each time, and don't say so.
const (
	route53Records = 8                      // the most that Route 53 gives, and so ECS and Cloud Map
	fullAnswer     = dns.MaxMsgSize - 1<<10 // bytes; Consul drops the records that don't fit into 64 KiB
	repeatQuestion = 4                      // times, to see whether the part changes from one answer to the next
)

// cacheSlack is how long caches may still give an answer after its TTL, because each of them rounds.
const cacheSlack = 5 * time.Second

// isFull reports whether an answer is about as large as one can be, with or without compression.
func isFull(m *dns.Msg) bool {
	for _, m.Compress = range []bool{false, true} {
		if n := m.Len(); n >= fullAnswer && n <= dns.MaxMsgSize {
			return true
		}
	}
	return false
}

// union joins partial answers to the whole list.
type union struct {
	most  int
	seen  map[netip.AddrPort]sighting
	limit int // the length of answers that were seen to differ without a change; 0: none
	ttls  recentTTLs
}

// recentTTLs finds the TTL of the zone, of which a cache reports only what is left. An answer is forgotten soon after it
// has expired, because the operator may lower the TTL.
type recentTTLs []recentTTL

type recentTTL struct{ ttl, age time.Duration }

// add takes the TTL of an answer and the time until the next one. It returns the longest recent TTL, and whether they differ,
// as they do behind a cache.
func (r *recentTTLs) add(ttl, next time.Duration) (longest time.Duration, differ bool) {
	var kept recentTTLs
	for _, answer := range append(*r, recentTTL{ttl: ttl}) {
		longest = max(longest, answer.ttl)
		differ = differ || answer.ttl != ttl
		answer.age += next
		if answer.age <= answer.ttl+cacheSlack {
			kept = append(kept, answer)
		}
	}
	*r = kept
	return longest, differ
}

type sighting struct {
	Server
	missing float64 // for how many TTLs answers have lacked it; the time without answers doesn't count
	moved   bool    // its SRV target was seen with other addresses
}

func newUnion(most int, known []Found) union {
	u := union{most: most, seen: map[netip.AddrPort]sighting{}}
	for _, f := range known {
		if f.Vanished.IsZero() {
			u.seen[f.Addr] = sighting{Server: f.Server}
		}
	}
	return u
}

// lacks reports whether an answer lacks a real server of the previous ones.
func (u *union) lacks(servers []Server) bool {
	listed := addressesOf(servers)
	for addr := range u.seen {
		if !listed[addr] {
			return true
		}
	}
	return false
}

// noteMoves marks the real servers at addresses that an SRV target has given up.
func (u *union) noteMoves(before, after map[string][]netip.Addr) {
	left := map[netip.Addr]bool{}
	for target, addrs := range after {
		for _, addr := range before[target] {
			left[addr] = !slices.Contains(addrs, addr)
		}
	}
	for addr, s := range u.seen {
		s.moved = s.moved || left[addr.Addr()]
		u.seen[addr] = s
	}
}

// add returns the list after an answer. Its list is valid for listTTL, and the answer as a whole for ttl.
//
// An answer with n of N real servers lacks a given one k times in a row with a probability below e^(-kn/N).
// So a server stays for k = 14 N/n TTLs, after which the probability that it exists is below one in a million.
func (u *union) add(servers []Server, partial bool, listTTL, ttl time.Duration) []Server {
	if !partial || u.seen == nil {
		u.seen = map[netip.AddrPort]sighting{}
	}
	next := min(ttl, maxTTL)
	zoneTTL, cached := u.ttls.add(listTTL, next)
	for addr, s := range u.seen {
		if cached && !s.moved {
			s.missing += next.Seconds() / zoneTTL.Seconds()
		} else {
			s.missing += next.Seconds() / ttl.Seconds()
		}
		u.seen[addr] = s
	}
	for _, s := range servers {
		u.seen[s.Addr] = sighting{Server: s}
	}
	if !partial {
		return servers
	}
	all := slices.SortedFunc(maps.Values(u.seen), func(a, b sighting) int {
		return cmp.Or(cmp.Compare(a.missing, b.missing), a.Addr.Compare(b.Addr))
	})
	keep := float64(14 * len(all) / len(servers))
	var out []Server
	for i, s := range all {
		if s.missing > keep || s.missing > 0 && i >= u.most {
			delete(u.seen, s.Addr)
		} else {
			out = append(out, s.Server)
		}
	}
	return out
}

func addressesOf(servers []Server) map[netip.AddrPort]bool {
	set := make(map[netip.AddrPort]bool, len(servers))
	for _, s := range servers {
		set[s.Addr] = true
	}
	return set
}
