package keepalived

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// cluster has the VRRP configuration.
type cluster struct {
	*importer
	global, instances, syncs, scripts, processes []*node

	t     *emit.Table
	iface string // default interface for addresses
	vips  []netip.Addr
	units []*failoverUnit

	grouped bool // several units have addresses, and move separately

	written []writtenVIP
}

// failoverUnit is a set of VRRP instances that move together: those of a sync
// group, or a single one.
type failoverUnit struct {
	name      string
	instances []*node
	sync      *node // nil for a single instance
	priority  int64
	vips      []netip.Addr
	group     string // name of its [[group]]; "": it has none
}

// write writes [cluster], [[vip]] and [[group]].
func (c *cluster) write() {
	if len(c.instances) == 0 {
		for _, n := range slices.Concat(c.syncs, c.scripts, c.processes) {
			c.noteDropped(n, "there is no vrrp_instance; not imported")
		}
		return
	}
	c.t = c.doc.Table("cluster")
	first := c.instances[0]
	for _, n := range c.global {
		c.leftover = append(c.leftover, n.allComments()...)
	}
	c.t.Comment(first.comments()...)
	c.iface = c.interfaceOf(first.last("interface"))
	if c.iface == "" {
		c.iface = c.defaultInterface()
	}
	c.readUnits()
	c.writeVIPs()
	others := maps.Clone(c.virtuals)
	for _, a := range c.vips {
		delete(others, a)
	}
	for _, n := range others {
		c.Dropped(n.Position, "this address is in no virtual_ipaddress, but ipvsd makes it a VIP that only the active director has; "+
			"if it is a director's own address, give the service a different one; "+
			"otherwise remove it from the directors' network configuration")
	}
	c.electionVIP()
	c.routesAndRules()
	c.directors()
	c.t.Set("key_file", "/etc/ipvsd/cluster.key").Note("the same on all directors; \"ipvsd cluster keygen -o FILE\" writes it")
	c.authentication()
	tracks := c.tracks()
	c.priorities(tracks)
	c.profile()
	c.preempt()
	set(c.t, first.last("interface"), "interface", c.iface)
	c.sync()
	c.hooks()
	c.roleMail()
	c.writeTracks(tracks)
	c.noteLightTracks(tracks)
	c.noteUnusedVRRP()
	for _, n := range slices.Concat(c.instances, c.syncs, c.scripts, c.processes) {
		c.t.Comment(n.allComments()...)
	}
}

// noteUnusedVRRP adds notes about VRRP settings that are not converted.
func (c *cluster) noteUnusedVRRP() {
	kept := syncKept
	for _, n := range c.instances {
		c.dropRest(n, instanceKept, instanceWords)
		kept += " " + n.arg(0)
	}
	for _, n := range c.syncs {
		c.dropRest(n, kept, instanceWords)
	}
}

// authentication removes the VRRP password, which the cluster key replaces.
func (c *cluster) authentication() {
	for _, n := range c.instances {
		if a := n.last("authentication"); a != nil {
			a.allComments() // removes the comments, which may also contain a password
			c.unneeded(a, a.key())
		}
	}
}

// readUnits groups the instances that move together.
func (c *cluster) readUnits() {
	of := make(map[string]*failoverUnit)
	for _, s := range c.syncs {
		u := &failoverUnit{name: s.arg(0), sync: s}
		for i, group := range s.all("group") {
			if i > 0 || !group.block {
				c.noteDropped(group, "keepalived reads one list between { and }, and ignores this line; so does the output")
				continue
			}
			for _, line := range group.body {
				for _, name := range line.words {
					if other := of[name]; other != nil && other != u {
						c.noteDropped(s, "%s is in %s already, so keepalived ignores it here; so does the output", name, other.name)
						continue
					}
					of[name] = u
				}
			}
		}
		for _, member := range s.body { // syntax of keepalived 1
			if len(member.words) == 1 && !member.block {
				of[member.key()] = u
			}
		}
	}
	for _, n := range c.instances {
		u := of[n.arg(0)]
		if u == nil {
			u = &failoverUnit{name: n.arg(0)}
			of[n.arg(0)] = u
		}
		if slices.ContainsFunc(u.instances, func(o *node) bool { return o.arg(0) == n.arg(0) }) {
			c.noteDropped(n, "keepalived ignores a second %s; in the output both move together: rename or remove it", n.arg(0))
		}
		priority := c.priorityOf(n)
		if len(u.instances) == 0 {
			u.priority = priority
			c.units = append(c.units, u)
		} else if priority != u.priority {
			c.noteDropped(cmp.Or(n.last("priority"), n), "the instances of a sync group move together; the output has the priority of the first one, %d, for all", u.priority)
		}
		u.instances = append(u.instances, n)
	}
}

// priorityOf returns an instance's priority, with keepalived's defaults.
func (ns *notes) priorityOf(n *node) int64 {
	p := n.last("priority")
	switch {
	case p != nil:
		return ns.number(p, 0, 100, 1, 255)
	case isMaster(n):
		return 255
	}
	return 100
}

// isMaster reports whether the initial state of an instance is MASTER.
func isMaster(n *node) bool {
	return n.last("state").arg(0) == "MASTER"
}

// priorities writes the cluster's priority and the groups.
// In keepalived a successful track can add to the priority. ipvsd
// has only tracks that subtract when they fail, so the sum is added to the
// priority here.
func (c *cluster) priorities(tracks []track) {
	var bonus int64
	for _, t := range tracks {
		bonus += t.bonus
	}
	raised := func(p int64) int64 { return min(p+bonus, 255) }
	units := slices.DeleteFunc(slices.Clone(c.units), func(u *failoverUnit) bool { return len(u.vips) == 0 })
	first := c.units[0]
	if len(units) > 0 {
		first = units[0]
	}
	set(c.t, first.instances[0].last("priority"), "priority", raised(first.priority))
	if bonus > 0 {
		c.t.Get("priority").Note(fmt.Sprintf("%d, plus %d that keepalived adds while no tracked condition fails", first.priority, bonus))
	}
	if c.grouped = len(units) > 1; c.grouped {
		c.writeGroups(units, raised)
	}
	for _, u := range c.units {
		if u.group == "" && u.priority != first.priority {
			c.noteDropped(u.instances[0], "it has no [[group]] in the output, so it gets the priority in [cluster]")
		}
	}
}

// writeGroups writes a [[group]] for each unit. All directors need the same groups, but their files may have other
// priorities, names and orders of the instances. So only the addresses decide about name and order.
func (c *cluster) writeGroups(units []*failoverUnit, raised func(priority int64) int64) {
	for _, u := range units {
		slices.SortFunc(u.vips, netip.Addr.Compare)
	}
	slices.SortFunc(units, func(a, b *failoverUnit) int { return a.vips[0].Compare(b.vips[0]) })
	names := make(map[string]bool)
	for _, u := range units {
		g := convert.AddGroup(&c.doc, names, "vip-"+u.vips[0].String(), u.vips, u.sync.comments()...)
		if g == nil {
			c.noteDropped(u.instances[0], "there are too many groups; the VIPs of the remaining instances move together")
			continue
		}
		u.group, _ = g.Get("name").Note(u.name).Value().(string)
		set(g, u.instances[0].last("priority"), "priority", raised(u.priority))
	}
}

// profile writes the profile that suits advert_int. keepalived replaces a director that
// is silent for at least three times as long.
func (c *cluster) profile() {
	var standard *node // it counts only if no instance needs another profile
	for _, n := range c.instances {
		if a := n.last("advert_int"); a != nil {
			switch p := convert.Profile(c.t, 3*c.timer(a, time.Second), 3*time.Second); {
			case p == "":
				c.unneeded(a, a.key())
			case p == "standard":
				standard = cmp.Or(standard, a)
			case c.t.Get("profile") == nil:
				set(c.t, a, "profile", p)
			}
		}
	}
	if standard != nil && c.t.Get("profile") == nil {
		set(c.t, standard, "profile", "standard")
	}
}

// preempt writes whether a director with a higher priority takes over, which is
// keepalived's default.
func (c *cluster) preempt() {
	first := c.instances[0]
	no, d := c.preemption(first)
	set(c.t, no, "preempt", no == nil)
	if d != nil {
		set(c.t, d, "preempt_delay", c.timer(d, 0))
	}
	for _, n := range c.instances[1:] {
		ownNo, own := c.preemption(n)
		if (ownNo == nil) != (no == nil) {
			c.noteDropped(n, "ipvsd has one preempt setting for all VIPs; the output has that of the first vrrp_instance")
		}
		if own != nil && own.arg(0) != d.arg(0) {
			c.noteDropped(own, "ipvsd has one value for all VIPs; the output has that of the first vrrp_instance")
		}
	}
}

// preemption returns nopreempt and preempt_delay of an instance. Each is nil if it has no effect in keepalived.
func (c *cluster) preemption(n *node) (no, delay *node) {
	if last := n.last("nopreempt", "preempt"); last != nil && last.key() == "nopreempt" {
		no = last
	}
	delay = n.last("preempt_delay")
	ignore := func(statement *node, why string) *node {
		if statement != nil {
			c.note(statement, "keepalived ignores it %s; so does the output", why)
		}
		return nil
	}
	if isMaster(n) {
		return ignore(no, "with state MASTER"), ignore(delay, "with state MASTER")
	}
	if c.priorityOf(n) == 255 {
		no = ignore(no, "with priority 255")
		if n.last("state") == nil {
			delay = ignore(delay, "with priority 255 and no state")
		}
	}
	switch {
	case delay == nil:
	case no != nil:
		c.unneeded(delay, delay.key())
		delay = nil
	case c.isStrict(n):
		delay = ignore(delay, "in strict mode")
	case c.timer(delay, 0) > 1000*time.Second:
		delay = ignore(delay, "above 1000 s")
	}
	return no, delay
}

// isStrict reports whether an instance is in keepalived's strict mode.
func (c *cluster) isStrict(n *node) bool {
	if own := n.last("strict_mode"); own != nil {
		return enabled(own)
	}
	return slices.ContainsFunc(c.global, func(g *node) bool { return g.last("vrrp_strict") != nil })
}

// electionVIP writes a [[vip]] if the file has no address, for example because
// a script moves it through the API of a cloud. Without a virtual address the
// directors elect none of them, and no hook runs.
func (c *cluster) electionVIP() {
	if len(c.doc.Arrays("vip")) > 0 || len(c.virtuals) > 0 {
		return
	}
	a := convert.Example(false, nil)
	c.vips = append(c.vips, a)
	t := c.doc.Array("vip")
	t.Set("address", a.String()+"/32").Note("any unused address; the election needs one, and clients never see it")
	t.Set("interface", "lo")
	c.written = append(c.written, writtenVIP{addr: a, table: t})
}

// writeVIPs writes the [[vip]] tables.
func (c *cluster) writeVIPs() {
	seen := make(map[netip.Addr]int)
	for _, u := range c.units {
		for _, n := range u.instances {
			above := n.comments() // the comments of the first instance are above [cluster]
			iface := c.interfaceOf(n.last("interface"))
			for _, block := range n.all("virtual_ipaddress", "virtual_ipaddress_excluded") {
				family := familyOf(n, block)
				for i, e := range block.body {
					if i == 0 {
						e.Above = slices.Concat(above, block.comments(), e.Above)
						above = nil
					}
					c.vip(u, e, iface, family, seen)
				}
			}
			n.Above = above
		}
	}
}

// familyOf returns the length in bits of the addresses that keepalived accepts in a block of an instance, or 0 for any.
// The first address of the instance decides.
func familyOf(instance, block *node) int {
	if block.key() != "virtual_ipaddress" {
		return 0
	}
	for _, n := range instance.all("native_ipv6", "unicast_src_ip", "mcast_src_ip", "mcast_dst_ip", "unicast_peer", "virtual_ipaddress") {
		if n.key() == "native_ipv6" {
			return 128
		}
		texts := []string{n.arg(0)}
		for _, e := range n.body {
			texts = append(texts, e.key())
		}
		for _, text := range texts {
			host, _, _ := strings.Cut(text, "/")
			if a, err := netip.ParseAddr(host); err == nil {
				return a.BitLen()
			}
		}
	}
	return 0
}

// vip writes one address, such as "192.0.2.10/24 brd 192.0.2.255 dev eth1 label
// eth1:1".
func (c *cluster) vip(u *failoverUnit, e *node, iface string, family int, seen map[netip.Addr]int) {
	label := ""
	for i := 0; i+1 < len(e.words); i++ {
		switch w, value := e.arg(i), e.arg(i+1); w {
		case "-nodad", "nodad", "home", "no_track", "autojoin", "mngtmpaddr":
			continue
		case "use_vmac":
			c.Dropped(e.Position, "%s: %s", w, noVirtualMAC)
			continue
		case "noprefixroute":
			if _, bits, _ := strings.Cut(e.key(), "/"); bits != "" && bits != "32" && bits != "128" {
				c.noteDropped(e, "noprefixroute: ipvsd adds the route to the subnet if there is none; "+
					"to avoid that, write the address without /%s", bits)
			}
			continue
		case "dev":
			name, _, alias := strings.Cut(value, ":")
			if iface = cmp.Or(c.interfaceName(e, name), iface); alias {
				label = cmp.Or(label, value)
			}
		case "label":
			label = value
		case "preferred_lft":
			if value != "0" && strings.Contains(e.key(), ":") {
				c.noteDropped(e, "preferred_lft %s: the director's own connections don't use an IPv6 VIP as their source; "+
					"to change that, add a route with src to routes in the [[vip]]", value)
			}
		case "peer":
			c.noteDropped(e, "peer %s: ipvsd sets no peer addresses", value)
		case "scope":
			if value != "global" {
				c.noteDropped(e, "scope %s: ipvsd always uses scope global", value)
			}
		case "brd", "broadcast", "track_group": // the broadcast address follows from the prefix
		default:
			c.noteDropped(e, "unknown parameter %q", w)
			continue
		}
		i++ // the value
	}
	t := c.doc.Array("vip")
	set(t, e, "address", e.key())
	t.Set("interface", cmp.Or(iface, c.iface))
	host, mask, _ := strings.Cut(e.key(), "/")
	prefix, why := convert.VIP(host, mask)
	a := prefix.Addr()
	if line := seen[a]; why == "" && line != 0 {
		why = fmt.Sprintf("the same address as in line %d", line)
	}
	if why == "" && family != 0 && a.BitLen() != family {
		why = "keepalived ignores it, because an instance is either IPv4 or IPv6; to use it, move it to virtual_ipaddress_excluded"
	}
	if why != "" {
		c.noteDropped(e, "%s; it is in the output as a comment", why)
		t.Disable()
		return
	}
	t.Set("address", prefix.String())
	seen[a] = e.Line
	c.vips = append(c.vips, a)
	u.vips = append(u.vips, a)
	c.written = append(c.written, writtenVIP{a, t, u})
	if label == "" {
		return
	}
	if problem := convert.AddToVIP(t, "label", label); problem != "" {
		c.noteDropped(e, "label %s: %s", label, problem)
	}
}

// defaultInterface returns keepalived's default interface: the one of global_defs, or eth0.
func (c *cluster) defaultInterface() string {
	for _, n := range c.global {
		if name := c.interfaceOf(n.last("default_interface")); name != "" {
			return name
		}
	}
	return "eth0"
}
