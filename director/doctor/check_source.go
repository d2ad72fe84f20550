package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

const sourceCheck = "check-source"

// checkFromVIP is a real server with dr or tun whose health check has a VIP as its source.
type checkFromVIP struct {
	checker.Source
	real netip.Addr
	link string
}

// readCheckSources finds the VIPs from which all checks fail. A real server with a REDIRECT rule does answer them.
func (f *Facts) readCheckSources() {
	type server struct{ virtual, addr string }
	states, silent, anyDown := map[server]string{}, map[server]bool{}, false
	for _, v := range f.running {
		for _, r := range v.Reals {
			states[server{v.Name, r.Address}] = r.State
			silent[server{v.Name, r.Address}] = r.Check.Last != nil && r.Check.Last.NoAnswer
			anyDown = anyDown || r.State == status.StateDown
		}
	}
	if !anyDown {
		return
	}
	vips, answered := f.config().DirectVIPs(), map[netip.Addr]bool{}
	addrs := sync.OnceValue(func() []host.Addr { list, _ := host.ReadAddrs(); return list })
	for _, v := range f.config().Virtuals {
		for _, r := range v.Reals {
			source, replaceable := sourceOf(r, vips, addrs)
			if !source.VIP.IsValid() || replaceable && !source.Alone {
				continue
			}
			key := server{v.Name, r.Addr.String()}
			state := states[key]
			answered[source.VIP] = answered[source.VIP] || state == status.StateUp
			known := slices.ContainsFunc(f.checksFromVIP, func(c checkFromVIP) bool { return c.VIP == source.VIP })
			if state == status.StateDown && !known && (silent[key] || !replaceable) {
				f.checksFromVIP = append(f.checksFromVIP, checkFromVIP{source, r.Addr.Addr(), f.linkTo(r.Addr.Addr()).Name})
			}
		}
	}
	f.checksFromVIP = slices.DeleteFunc(f.checksFromVIP, func(c checkFromVIP) bool { return answered[c.VIP] })
}

// sourceOf returns the source of a real server's checks if that is a VIP, and whether the director also tries another.
func sourceOf(r config.Real, vips checker.VIPs, addrs func() []host.Addr) (_ checker.Source, replaceable bool) {
	sendsPackets := func(s checker.Spec) bool { return s.Type.Checked() && s.Type != checker.File && !s.Source.IsValid() }
	if r.Forward == table.NAT || !r.AnyCheck(sendsPackets) {
		return checker.Source{}, false
	}
	source := vips.Source(r.Addr.Addr(), addrs)
	isExternal := r.AnyCheck(func(s checker.Spec) bool { return s.Type == checker.External })
	return source, source.Other.IsValid() && r.Avoids(vips) != nil && !isExternal
}

func checksFromVIP(f *Facts) (out []Finding) {
	for _, c := range f.checksFromVIP {
		x := Finding{
			Object: c.VIP.String(),
			Reason: fmt.Sprintf("the kernel takes this VIP as the source of health checks, and real servers such as %s are down: "+
				"a server that has the VIP can't answer packets from it", c.real),
		}
		switch {
		case !c.Other.IsValid():
			x.Fix = fmt.Sprintf("give %s an address of its own, from which %s can be reached", c.link, c.real)
		case c.Alone:
			x.Fix = fmt.Sprintf("give %s an address of its own in the subnet of this VIP", c.link)
		case c.VIP.Is6():
			x.Fix = fmt.Sprintf("ip addrlabel add prefix %s label 99\n# repeat that at each boot; with Pacemaker, set lvs_ipv6_addrlabel=true", c.VIP)
		default:
			x.Fix = fmt.Sprintf("give the route to %s the option \"src %s\", also in the network configuration", c.real, c.Other)
		}
		out = append(out, x)
	}
	return out
}
