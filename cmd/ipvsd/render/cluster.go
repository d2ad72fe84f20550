package render

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// cluster writes the directors, the groups of addresses and their holders, the last failovers,
// and remarks.
func (r *renderer) cluster(st *status.Status) {
	c := st.Cluster
	if c == nil {
		return
	}
	r.newline()
	states := map[string]int{}
	for i := range c.Members {
		states[c.Members[i].State]++
	}
	summary := countStates("director", states, []string{"alive", "suspect", "silent", "dead", "absent", "left"})
	summary += "; this is " + c.Name
	if c.Profile != "" { // a daemon of the previous release names none
		summary += "; profile " + c.Profile
	}
	r.labelled("CLUSTER", terminal.Plain, summary)
	rows := [][]cell{heading("MEMBER", "ADDRESS", "STATE", "PRIO", "HOLDS", "SINCE", "PROBLEM")}
	for i := range c.Members {
		rows = append(rows, r.memberRow(&c.Members[i]))
	}
	r.rows(2, rows)
	if len(c.Groups) > 0 {
		rows = [][]cell{heading("GROUP", "STATE", "HOLDER", "ELECTION", "SINCE", "WHY")}
		for i := range c.Groups {
			rows = append(rows, r.groupRow(&c.Groups[i]))
		}
		r.rows(2, rows)
	}
	for i := range c.Groups {
		if g := &c.Groups[i]; g.Moved != nil && !g.Active() {
			r.labelled("failover", terminal.Plain, fmt.Sprintf("of %s from %s to %s %s ago", g.Name, g.Moved.From, g.Moved.To, r.age(g.Moved.At)))
		} else if g.Last != nil {
			r.lastFailover(g.Name, g.Last)
		}
	}
	r.choices(c.Groups)
	moves := func(g cluster.GroupStatus) bool { return !g.Shared() }
	if !onlyAddresses(st) && (c.Sync.Enabled || slices.ContainsFunc(c.Groups, moves)) { // otherwise there is nothing to synchronize
		r.sync(c)
	}
	for _, p := range c.Problems {
		r.labelled("problem", terminal.Red, p)
	}
	for _, n := range c.Notes {
		r.labelled("note", terminal.Yellow, n)
	}
}

// choices writes one line for each director that an operator chose.
func (r *renderer) choices(groups []cluster.GroupStatus) {
	names := map[string][]string{}
	for _, g := range groups {
		if g.Pinned != "" {
			names[g.Pinned] = append(names[g.Pinned], g.Name)
		}
	}
	for _, choice := range slices.Sorted(maps.Keys(names)) {
		r.labelled("pinned", terminal.Plain, strings.Join(names[choice], ", ")+": "+choice)
	}
}

func (r *renderer) lastFailover(group string, f *cluster.Failover) {
	label, what := "failover", "of "+group+" to this director"
	if f.From != "" {
		what = "of " + group + " from " + f.From + " to this director"
	} else if f.Suspected == 0 { // as at the first start: no director has failed
		if r.opts.Width > 0 {
			return // rows are scarce, and that of the group says since when and why
		}
		label, what = "takeover", "of "+group+" by this director"
	}
	r.labelled(label, terminal.Plain, fmt.Sprintf("%s %s ago, %s: %s", what, r.age(f.At), f.Reason, phases(f)))
}

// Differences returns how another director differs from this one.
func Differences(m *cluster.Member) []string {
	var list []string
	if m.Skew {
		list = append(list, "its configuration differs")
	}
	if m.OtherHashTables {
		list = append(list, "its scheduler hash tables differ")
	}
	if m.OtherRealServers {
		list = append(list, "it discovered different real servers")
	}
	return list
}

func (r *renderer) memberRow(m *cluster.Member) []cell {
	s, why := stateStyle(m.State), Differences(m)
	for _, text := range []string{m.Withdrawn, m.Faults, m.Error} {
		if text != "" {
			why = append(why, text)
		}
	}
	for _, w := range m.WouldServe {
		if w.Value == cluster.No && !w.Fault {
			why = append(why, "is not ready to serve "+w.Group)
		}
	}
	problem := cell{text: cmp.Or(strings.Join(why, "; "), "-"), style: s}
	if len(why) > 0 && (m.Skew || m.State == "alive") {
		problem.style = terminal.Yellow
	}
	priority := strconv.Itoa(m.Priority)
	if m.Name == "" {
		priority = "-" // this director has never been seen
	}
	return []cell{
		{text: r.short(cmp.Or(m.Name, "-"))},
		{text: cmp.Or(m.Address, "-")},
		{text: m.State, style: s},
		{text: priority, right: true},
		{text: r.short(cmp.Or(strings.Join(m.Active, ","), "-"))},
		{text: r.age(m.Since), right: true},
		problem,
	}
}

func (r *renderer) groupRow(g *cluster.GroupStatus) []cell {
	s := stateStyle(g.State)
	holder := cell{text: r.short(g.HeldBy())}
	if g.Shared() && r.opts.Width > 0 && len(g.Holders) > 1 {
		holder.text = table.Count(len(g.Holders), "director")
	}
	if g.Holder == "" {
		holder = cell{text: "nobody", style: terminal.Red}
	}
	why := g.Reason
	if g.Waits != "" {
		why += "; " + g.Waits
	}
	term := "-" // there is no election
	if !g.Shared() {
		term = strconv.FormatUint(uint64(g.Term), 10)
	}
	return []cell{
		{text: r.short(g.Name)},
		{text: g.State, style: s},
		holder,
		{text: term, right: true},
		{text: r.age(g.Since), right: true},
		{text: why, style: reasonStyle(s)},
	}
}

// short shortens a name if the width is limited, to leave space for the next columns.
func (r *renderer) short(name string) string {
	if r.opts.Width <= 0 {
		return name
	}
	return terminal.Cut(terminal.Clean(name), 14)
}

// phases returns when each phase of a failover ended, in milliseconds since its start.
func phases(f *cluster.Failover) string {
	text := "decided 0 ms"
	if f.Suspected > 0 {
		text = fmt.Sprintf("last heard 0 ms, suspected %.0f ms, decided %.0f ms", 1000*f.Suspected, 1000*f.Decided)
	}
	if f.AddressUp > 0 {
		text += fmt.Sprintf(", VIPs added %.0f ms", 1000*f.AddressUp)
	}
	if f.Announced > 0 {
		text += fmt.Sprintf(", ARP/NA sent %.0f ms", 1000*f.Announced)
	}
	return text
}

func (r *renderer) sync(c *cluster.Status) {
	s, color, parts := c.Sync, terminal.Plain, []string{"daemon running"}
	for _, m := range c.Members {
		if m.Sync != nil {
			parts = append(parts, connectionsOf(m))
		}
		if m.Sync.Lacks() {
			color = terminal.Yellow
		}
	}
	if s.Multicast {
		parts = append(parts, fmt.Sprintf("also by multicast, id %d on %s", s.ID, s.Interface))
	}
	switch {
	case s.Running && s.Error == "":
		r.labelled("sync", color, strings.Join(parts, "; "))
	case s.Starting:
		r.labelled("sync", terminal.Plain, "daemon starting")
	case s.Running:
		r.labelled("sync", terminal.Red, "daemon running: "+s.Error)
	case s.Enabled || s.Error != "":
		r.labelled("sync", terminal.Red, "daemon not running: "+cmp.Or(s.Error, "no reason known"))
	default:
		r.labelled("sync", terminal.Dim, "off; a failover breaks established connections")
	}
}

// connectionsOf says whether a director has the connections of the active ones.
func connectionsOf(m cluster.Member) string {
	if m.Sync.Lacks() {
		return m.Name + " lacks connections: " + m.Sync.Reason
	}
	if m.Sync.WithoutSNAT != "" {
		return m.Name + " may lack connections with snat (" + m.Sync.WithoutSNAT + "), and has the others"
	}
	return m.Name + " has all connections"
}
