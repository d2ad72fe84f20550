package keepalived

import (
	"cmp"
	"net/netip"
	"strconv"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
)

// target is the address with a port, or the firewall mark, of a virtual server.
type target struct {
	n    *node // the virtual_server, or the entry of its group
	addr netip.Addr
	port uint16
	mark int64 // 0 for an address
	bad  string

	family string // of a firewall mark: inet or inet6, if the group says it

	groupMarked bool // keepalived marks its packets, because of nftables_ipvs

	// Those of a group whose packets ipvsd marks; see joinGroup.
	members []target
	address string
}

// handMarked reports whether the operator's own rules give the firewall mark.
func (t target) handMarked() bool { return t.mark != 0 && t.members == nil }

// key identifies the virtual service of a target with an address.
func (t target) key(protocol string) string {
	return netip.AddrPortFrom(t.addr, t.port).String() + "/" + protocol
}

// allPorts reports whether the virtual server has an address without a port.
func (t target) allPorts() bool { return t.bad == "" && t.mark == 0 && t.port == 0 }

const (
	maxVirtuals = 4096
	maxReals    = 100_000
)

// group stores a virtual_server_group for the virtual servers that refer to it.
func (im *importer) group(n *node) {
	if before := im.groups[n.arg(0)]; before != nil {
		im.noteDropped(n, "there is a group %q in line %d already; this one isn't imported", n.arg(0), before.Line)
		return
	}
	im.groups[n.arg(0)] = n
}

// targets returns the addresses and firewall marks of a virtual_server.
func (im *importer) targets(n *node) []target {
	switch n.arg(0) {
	case "group":
		g := im.groups[n.arg(1)]
		if g == nil {
			im.noteDropped(n, "there is no virtual_server_group %q; not imported", n.arg(1))
			return nil
		}
		var list []target
		for _, e := range g.body {
			list = append(list, im.entry(e, maxVirtuals-im.members-len(list))...)
		}
		if len(list) == 0 {
			im.noteDropped(n, "its group %q has no address; not imported", n.arg(1))
		}
		return list
	case "fwmark":
		return []target{im.markTarget(n, n.arg(1))}
	}
	return []target{im.addrTarget(n, n.arg(0), n.arg(1))}
}

// entry returns the targets of one line of a group, but at most room.
func (im *importer) entry(e *node, room int) []target {
	if e.key() == "fwmark" {
		t := im.markTarget(e, e.arg(0))
		if e.arg(1) == "inet" || e.arg(1) == "inet6" {
			t.family = e.arg(1)
		}
		return []target{t}
	}
	first, contains, ok := addrRange(e.key())
	if !ok {
		return []target{im.addrTarget(e, e.key(), e.arg(0))}
	}
	var list []target
	for a := first; contains(a); a = a.Next() {
		if len(list) >= room {
			im.noteDropped(e, "more than %d virtual services; from %s on they aren't imported", maxVirtuals, a)
			break
		}
		list = append(list, im.addrTarget(e, a.String(), e.arg(0)))
	}
	return list
}

// addrRange parses "192.0.2.1-9", "192.0.2.1-192.0.2.9" and "192.0.2.8/29", and
// the same forms for IPv6, where the last number is hexadecimal.
func addrRange(text string) (first netip.Addr, contains func(netip.Addr) bool, ok bool) {
	if p, err := netip.ParsePrefix(text); err == nil {
		return p.Masked().Addr(), p.Contains, true
	}
	from, to, _ := strings.Cut(text, "-")
	first, err := netip.ParseAddr(from)
	last, errTo := netip.ParseAddr(to)
	if errTo != nil {
		last, errTo = netip.ParseAddr(from[:strings.LastIndexAny(from, ".:")+1] + to)
	}
	contains = func(a netip.Addr) bool { return a.IsValid() && a.Compare(last) <= 0 }
	return first, contains, err == nil && errTo == nil && to != "" && last.BitLen() == first.BitLen() && contains(first)
}

func (im *importer) markTarget(n *node, text string) target {
	mark, err := strconv.ParseInt(text, 10, 64)
	if err != nil || mark < 1 || mark > 1<<32-1 {
		return target{n: n, bad: strconv.Quote(text) + " is not a firewall mark"}
	}
	return target{n: n, mark: mark}
}

func (im *importer) addrTarget(n *node, addr, port string) target {
	t := target{n: n}
	t.addr, t.port, t.bad = endpoint(addr, port)
	return t
}

// endpoint parses an address and a port, which may be missing. bad says what is
// wrong, or is "".
func endpoint(host, port string) (addr netip.Addr, number uint16, bad string) {
	addr, err := netip.ParseAddr(host)
	if addr = addr.Unmap(); err != nil || !convert.HostAddress(addr) {
		return addr, 0, strconv.Quote(host) + " is not the address of a host"
	}
	n, err := strconv.ParseUint(cmp.Or(port, "0"), 10, 16)
	if err != nil {
		bad = strconv.Quote(port) + " is not a port"
	}
	return addr, uint16(n), bad
}
