package config

import (
	"fmt"
	"net/netip"
	"slices"
)

// Group is a set of VIPs that move together: a [[group]], or "default" for the
// VIPs that are in no group.
type Group struct {
	Name     string       `toml:"name"`
	Line     int          // line of the table's header in the file; 0 for the default group
	VIPs     []netip.Addr `toml:"vips"`
	Holders  Holders      `toml:"holders"`
	Priority int          `toml:"priority"` // that of [cluster] unless the group sets its own
}

func (g *Group) begin(at *position) { *g = Group{Line: at.line, Holders: OneHolder} }

// Holders says how many directors have the VIPs of a group at the same time.
type Holders string

const (
	OneHolder  Holders = "one" // the director that the election selects
	AllHolders Holders = "all" // every director that can serve them; routers spread the clients
)

func (h *Holders) read(key string, v any) string {
	if readWord(h, key, v, OneHolder, AllHolders) != "" {
		return fmt.Sprintf(`%s: write "one", or "all" for VIPs that routers spread over all directors`, show(v))
	}
	return ""
}

// DefaultGroup is the name of the group of all VIPs that are in no other group.
const DefaultGroup = "default"

// IsShared reports whether several directors can have an address at the same time.
func (c *Config) IsShared(a netip.Addr) bool {
	return slices.ContainsFunc(c.Groups, func(g Group) bool { return g.Holders == AllHolders && slices.Contains(g.VIPs, a) })
}

// MaxGroups is the maximum number of groups, including the default one. An
// advert has room for this many.
const MaxGroups = 64

// readGroups validates all [[group]] tables and adds the default group. A single
// director has no groups.
func readGroups(r *diagnostics, raw *rawFile, cluster *Cluster, vips []netip.Addr) []Group {
	names := make(map[string]int)       // line of each name
	grouped := make(map[netip.Addr]int) // line of the list that has the address
	isVIP := make(map[netip.Addr]bool, len(vips))
	for _, a := range vips {
		isVIP[a] = true
	}
	list := raw.Groups
	for i := range list {
		g, t := &list[i], raw.get("group").item(i)
		checkGroupName(r, t, g.Name, names)
		g.VIPs = readGroupVIPs(r, t, g.VIPs, isVIP, grouped)
		if t.has("priority") {
			r.limit(t, "priority", g.Priority, 1, 255)
		} else if cluster != nil {
			g.Priority = cluster.Priority
		}
	}
	if cluster == nil {
		if len(list) > 0 && !raw.has("cluster") {
			r.warnf(list[0].Line, "without [cluster] there is a single director, which has all VIPs; this [[group]] has no effect")
		}
		return nil
	}
	rest := slices.DeleteFunc(slices.Clone(vips), func(a netip.Addr) bool { return grouped[a] != 0 })
	if len(rest) > 0 || len(list) == 0 {
		list = append(list, Group{Name: DefaultGroup, VIPs: rest, Holders: OneHolder, Priority: cluster.Priority})
	}
	if len(list) > MaxGroups {
		r.errorf(raw.Groups[len(raw.Groups)-1].Line, "there are %d groups, including the default one; the maximum is %d", len(list), MaxGroups)
	}
	return list
}

func checkGroupName(r *diagnostics, t *position, name string, names map[string]int) {
	line, was := names[name]
	switch p := nameProblem(name); {
	case r.isInvalid(t, "name"):
	case name == "":
		r.keyErrorf(t, "name", "missing; write the name that status and metrics show, such as name = \"mail\"")
	case p != "":
		r.keyErrorf(t, "name", "%s", p)
	case name == DefaultGroup:
		r.keyErrorf(t, "name", "%q is reserved for the group of all VIPs that are in no [[group]]; write a different name", name)
	case was:
		r.keyErrorf(t, "name", "%q is already the name of the group in %s; give each its own", name, r.at(line))
	default:
		names[name] = t.lineOf("name")
	}
}

// readGroupVIPs returns the valid VIPs of one group.
func readGroupVIPs(r *diagnostics, t *position, all []netip.Addr, isVIP map[netip.Addr]bool, grouped map[netip.Addr]int) []netip.Addr {
	var list []netip.Addr
	for _, a := range all {
		switch {
		case a.Zone() != "":
			r.keyErrorf(t, "vips", "%q %s", a, InvalidHost(a))
		case grouped[a] != 0 && slices.Contains(list, a):
			r.keyErrorf(t, "vips", "%s is in the list twice; remove one of the two", a)
		case grouped[a] != 0:
			r.keyErrorf(t, "vips", "%s is already in the group in %s; remove it from one of the two", a, r.at(grouped[a]))
		case !isVIP[a]:
			r.keyErrorf(t, "vips", "no [[virtual]] and no [[vip]] has the address %s; write an address that one of them has", a)
		default:
			list = append(list, a)
			grouped[a] = t.lineOf("vips")
		}
	}
	if len(list) == 0 && !r.isInvalid(t, "vips") {
		r.keyErrorf(t, "vips", "no address; write the VIPs that move together, such as vips = [\"192.0.2.10\"]")
	}
	return list
}
