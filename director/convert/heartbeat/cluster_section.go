package heartbeat

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// Priorities of the node that haresources prefers, and of the others.
const (
	high = 150
	low  = 100
)

// cluster writes [cluster] and the tables below it, [[group]] and [[vip]].
func (im *importer) cluster() {
	if im.first.Line == 0 {
		return
	}
	vips := im.vips()
	t := im.doc.Table("cluster")
	t.Comment(im.comments...)
	members := im.directors(t, vips)
	im.furtherPaths()
	t.Set("key_file", "/etc/ipvsd/cluster.key").Note("the same on all directors; \"ipvsd cluster keygen -o FILE\" writes it")
	failback := cmp.Or(im.failback, &line{words: []string{"auto_failback", "on"}})
	word := strings.ToLower(failback.arg(0))
	on := slices.Contains([]string{"on", "yes", "y", "true", "1", "legacy"}, word)
	if !on && !slices.Contains([]string{"off", "no", "n", "false", "0"}, word) {
		im.Dropped(failback.Position, "%s: %q is neither on nor off; check preempt in the output", failback.words[0], failback.arg(0))
	}
	back := on == (failback.words[0] == "auto_failback") // the other one is nice_failback
	im.priority(t, back)
	im.profile(t)
	t.Move(&failback.Comments, "preempt", back)
	if name := im.defaultInterface(); name != "" {
		t.Set("interface", name)
	}
	im.witnesses(t, append(members, vips...))
	im.sync(t)
}

// vips writes the [[vip]] tables and returns their addresses.
func (im *importer) vips() []netip.Addr {
	var list []netip.Addr
	for i := range im.moves {
		m := &im.moves[i]
		for j := range m.vips {
			a := &m.vips[j]
			if a.bad == "" && slices.Contains(list, a.ip.Addr()) {
				a.bad = fmt.Sprintf("%s is listed twice", a.ip.Addr())
			}
			t := im.doc.Array("vip")
			t.Move(&m.l.Comments, "address", a.text)
			if a.iface != "" {
				t.Set("interface", a.iface)
			}
			if a.bad != "" {
				im.Dropped(m.l.Position, "%s; it is in the output as a comment", a.bad)
				t.Disable()
				continue
			}
			t.Set("address", a.ip.String())
			list = append(list, a.ip.Addr())
			if a.label != "" {
				if problem := convert.AddToVIP(t, "label", a.label); problem != "" {
					im.Dropped(m.l.Position, "label %s: %s", a.label, problem)
				}
			}
		}
	}
	return list
}

// defaultInterface returns the interface of the first VIP, unless a VIP names none. heartbeat then chooses by the routes,
// and so does a director, but only if [cluster] has no interface.
func (im *importer) defaultInterface() (name string) {
	for _, m := range im.moves {
		for _, a := range m.vips {
			if a.iface == "" {
				return ""
			}
			name = cmp.Or(name, a.iface)
		}
	}
	return name
}

// directors writes join and returns the addresses of the directors.
func (im *importer) directors(t *emit.Table, vips []netip.Addr) []netip.Addr {
	taken := slices.Clone(vips)
	for _, p := range im.pings {
		taken = append(taken, p.addr)
	}
	var known []netip.Addr
	if len(im.opts.Directors) == 0 {
		known = im.peers(vips)
		if len(known) == 0 {
			known = im.resolved(vips)
		}
	}
	return im.opts.Join(t, known, max(len(im.nodes), 2), taken, func(format string, args ...any) {
		im.Dropped(im.first, format, args...)
	})
}

// peers returns the addresses of the ucast lines. It uses only the first
// interface that has some, because heartbeat may reach the same node over
// several interfaces.
func (im *importer) peers(vips []netip.Addr) (list []netip.Addr) {
	iface := ""
	for _, p := range im.paths {
		switch {
		case !p.addr.IsValid():
			continue
		case slices.Contains(vips, p.addr):
			im.Dropped(p.l.Position, "ucast: %s is a VIP, not a director's own address", p.addr)
		case len(list) > 0 && (p.iface != iface || p.addr.Is6() != list[0].Is6()):
			im.Dropped(p.l.Position, "ucast: ipvsd uses one address of each director; join has those on %s", iface)
		case !slices.Contains(list, p.addr):
			list, iface = append(list, p.addr), p.iface
		}
	}
	return list
}

// furtherPaths adds a note for each path on another interface than the first, unless its line has a note about that already.
func (im *importer) furtherPaths() {
	for _, p := range im.paths {
		first := im.paths[0].iface
		noted := slices.ContainsFunc(im.Notes, func(n convert.Note) bool { return n.File == p.l.File && n.Line == p.l.Line })
		if p.iface == first || (noted && p.addr.IsValid()) {
			continue
		}
		im.Info(p.l.Position, "%s: heartbeat has paths on both %s and %s; ipvsd uses one address of each director, the one in join. "+
			"See \"When the active director loses one network\" in docs/cluster.md", p.l.words[0], first, p.iface)
	}
}

// resolved returns the addresses of the nodes' names, if all of them can be
// resolved.
func (im *importer) resolved(vips []netip.Addr) []netip.Addr {
	var list []netip.Addr
	for _, name := range im.nodes {
		a, err := im.opts.LookupHost(name, false)
		if err != nil || !convert.DirectorAddress(a) || !a.Is4() || slices.Contains(vips, a) || slices.Contains(list, a) {
			return nil
		}
		list = append(list, a)
	}
	if len(list) < 2 {
		return nil
	}
	im.Info(im.first, "join has the addresses that the nodes' names have now on this machine")
	return list
}

// priority writes the priority of the first node that haresources prefers, and a
// [[group]] for the addresses of each other one. If all addresses prefer the same
// node and don't return to it, no priority is needed.
func (im *importer) priority(t *emit.Table, back bool) {
	var nodes []string // that haresources prefers
	for _, m := range im.moves {
		if len(m.vips) > 0 && !slices.Contains(nodes, m.node) {
			nodes = append(nodes, m.node)
		}
	}
	if len(nodes) == 0 || len(nodes) == 1 && !back {
		return
	}
	self := nodes[0]
	t.Set("priority", high).Note(fmt.Sprintf("the VIPs return to %s if the other directors have priority %d", self, low))
	if len(nodes) == 1 {
		im.Info(im.first, "haresources prefers %s: to keep that, write priority = %d in [cluster] of the other directors", self, low)
	}
	names := make(map[string]bool)
	for _, node := range nodes[1:] {
		var vips []netip.Addr
		var at line
		for _, m := range im.moves {
			for _, a := range m.vips {
				if m.node == node && a.bad == "" {
					vips, at = append(vips, a.ip.Addr()), m.l
				}
			}
		}
		if len(vips) == 0 {
			continue
		}
		g := convert.AddGroup(&im.doc, names, node, vips)
		if g == nil {
			im.Dropped(at.Position, convert.TooManyGroups)
			continue
		}
		g.Set("priority", low).Note(fmt.Sprintf("write %[2]d on %[1]s", node, high))
		im.Dropped(at.Position, "haresources prefers %[1]s for some VIPs: on %[1]s write priority = %[2]d in their [[group]], "+
			"and %[3]d in [cluster]", node, high, low)
	}
}

// profile writes the profile that suits deadtime, whose default is 30 s.
func (im *importer) profile(t *emit.Table) {
	l := im.deadtime
	if l == nil {
		return
	}
	text := l.arg(0)
	if strings.Trim(text, "0123456789.") == "" {
		text += "s"
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		im.Dropped(l.Position, "deadtime: %q is not a duration", l.arg(0))
	} else if p := convert.Profile(t, d, 30*time.Second); p != "" {
		t.Move(&l.Comments, "profile", p)
	} else {
		im.Unneeded(l.Position, l.words[0])
	}
	t.Comment(l.Take()...)
}

// witnesses writes the machines that heartbeat pinged. With three or more
// directors the majority decides and needs no witnesses; the machines then
// become tracked gateways, whose failure lowers the priority of a single
// director.
func (im *importer) witnesses(t *emit.Table, taken []netip.Addr) {
	var list []string
	for _, p := range im.pings {
		if slices.Contains(taken, p.addr) {
			im.Dropped(p.l.Position, "%s: %s is a director's own address or a VIP, so it can't be a witness", p.l.words[0], p.addr)
			continue
		}
		if len(im.nodes) > 2 {
			if p.l.words[0] == "ping_group" {
				im.Info(p.l.Position, "ping_group: ipvsd counts each of these hosts separately; heartbeat counts the group as reachable while one host answers")
			}
			track := t.Array("track")
			track.Comment(p.l.Take()...)
			track.Set("gateway", p.addr.String())
			continue
		}
		t.Comment(p.l.Take()...)
		list = append(list, p.addr.String())
	}
	if len(list) > 0 {
		t.Set("witnesses", list)
	}
}

func (im *importer) sync(t *emit.Table) {
	if !slices.ContainsFunc(im.moves, func(m resourceGroup) bool { return m.sync }) {
		im.opts.DefaultSync(t, "LVSSyncDaemonSwap", &im.Notes, im.first)
		return
	}
	t.Table("sync").Set("enabled", true)
	im.Info(im.first, "LVSSyncDaemonSwap uses sync id 0, and ipvsd uses 1: a standby with ipvsd gets no connections from heartbeat's "+
		"director, so that failover breaks them; switch in place (docs/switch.md), or restart the old master daemon with --syncid 1")
}
