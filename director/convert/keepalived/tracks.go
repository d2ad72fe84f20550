package keepalived

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/director/convert"
)

type track struct {
	n, script *node // n refers to the track, script defines it
	iface     string
	command   []string
	process   string // name of a program, instead of command
	weight    int64
	bonus     int64 // what keepalived adds to the priority while the track succeeds
}

// name identifies a track in the same way as director/config does.
func (t track) name() string {
	return t.iface + " " + t.process + " " + strings.Join(t.command, " ")
}

// tracks reads the tracks of all instances and sync groups. In ipvsd they apply
// to the whole director.
func (c *cluster) tracks() []track {
	defined := make(map[string]*node) // by keyword and name
	for _, n := range slices.Concat(c.scripts, c.processes) {
		defined[n.key()+" "+n.arg(0)] = n
	}
	var list []track
	used := make(map[*node]bool)
	for _, n := range slices.Concat(c.syncs, c.instances) {
		for _, e := range n.entries("track_interface") {
			if name := c.interfaceName(e, e.key()); name != "" {
				list = c.addTrack(list, n, track{n: e, iface: name}, 0)
			}
		}
		for _, k := range []struct {
			block, keyword string
			weight         int64 // keepalived's default
			read           func(n *node) (track, bool)
		}{
			{"track_script", "vrrp_script", 0, c.script},
			{"track_process", "vrrp_track_process", 1, c.process},
		} {
			for _, e := range n.entries(k.block) {
				d := defined[k.keyword+" "+e.key()]
				if d == nil {
					c.noteDropped(e, "there is no %s of that name", k.keyword)
					continue
				}
				used[d] = true
				if d.order > n.order {
					c.noteDropped(e, "its %s is defined after %s, so keepalived ignores it; so does the output", k.keyword, n.arg(0))
					continue
				}
				weight, ok := c.trackWeight(d.last("weight"), 0, k.weight)
				if !ok {
					continue
				}
				if t, ok := k.read(d); ok {
					t.n, t.script = e, d
					list = c.addTrack(list, n, t, weight)
				}
			}
		}
	}
	for _, n := range slices.Concat(c.scripts, c.processes) {
		if !used[n] {
			c.noteDropped(n, "no vrrp_instance tracks it; not imported")
		} else if !c.allTrack(trackedIn[n.key()], n.arg(0)) {
			c.noteDropped(n, notAllTrack)
		}
	}
	for _, t := range list {
		if text := convert.SignalsProcess(t.command, t.weight); text != "" {
			c.noteDropped(t.script.last("script"), "%s", text)
		}
	}
	// ipvsd always watches the interfaces that have virtual addresses.
	list = slices.DeleteFunc(list, func(t track) bool { return t.iface == c.iface && c.hasVIP(t.iface) && t.weight == 0 })
	for _, t := range list {
		if t.iface != "" && !c.allTrack("track_interface", t.n.key()) {
			c.noteDropped(t.n, notAllTrack)
		}
	}
	return c.trackOwnInterfaces(list)
}

// trackOwnInterfaces adds the interfaces of the instances, which keepalived tracks even if the addresses are on others.
func (c *cluster) trackOwnInterfaces(list []track) []track {
	for _, instance := range c.instances {
		n := instance.last("interface")
		t := track{n: n, iface: c.interfaceOf(n)}
		tracked := slices.ContainsFunc(list, func(o track) bool { return o.name() == t.name() })
		if t.iface == "" || tracked || c.hasVIP(t.iface) || instance.last("dont_track_primary") != nil {
			continue
		}
		list = append(list, t)
		if slices.ContainsFunc(c.instances, func(o *node) bool { return o.last("interface").arg(0) != n.arg(0) }) && len(c.units) > 1 {
			c.noteDropped(n, notAllTrack)
		}
	}
	return list
}

func (c *cluster) hasVIP(iface string) bool {
	return slices.ContainsFunc(c.written, func(v writtenVIP) bool { return v.table.Get("interface").Value() == iface })
}

// trackedIn has the block of an instance that refers to each kind of definition.
var trackedIn = map[string]string{"vrrp_script": "track_script", "vrrp_track_process": "track_process"}

const notAllTrack = "not every vrrp_instance tracks it, but in ipvsd a tracked condition applies to the whole director"

// allTrack reports whether each unit has a block with this keyword that lists the name.
func (c *cluster) allTrack(keyword, name string) bool {
	lists := func(n *node) bool {
		return n != nil && slices.ContainsFunc(n.entries(keyword), func(e *node) bool { return e.key() == name })
	}
	return !slices.ContainsFunc(c.units, func(u *failoverUnit) bool { return !lists(u.sync) && !slices.ContainsFunc(u.instances, lists) })
}

// trackWeight reads "weight N [reverse]" from the words of a statement, beginning
// with word i. n may be nil.
func (ns *notes) trackWeight(n *node, i int, def int64) (weight int64, ok bool) {
	for weight = def; n != nil && i < len(n.words); i++ {
		switch n.words[i] {
		case "weight":
			weight = ns.number(n, i, weight, -254, 254)
			i++
		case "reverse":
			ns.noteDropped(n, "ipvsd can't reverse the result of a tracked condition; not imported")
			return 0, false
		case "noreverse", "no_reverse":
		default:
			ns.noteDropped(n, "%q is not known", n.words[i])
		}
	}
	return weight, true
}

// addTrack adds a track of an instance or a sync group. The statement that refers to it may have another
// weight.
func (c *cluster) addTrack(list []track, block *node, t track, def int64) []track {
	weight, ok := c.trackWeight(t.n, 1, def)
	if !ok {
		return list
	}
	switch {
	case weight == 0 || t.script != nil && t.script.key() == "vrrp_track_process":
	case c.priorityOf(block) == 255:
		c.noteDropped(t.n, "with priority 255 keepalived ignores a tracked condition that has a weight; so does the output")
		return list
	case !c.syncIgnoresWeights(block):
	case t.iface == "":
		c.noteDropped(t.n, "in a sync group without sync_group_tracking_weight keepalived ignores a tracked condition that has a "+
			"weight; so does the output")
		return list
	default:
		c.note(t.n, "in a sync group without sync_group_tracking_weight keepalived takes this weight as 0; so does the output")
		weight = 0
	}
	t.weight, t.bonus = max(weight, -weight), max(weight, 0)
	i := slices.IndexFunc(list, func(o track) bool { return o.name() == t.name() })
	switch {
	case i < 0:
		return append(list, t)
	case list[i].weight != t.weight:
		c.noteDropped(t.n, "in ipvsd a tracked condition applies to the whole director; "+
			"the output has the weight in line %d", list[i].n.Line)
	}
	return list
}

// syncIgnoresWeights reports whether an instance is in a sync group that doesn't allow it weights of its own.
func (c *cluster) syncIgnoresWeights(instance *node) bool {
	return slices.ContainsFunc(c.units, func(u *failoverUnit) bool {
		strict := u.sync != nil && u.sync.last("sync_group_tracking_weight", "global_tracking") == nil
		return strict && slices.Contains(u.instances, instance)
	})
}

// script reads a vrrp_script.
func (ns *notes) script(n *node) (t track, ok bool) {
	s := n.last("script")
	if s == nil {
		ns.noteDropped(n, "it has no script; not imported")
	}
	if t.command = ns.commandLine(s); len(t.command) == 0 {
		return t, false
	}
	if name, _ := convert.ProcessQuery(t.command); name != "" {
		t.command, t.process = nil, name
	} else {
		ns.Dropped(s.Position, convert.NeedsRoot)
	}
	ns.dropRest(n, scriptKept, scriptWords)
	return t, true
}

// process reads a vrrp_track_process, which succeeds while a program with the
// given name runs.
func (ns *notes) process(n *node) (t track, ok bool) {
	p := n.last("process")
	if p == nil || p.arg(0) == "" {
		ns.noteDropped(n, "it has no process; not imported")
		return t, false
	}
	// keepalived compares the text, but pgrep expects a pattern.
	pattern := regexp.QuoteMeta(strings.Join(p.words[1:], " "))
	switch {
	case len(p.words) > 2:
		t.command = []string{"/usr/bin/pgrep", "-fx", pattern}
	case n.last("full_command") != nil: // any arguments may follow
		t.command = []string{"/usr/bin/pgrep", "-fx", pattern + "( .*)?"}
	default:
		if t.process = path.Base(p.arg(0)); t.process != p.arg(0) {
			ns.noteDropped(p, "without full_command keepalived compares the name of a process, which has no path; the output looks for %s", t.process)
		}
	}
	ns.dropRest(n, processKept, processWords)
	return t, true
}

func (c *cluster) writeTracks(list []track) {
	for _, t := range list {
		out := c.t.Array("track")
		out.Comment(append(t.script.comments(), t.n.comments()...)...)
		if t.iface != "" {
			out.Set("interface", t.iface)
			out.Set("weight", t.weight)
			continue
		}
		source := cmp.Or(t.script.last("script"), t.script.last("process"))
		if t.process != "" {
			set(out, source, "process", t.process)
		} else {
			set(out, source, "command", t.command)
		}
		set(out, t.script.last("weight"), "weight", t.weight)
		n := t.script.last("interval")
		interval := c.wait(n, time.Second)
		if n != nil {
			set(out, n, "interval", interval)
		}
		if n := t.script.last("timeout"); n != nil {
			if timeout := c.wait(n, interval); t.process == "" {
				set(out, n, "timeout", timeout)
			}
		} else if interval > time.Second && t.process == "" {
			out.Set("timeout", interval)
		}
		for _, key := range []string{"rise", "fall"} {
			n, count := t.script.last(key), int64(1)
			if n != nil {
				count = c.number(n, 0, 1, 1, 65535)
			}
			set(out, n, key, count)
		}
		out.Comment(t.script.allComments()...)
	}
}
