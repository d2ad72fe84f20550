package config

import (
	"cmp"
	"hash/fnv"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

// CheckMarks is the number of firewall marks reserved for checks, even if no check uses
// them. The first mark is a multiple of it, so that one mask matches all of them.
const CheckMarks = 1 << 20

// defaultCheckMarks avoids the small numbers that people choose and the single
// bits that container networks use. It begins with "IP" in ASCII.
const defaultCheckMarks = 0x49500000

// The two paths of a check to a real server.
const (
	direct = "direct" // to the real server's own address
	viaVIP = "vip"    // to the virtual service's address, through the forwarding method
)

// IsCheckMark reports whether a virtual service is selected by a firewall mark
// reserved for checks.
func (d Director) IsCheckMark(k table.ServiceKey) bool {
	return k.Protocol == 0 && k.FWMark-d.CheckMarks < CheckMarks
}

// goesToVIP reads the key path. It reports whether the check goes to the virtual
// service's address.
func (b *checkReader) goesToVIP(c *check) bool {
	path := valueOr(c.raw.Path, direct)
	if !c.spec.Type.Checked() || path == direct {
		return false
	}
	const instead = "write path = \"direct\" in its [virtual.check]"
	switch {
	case path != viaVIP:
		b.keyErrorf(c.raw, "path", "%q is not known; %s", path, didYouMean(path, []string{direct, viaVIP}))
	case len(b.virtual.Marked) > 0:
		b.keyErrorf(c.raw, "path", "a check can't go through the VIP of a firewall mark; "+
			"remove fwmark from virtual service %q, or %s", b.virtual.Name, instead)
	case b.virtual.HandMarked():
		b.keyErrorf(c.raw, "path", "virtual service %q is a firewall mark and has no address to check; %s", b.virtual.Name, instead)
	case !c.spec.Connects() && c.spec.Type == checker.Connect:
		b.keyErrorf(c.raw, "path", "a check of type \"connect\" is a ping for udp, as in virtual service %q, "+
			"and can't go through the VIP; use type dns, radius, sip or udp, or %s", b.virtual.Name, instead)
	case !c.spec.Connects():
		b.keyErrorf(c.raw, "path", "a check of type %q, as in virtual service %q, can't go through the VIP; use a type that connects, "+
			"such as \"connect\", or %s", c.spec.Type, b.virtual.Name, instead)
	default:
		return identified(b.virtual.Service)
	}
	return false
}

// viaVirtual changes the check of a real server so that it goes to the virtual
// service's address.
// checkServices assigns the firewall mark when all virtual services are known.
func (b *checkReader) viaVirtual(c check, real *Real, spec *checker.Spec) {
	switch {
	case real.Addr.Addr().Is4() != b.virtual.Service.Addr.Addr().Is4():
		b.keyErrorf(c.raw, "path", "real server %s has a different address family than its virtual service %q, so a check can't take "+
			"the path of clients' packets; write path = \"direct\" in its [virtual.check]", real.Addr, b.virtual.Name)
		return
	case real.Forward == table.NAT && spec.Datagrams():
		b.keyErrorf(c.raw, "path", "real server %s has forward = \"nat\", and the kernel sends the same udp client port to the same real server for 5 minutes, so another real server could answer a check; write path = \"direct\" in the [virtual.check] of %q", real.Addr, b.virtual.Name)
		return
	}
	target := netip.AddrPortFrom(b.virtual.Service.Addr.Addr(), cmp.Or(c.port, b.virtual.Service.Addr.Port(), spec.Target.Port()))
	port := uint16(0) // 0 keeps the port of the packet
	if real.Forward == table.NAT && c.port == 0 && real.Addr.Port() != target.Port() {
		port = real.Addr.Port()
	}
	if port != 0 && spec.Type == checker.FTP && spec.Request != "" {
		b.keyErrorf(c.raw, "path", "nat changes the port %d to %d, also for FTP's data connection, so the check can't fetch %q; leave out request, or write path = \"direct\" in the [virtual.check] of %q", target.Port(), port, spec.Request, b.virtual.Name)
		return
	}
	spec.Target, spec.Via = target, netip.AddrPortFrom(real.Addr.Addr(), port)
}

// checkServices assigns a firewall mark to each check that goes to a virtual
// service's address, and returns the virtual services that carry these checks.
//
// The mark is a hash of the virtual service, the real server and the index of the
// check, so that it is the same after a reload, after a restart and on another
// director. If two checks get the same mark, the later one in sorted order takes the
// next free one. With a thousand checks this happens in four of ten configurations.
func checkServices(cfg *Config) table.State {
	type checked struct {
		pair table.Pair
		i    int // index of the check
		real *Real
		spec *checker.Spec
	}
	var all []checked
	for _, v := range cfg.Virtuals {
		for i := range v.Reals {
			real := &v.Reals[i]
			pair := table.Pair{Service: v.Service.ServiceKey, Real: real.Addr}
			if real.Check.Via.IsValid() {
				all = append(all, checked{pair, 0, real, real.Check})
			}
			for j := range real.Further {
				if spec := &real.Further[j].Spec; spec.Via.IsValid() {
					all = append(all, checked{pair, j + 1, real, spec})
				}
			}
		}
	}
	slices.SortFunc(all, func(a, b checked) int { return cmp.Or(cmp.Compare(a.i, b.i), a.pair.Compare(b.pair)) })
	out := make(table.State, len(all))
	taken := make(map[uint32]bool, len(all))
	for _, c := range all {
		mark := markOf(c.pair, c.i)
		for taken[mark] {
			mark = (mark + 1) % CheckMarks
		}
		taken[mark] = true
		spec := c.spec
		spec.Mark = cfg.Director.CheckMarks + mark
		key := table.ByMark(c.pair.Service.Family, spec.Mark)
		service := table.Service{ServiceKey: key, Scheduler: "rr"}
		if spec.Datagrams() { // without an entry for the connection: another check may use the same client port later
			service.Flags = table.OnePacket
		}
		out[key] = table.Entry{
			Service: service.Normal(),
			Reals: map[netip.AddrPort]table.Real{
				spec.Via: {Addr: spec.Via, Forward: c.real.Forward, Weight: 1, Tunnel: c.real.Tunnel},
			},
		}
	}
	return out
}

func markOf(p table.Pair, check int) uint32 {
	h := fnv.New32a()
	h.Write([]byte(p.String()))
	if check > 0 {
		h.Write([]byte{byte(check)})
	}
	return h.Sum32() % CheckMarks
}
