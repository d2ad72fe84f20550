package keepalived

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/convert"
)

// directors writes join. The file may name no director at all, because VRRP
// finds its peers by multicast.
func (c *cluster) directors() {
	var known []netip.Addr
	count := 2
	if len(c.opts.Directors) == 0 {
		own, from := c.sources()
		peers, peersFrom := c.peers()
		c.t.Comment(slices.Concat(from.comments(), peersFrom.comments())...)
		known = c.oneFamily(c.instances[0], append(own, slices.DeleteFunc(peers, func(a netip.Addr) bool { return slices.Contains(own, a) })...))
		if len(own) == 0 {
			count = max(len(known)+1, 2)
		}
	}
	taken := slices.Concat(c.vips, slices.Collect(maps.Keys(c.virtuals)))
	c.opts.Join(c.t, known, count, taken, func(format string, args ...any) { c.noteDropped(c.instances[0], format, args...) })
}

// peers returns the addresses of the other directors.
func (c *cluster) peers() (list []netip.Addr, from *node) {
	first := c.instances[0]
	for _, n := range c.instances {
		for _, block := range n.all("unicast_peer") {
			if n == first {
				from = block
			}
			for _, p := range block.body {
				a, ok := c.director(p, p.key())
				switch {
				case !ok || slices.Contains(list, a):
				case n != first && len(list) > 0:
					c.noteDropped(p, "ipvsd uses one address of each director; join has those of the first vrrp_instance")
				default:
					list = append(list, a)
				}
			}
		}
	}
	return list, from
}

// oneFamily removes the addresses that have another family than the first one.
func (im *importer) oneFamily(n *node, list []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(list, func(a netip.Addr) bool {
		other := a.Is6() != list[0].Is6()
		if other {
			im.noteDropped(n, "%s has a different address family than the other directors' addresses, so it isn't in join", a)
		}
		return other
	})
}

// sources returns this director's own address. It returns several if
// conditional lines set a different address on each director.
func (c *cluster) sources() (list []netip.Addr, from *node) {
	for _, n := range c.instances {
		for _, s := range n.all("unicast_src_ip", "mcast_src_ip") {
			a, ok := c.director(s, s.arg(0))
			switch {
			case !ok || slices.Contains(list, a):
			case len(list) == 0 || s.cond != "" && from.cond != "":
				list = append(list, a)
				if from == nil {
					from = s
				}
			default:
				c.noteDropped(s, "ipvsd uses one address of each director; join has the one in line %d", from.Line)
			}
		}
	}
	return list, from
}

// director reads the address of a director.
func (c *cluster) director(n *node, text string) (netip.Addr, bool) {
	a, err := netip.ParseAddr(text)
	a = a.Unmap()
	why := ""
	switch {
	case err != nil:
		why = "is not an address"
	case !convert.DirectorAddress(a):
		why = "can't be a director's address"
	case c.virtuals[a] != nil || slices.Contains(c.vips, a):
		why = "is a VIP, not a director's own address"
	default:
		return a, true
	}
	c.Dropped(n.Position, "%s: %q %s", n.key(), text, why)
	return a, false
}
