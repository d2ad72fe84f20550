package convert

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// Endpoints formats the addresses of directors for join.
func Endpoints(list []netip.Addr) []string {
	var out []string
	for _, a := range list {
		out = append(out, netip.AddrPortFrom(a, config.DefaultPort).String())
	}
	return out
}

// Join writes join with all directors, so that the same file works on each of
// them. These are the addresses of --join, or else those that the imported
// files have. If there are fewer than count, examples are added: documentation
// addresses (RFC 5737, RFC 3849) that are not in taken. dropped adds a note about
// something that is missing in the output.
func (o Options) Join(cluster *emit.Table, known []netip.Addr, count int, taken []netip.Addr, dropped func(format string, args ...any)) []netip.Addr {
	if len(o.Directors) > 0 {
		cluster.Set("join", Endpoints(o.Directors))
		return o.Directors
	}
	if len(known) > config.MaxDirectors {
		dropped("ipvsd supports %d directors; the others aren't in join", config.MaxDirectors)
		known = known[:config.MaxDirectors]
	}
	list, v6 := known, len(known) > 0 && known[0].Is6()
	for len(list) < min(count, config.MaxDirectors) {
		list = append(list[:len(list):len(list)], Example(v6, slices.Concat(list, taken)))
	}
	k := cluster.Set("join", Endpoints(list))
	if len(list) > len(known) {
		k.Note("examples; write the addresses of all directors")
		dropped("ipvsd needs the addresses of all directors: import with --join ADDRESS,ADDRESS, or replace the examples in join")
	}
	return list
}

// Profile selects the profile. The old program replaced a dead director after the time
// old; usual is its default. If standard would take longer than old, the result is fast.
// If only relaxed would, it is standard, because relaxed is the default of some files.
// If old is above the default, the machines probably stand still now and then, and the
// result is relaxed, which tolerates that. Otherwise it is "", for the file's default.
func Profile(cluster *emit.Table, old, usual time.Duration) string {
	standard := core.Standard.Dead
	if directors, _ := cluster.Get("join").Value().([]string); len(directors) > 2 {
		standard = core.Standard.MajorityDead
	}
	switch {
	case old < standard:
		return "fast"
	case old < core.Relaxed.Dead:
		return "standard"
	case old > usual:
		return "relaxed"
	}
	return ""
}

// Example returns a documentation address that is not in taken.
func Example(v6 bool, taken []netip.Addr) netip.Addr {
	a := netip.AddrFrom4([4]byte{192, 0, 2, 1})
	if v6 {
		a = netip.MustParseAddr("2001:db8::1")
	}
	for slices.Contains(taken, a) {
		a = a.Next()
	}
	return a
}

// AddGroup writes a [[group]] without its priority. It derives a valid name that
// is not in names yet. It returns nil if there are too many groups.
func AddGroup(doc *emit.Document, names map[string]bool, name string, vips []netip.Addr, comments ...string) *emit.Table {
	if len(names) >= config.MaxGroups-1 { // the default group counts, too
		return nil
	}
	valid := cmp.Or(safeName(name[:min(len(name), 50)]), "group")
	name = valid
	for i := 2; names[name] || name == config.DefaultGroup; i++ {
		name = fmt.Sprintf("%s-%d", valid, i)
	}
	names[name] = true
	g := doc.Array("group")
	g.Comment(comments...)
	g.Set("name", name)
	var list []string
	for _, a := range vips {
		list = append(list, a.String())
	}
	g.Set("vips", list)
	return g
}

// HostAddress reports whether a virtual service or a real server can have the
// address.
func HostAddress(a netip.Addr) bool { return config.InvalidHost(a) == "" }

// DirectorAddress reports whether an address can be a director's own.
func DirectorAddress(a netip.Addr) bool {
	return HostAddress(a) && !a.IsLoopback() && !(a.Is6() && a.IsLinkLocalUnicast())
}

// VIP parses a virtual address and its mask, which may be empty. problem says why
// a director can't have the address, or is "".
func VIP(host, mask string) (p netip.Prefix, problem string) {
	a, err := netip.ParseAddr(host)
	if a = a.Unmap(); err != nil || !HostAddress(a) {
		return p, fmt.Sprintf("%q can't be a VIP", host)
	}
	bits, ok := MaskBits(cmp.Or(mask, strconv.Itoa(a.BitLen())), a.BitLen())
	p = netip.PrefixFrom(a, bits)
	if !ok {
		return p, fmt.Sprintf("%q is not a mask", mask)
	}
	if kind := config.NetworkOrBroadcast(p); kind != "" {
		return p, fmt.Sprintf("%s is the %s", a, kind)
	}
	return p, ""
}

// MaskBits parses a netmask: a prefix length up to size, or four numbers for
// IPv4, whose size is 32.
func MaskBits(text string, size int) (int, bool) {
	if n, err := strconv.Atoi(text); err == nil {
		return n, n >= 1 && n <= size
	}
	a, err := netip.ParseAddr(text)
	if err != nil || !a.Is4() || size != 32 {
		return 0, false
	}
	n, ok := config.MaskBits(a)
	return n, ok && n > 0
}
