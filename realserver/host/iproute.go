package host

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// RouteProtocol marks the routes and rules that ipvsd adds: `ip route show table all proto 118` prints them.
const RouteProtocol = 'v'

// Route is a route as `ip route add` describes it. Zero values were not written.
type Route struct {
	Type     uint32 // RTN_…
	To       netip.Prefix
	Via, Src netip.Addr
	Dev      string
	Metric   uint32
	Table    uint32
	MTU      uint32
	Scope    uint32 // RT_SCOPE_…
	OnLink   bool
}

// Rule is a rule as `ip rule add` describes it. Zero values were not written.
type Rule struct {
	IPv6       bool
	From, To   netip.Prefix
	Mark, Mask uint32
	In, Out    string
	Priority   uint32
	Table      uint32
}

var (
	routeTypes = map[string]uint32{
		"unicast": unix.RTN_UNICAST, "blackhole": unix.RTN_BLACKHOLE, "unreachable": unix.RTN_UNREACHABLE,
		"prohibit": unix.RTN_PROHIBIT, "throw": unix.RTN_THROW,
	}
	scopes   = map[string]uint32{"global": unix.RT_SCOPE_UNIVERSE, "link": unix.RT_SCOPE_LINK, "host": unix.RT_SCOPE_HOST}
	tables   = map[string]uint32{"main": unix.RT_TABLE_MAIN, "default": unix.RT_TABLE_DEFAULT}
	synonyms = map[string]string{"lookup": "table", "preference": "priority", "pref": "priority", "prio": "priority", "gw": "via"}
)

// ParseRoute parses what follows `ip route add`. ipv6 is the IP version of a route without any address, such as "default dev eth0".
func ParseRoute(text string, ipv6 bool) (Route, error) {
	r, w := Route{Type: unix.RTN_UNICAST}, words{rest: strings.Fields(text), ipv6: ipv6}
	const known = "via, dev, src, metric, table, scope, mtu, onlink, blackhole, unreachable, prohibit and throw"
	for w.more() {
		switch word := w.rest[0]; {
		case routeTypes[word] != 0:
			w.once("the type of the route")
			r.Type = routeTypes[w.next(word)]
			continue
		case word == "default" || strings.ContainsAny(word, ".:/"):
			w.once("the destination")
			r.To = w.prefix("to")
			continue
		}
		switch key := w.key(); key {
		case "to": // the destination follows
		case "via":
			r.Via = w.address(key)
		case "src":
			r.Src = w.address(key)
		case "dev":
			r.Dev = w.device(key)
		case "metric":
			r.Metric = w.number(key, w.next(key), 0)
		case "mtu":
			r.MTU = w.number(key, w.next(key), 68)
		case "table":
			r.Table = w.table()
		case "scope":
			name, ok := w.next(key), false
			if r.Scope, ok = scopes[name]; !ok {
				w.failf("%q is not a scope; write one of %s", name, strings.Join(slices.Sorted(maps.Keys(scopes)), ", "))
			}
		case "onlink":
			r.OnLink = true
		case "proto", "protocol":
			w.failf("ipvsd gives its routes protocol %d; leave out %q and its value", RouteProtocol, key)
		case "netmask":
			w.failf(`write the netmask after a slash, such as "198.51.100.0/255.255.255.0"`)
		case "local":
			w.failf(`ipvsd adds no route of type "local"; write a [[vip]] for each address that the director accepts`)
		default:
			w.failf("%q is not known; a route has a destination and the words %s", key, known)
		}
	}
	switch unicast := r.Type == unix.RTN_UNICAST; {
	case !slices.Contains(w.seen, "the destination"):
		w.failf(`the destination is missing; begin with "default" or a network such as 198.51.100.0/24`)
	case unicast && !r.Via.IsValid() && r.Dev == "":
		w.failf(`the route has no next hop; add "via" and a gateway, or "dev" and an interface`)
	case !unicast && (r.Via.IsValid() || r.Dev != ""):
		w.failf(`a route of this type forwards nothing; remove "via" and "dev"`)
	case r.OnLink && !r.Via.IsValid():
		w.failf(`"onlink" needs a gateway; add "via" and its address`)
	case r.Via.IsValid() && r.Scope != unix.RT_SCOPE_UNIVERSE:
		w.failf(`a route with a gateway has the scope global; remove "scope"`)
	}
	if !r.To.IsValid() {
		r.To = netip.PrefixFrom(netip.IPv4Unspecified(), 0)
		if w.ipv6 {
			r.To = netip.PrefixFrom(netip.IPv6Unspecified(), 0)
		}
	}
	return r, w.err
}

// ParseRule parses what follows `ip rule add`. ipv6 is the IP version of a rule without any address, such as "fwmark 1 table 7".
func ParseRule(text string, ipv6 bool) (Rule, error) {
	r, w := Rule{}, words{rest: strings.Fields(text), ipv6: ipv6}
	for w.more() {
		switch key := w.key(); key {
		case "from":
			r.From = w.prefix(key)
		case "to":
			r.To = w.prefix(key)
		case "fwmark":
			mark, mask, masked := strings.Cut(w.next(key), "/")
			r.Mark, r.Mask = w.number(key, mark, 0), 1<<32-1
			if masked {
				r.Mask = w.number("the mask of fwmark", mask, 1)
			}
		case "iif":
			r.In = w.device(key)
		case "oif":
			r.Out = w.device(key)
		case "priority":
			r.Priority = w.number(key, w.next(key), 1)
		case "table":
			r.Table = w.table()
		default:
			w.failf("%q is not known; a rule has the words from, to, fwmark, iif, oif, priority and table", key)
		}
	}
	if r.Table == 0 {
		w.failf(`the table is missing; add "table" and its number`)
	}
	r.IPv6 = w.ipv6
	return r, w.err
}

// words reads the arguments of an ip command. It keeps the first error.
type words struct {
	rest  []string
	seen  []string
	first netip.Addr // the first address, which sets ipv6
	ipv6  bool
	err   error
}

func (w *words) more() bool { return len(w.rest) > 0 && w.err == nil }

func (w *words) failf(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf(format, args...)
	}
}

// next returns the value of key.
func (w *words) next(key string) (word string) {
	if len(w.rest) == 0 {
		w.failf("%q needs a value after it", key)
		return ""
	}
	word, w.rest = w.rest[0], w.rest[1:]
	return word
}

func (w *words) key() string {
	key := w.next("")
	if usual, ok := synonyms[key]; ok {
		key = usual
	}
	w.once(strconv.Quote(key))
	return key
}

func (w *words) once(what string) {
	if slices.Contains(w.seen, what) {
		w.failf(`%s is given twice; several entries need a list, such as ["…", "…"]`, what)
	}
	w.seen = append(w.seen, what)
}

func (w *words) number(key, word string, least uint64) uint32 {
	n, err := strconv.ParseUint(word, 0, 32)
	if err != nil || n < least {
		w.failf("%s %q: write a number from %d to 4294967295", key, word, least)
	}
	return uint32(n)
}

func (w *words) table() uint32 {
	word := w.next("table")
	if n, ok := tables[word]; ok {
		return n
	}
	n, err := strconv.ParseUint(word, 0, 32)
	switch {
	case word == "local" || n == unix.RT_TABLE_LOCAL:
		w.failf("table %s is for the addresses of this machine; use a different table", word)
	case errors.Is(err, strconv.ErrSyntax):
		w.failf("table %q: write its number, which is in /etc/iproute2/rt_tables", word)
	}
	return w.number("table", word, 1)
}

func (w *words) device(key string) string {
	name := w.next(key)
	if len(name) > 15 || strings.ContainsFunc(name, func(c rune) bool { return c < ' ' || c == '/' || c == ':' || c == 0x7f }) {
		w.failf("%s %q can't be the name of an interface; write the name that \"ip link\" shows", key, name)
	}
	return name
}

func (w *words) address(key string) netip.Addr { return w.parseAddress(key, w.next(key)) }

func (w *words) parseAddress(key, word string) netip.Addr {
	a, err := netip.ParseAddr(word)
	switch {
	case err != nil || a.Zone() != "" || a.Is4In6():
		w.failf("%s %q: write an IP address, such as 192.0.2.1 or 2001:db8::1", key, word)
	case !w.first.IsValid():
		w.first, w.ipv6 = a, a.Is6()
	case a.Is6() != w.ipv6:
		w.failf("%s and %s are of different IP versions; write one entry for each version", w.first, a)
	}
	return a
}

// prefix returns the zero value for all addresses.
func (w *words) prefix(key string) netip.Prefix {
	word := w.next(key)
	if word == "default" || word == "all" {
		return netip.Prefix{}
	}
	word = fullPrefix(word)
	address, _, hasBits := strings.Cut(word, "/")
	a := w.parseAddress(key, address)
	if !hasBits {
		return netip.PrefixFrom(a, a.BitLen())
	}
	p, err := netip.ParsePrefix(word)
	switch {
	case err != nil:
		w.failf("%q: write a length from 0 to %d after the slash", word, a.BitLen())
	case p.Bits() == 0:
		return netip.Prefix{}
	case key == "to" && p != p.Masked():
		w.failf("%s is not the address of a network; write %s", p, p.Masked())
	}
	return p.Masked()
}

// fullPrefix returns 10.0.0.0/8 for 10/8 and for 10.0.0.0/255.0.0.0, which ip(8) accepts, too.
func fullPrefix(word string) string {
	address, length, ok := strings.Cut(word, "/")
	if !ok || address == "" || strings.Trim(address, "0123456789.") != "" {
		return word
	}
	address += strings.Repeat(".0", max(3-strings.Count(address, "."), 0))
	if mask, err := netip.ParseAddr(length); err == nil && mask.Is4() {
		if ones, size := net.IPMask(mask.AsSlice()).Size(); size > 0 {
			length = strconv.Itoa(ones)
		}
	}
	return address + "/" + length
}
