package keepalived

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// writtenVIP is a [[vip]] of the output.
type writtenVIP struct {
	addr  netip.Addr
	table *emit.Table
	unit  *failoverUnit
}

// routesAndRules writes virtual_routes and virtual_rules. They belong to an instance,
// and in ipvsd to one of the addresses that move with it.
func (c *cluster) routesAndRules() {
	ofUnit, byAddr := make(map[*failoverUnit][]writtenVIP), make(map[netip.Addr]writtenVIP)
	for _, v := range c.written {
		ofUnit[v.unit] = append(ofUnit[v.unit], v)
		byAddr[v.addr] = v
	}
	for _, u := range c.units {
		own := ofUnit[u]
		for _, n := range u.instances {
			for _, block := range n.all("virtual_routes", "virtual_rules") {
				vips := own
				switch {
				case len(block.body) == 0 || len(own) > 0:
				case len(c.written) == 0:
					c.noteDropped(block, "in ipvsd they belong to a VIP, and this file has none; add them to a [[vip]]")
					continue
				default:
					vips = c.written[:1]
					c.note(block, "in ipvsd they belong to a VIP; the output has them in the [[vip]] of %s", vips[0].addr)
				}
				for _, e := range block.body {
					c.routeOrRule(block, e, vips, byAddr)
				}
			}
		}
	}
}

// routeOrRule writes one entry to the VIP that it names, or else to the first one of its IP version.
func (c *cluster) routeOrRule(block, e *node, vips []writtenVIP, byAddr map[netip.Addr]writtenVIP) {
	key := strings.TrimPrefix(block.key(), "virtual_")
	words, ipv6 := c.ipWords(block, e)
	vip := vips[max(slices.IndexFunc(vips, func(v writtenVIP) bool { return v.addr.Is6() == ipv6 }), 0)]
	for _, w := range words {
		if named, ok := byAddr[addressIn(w)]; ok && named.unit == vip.unit {
			vip = named
			break
		}
	}
	// An entry without an address would get the IP version of its VIP.
	if vip.addr.Is6() != ipv6 && !slices.ContainsFunc(words, func(w string) bool { return addressIn(w).IsValid() }) {
		all := map[bool]string{false: "0.0.0.0/0", true: "::/0"}[ipv6]
		if at := slices.IndexFunc(words, func(w string) bool { return w == "default" || w == "all" }); at >= 0 {
			words[at] = all
		} else if key == "rules" {
			words = slices.Insert(words, 0, "from", all)
		}
	}
	vip.table.Comment(slices.Concat(block.comments(), e.comments())...)
	if problem := convert.AddToVIP(vip.table, key, strings.Join(words, " ")); problem != "" {
		c.Dropped(e.Position, "%s: %s; it is in the output as a comment", block.key(), problem)
	}
}

// ipWords returns an entry in the words of ip(8), and its IP version.
func (c *cluster) ipWords(block, e *node) (words []string, ipv6 bool) {
	route := block.key() == "virtual_routes"
	for i := 0; i < len(e.words); i++ {
		w := e.words[i]
		ipv6 = ipv6 || addressIn(w).Is6()
		switch {
		case i > 0 && slices.Contains([]string{"dev", "iif", "oif", "table", "lookup"}, e.words[i-1]): // a name
		case w == "inet", w == "inet6", w == "add":
			ipv6 = ipv6 || w == "inet6"
			continue
		case w == "no_track":
			c.Info(e.Position, "%s: no_track: ipvsd adds it again if another program removes it", block.key())
			continue
		case (w == "protocol" || w == "proto") && i+1 < len(e.words):
			i++
			c.Dropped(e.Position, "%s: %s %s: ipvsd's routes and rules have protocol 118; change the filters that select them",
				block.key(), w, e.words[i])
			continue
		case w == "default6":
			w, ipv6 = "default", true
		case w == "any", w == "all" && route:
			w = "default"
		case w == "gw":
			w = "via"
		case w == "universe":
			w = "global"
		case route && w == "oif":
			w = "dev"
		case route && (w == "priority" || w == "preference"):
			w = "metric"
		}
		words = append(words, w)
	}
	return words, ipv6
}

// addressIn returns the address in a word that is an address or a prefix.
func addressIn(word string) netip.Addr {
	host, _, _ := strings.Cut(word, "/")
	a, _ := netip.ParseAddr(host)
	return a
}
