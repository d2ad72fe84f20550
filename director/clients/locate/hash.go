package locate

import (
	"encoding/binary"
	"math/bits"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/table"
)

// The kernel doesn't show the hash tables of sh and mh, so this file computes them. Sources: ip_vs_sh.c and ip_vs_mh.c
// (6.1), and the papers on Maglev and SipHash.

// The default sizes, which the distributions keep: CONFIG_IP_VS_SH_TAB_BITS = 8, CONFIG_IP_VS_MH_TAB_INDEX = 12.
const (
	shBuckets   = 256
	mhBuckets   = 4093
	mhTurnsBits = 6
)

// The kernel's fixed keys for mh.
const (
	mhKey     = 2654435761
	mhSkipKey = 2654446892
)

// LastWeights has the last weight above 0 of the real servers of mh, which decides their part of the hash table. It is
// 0 for those that never had one. The kernel doesn't report it.
type LastWeights map[table.Pair]uint32

// Record notes the steps that were carried out on the way from have to want.
func (l LastWeights) Record(have, want table.State, done []table.Step) {
	for _, s := range done {
		pair := s.Pair()
		_, known := l[pair]
		switch before := have[pair.Service].Reals[pair.Real].Weight; {
		case s.Op == table.DeleteService:
			for real := range have[pair.Service].Reals {
				delete(l, table.Pair{Service: pair.Service, Real: real})
			}
		case s.Op == table.DeleteReal || want[pair.Service].Service.Scheduler != "mh":
			delete(l, pair)
		case s.Op == table.AddReal || s.Op == table.EditReal && s.Real.Weight > 0:
			l[pair] = s.Real.Weight
		case s.Op == table.EditReal && !known && before > 0:
			l[pair] = before
		}
	}
}

// hashTable is the table of one virtual service.
type hashTable struct {
	buckets []netip.AddrPort
	bucket  func(key, offset uint32) uint32
}

// newHashTable returns false if the table can't be known.
func newHashTable(e table.Entry, last LastWeights) (hashTable, bool) {
	list := slices.Clone(e.Hashed)
	slices.Reverse(list) // the kernel begins with the real server that was added last
	if e.Service.Scheduler == "sh" {
		return hashTable{fillSH(list), func(key, offset uint32) uint32 { return (key*0x61c88647>>24 + offset) % shBuckets }}, true
	}
	for i, r := range list {
		if weight, known := last[table.Pair{Service: e.Service.ServiceKey, Real: r.Addr}]; r.Weight == 0 && !known {
			return hashTable{}, false
		} else if r.Weight == 0 {
			list[i].Weight = weight
		}
	}
	list = slices.DeleteFunc(list, func(r table.Hashed) bool { return r.Weight == 0 })
	t := hashTable{fillMH(list, e.Service.Family), func(key, offset uint32) uint32 { return sipHash(key+offset, mhKey) % mhBuckets }}
	return t, bits.UintSize == 64 // 32-bit kernels have another hash function
}

// choose returns the real server of the client's bucket, and the one that gets its connection. Each may be invalid.
func (t hashTable) choose(e table.Entry, client netip.AddrPort) (first, chosen netip.AddrPort) {
	if len(t.buckets) == 0 {
		return first, chosen
	}
	key := fold(client.Addr(), e.Service.Family)
	if e.Service.Flags&table.Sched2 != 0 {
		key += uint32(client.Port())
	}
	home, size := t.bucket(key, 0), uint32(len(t.buckets))
	if first = t.buckets[home]; e.Reals[first].Weight > 0 {
		return first, first
	}
	for i := uint32(0); i < size && !e.Service.RefusesClients(); i++ {
		if other := t.buckets[t.bucket(key, (home+i)%size)]; e.Reals[other].Weight > 0 {
			return first, other
		}
	}
	return first, netip.AddrPort{}
}

// fold reduces an address to 32 bits. The family is that of the virtual service, also for a real server of the other.
func fold(a netip.Addr, f table.Family) (sum uint32) {
	for word := range slices.Chunk(a.AsSlice(), 4) {
		if sum ^= binary.BigEndian.Uint32(word); f == table.IPv4 {
			break
		}
	}
	return sum
}

// fillSH gives each real server in turn as many buckets as its weight, but at least one.
func fillSH(list []table.Hashed) (buckets []netip.AddrPort) {
	for i := 0; len(list) > 0 && len(buckets) < shBuckets; i++ {
		r := list[i%len(list)]
		buckets = append(buckets, slices.Repeat([]netip.AddrPort{r.Addr}, min(int(max(r.Weight, 1)), shBuckets-len(buckets)))...)
	}
	return buckets
}

// fillMH lets the real servers take turns; each takes the free buckets that come first in its own sequence.
func fillMH(list []table.Hashed, f table.Family) []netip.AddrPort {
	if len(list) == 0 {
		return nil
	}
	var divisor, most uint32
	next, skip := make([]uint32, len(list)), make([]uint32, len(list))
	for i, r := range list {
		for rest := r.Weight; rest > 0; {
			divisor, rest = rest, divisor%rest
		}
		most = max(most, r.Weight)
		key := fold(r.Addr.Addr(), f) + uint32(r.Addr.Port())
		next[i], skip[i] = sipHash(key, mhKey)%mhBuckets, sipHash(key, mhSkipKey)%(mhBuckets-1)+1
	}
	shift := max(bits.Len32(most/divisor)-mhTurnsBits, 0)
	buckets := make([]netip.AddrPort, mhBuckets)
	for i, free := 0, uint32(mhBuckets); free > 0; i = (i + 1) % len(list) {
		for range min(max(list[i].Weight/divisor>>shift, 1), free) {
			for buckets[next[i]].IsValid() {
				next[i] = (next[i] + skip[i]) % mhBuckets
			}
			buckets[next[i]] = list[i].Addr
			free--
		}
	}
	return buckets
}

// sipHash is SipHash-1-3 of one little-endian word, with both halves of the key equal, cut to 32 bits.
func sipHash(word uint32, key uint64) uint32 {
	a, b, c, d := key^0x736f6d6570736575, key^0x646f72616e646f6d, key^0x6c7967656e657261, key^0x7465646279746573
	round := func() {
		a, c = a+b, c+d
		b, d = bits.RotateLeft64(b, 13)^a, bits.RotateLeft64(d, 16)^c
		a, c = bits.RotateLeft64(a, 32)+d, c+b
		b, d = bits.RotateLeft64(b, 17)^c, bits.RotateLeft64(d, 21)^a
		c = bits.RotateLeft64(c, 32)
	}
	block := 4<<56 | uint64(word)
	d ^= block
	round()
	a, c = a^block, c^0xff
	for range 3 {
		round()
	}
	return uint32(a ^ b ^ c ^ d)
}
