package member

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/status"
)

// Changes returns the events that explain the difference between two
// snapshots. The first snapshot is compared with an empty one.
// If the election, the addresses and connection sync sent events themselves,
// each would need a queue and a way to leave out repetitions.
func Changes(before, now Snapshot) []event.Event {
	out := addressChanges(before.Addresses, now.Addresses)
	if now.Cluster == nil {
		return out
	}
	was := cmp.Or(before.Cluster, &cluster.Status{})
	members, groups := map[string]cluster.Member{}, map[string]cluster.GroupStatus{}
	for _, m := range was.Members {
		members[m.Name] = m
	}
	for _, g := range was.Groups {
		groups[g.Name] = g
	}
	for _, m := range now.Cluster.Members {
		out = append(out, memberChanges(members[m.Name], m)...)
	}
	for _, g := range now.Cluster.Groups {
		out = append(out, groupChanges(groups[g.Name], g, now.Cluster.Name)...)
	}
	out = append(out, syncChanges(was.Sync, now.Cluster.Sync)...)
	told := map[string]bool{}
	for _, list := range [][]string{was.Problems, was.Notes} {
		for _, text := range list {
			told[withoutDigits(text)] = true
		}
	}
	for _, text := range slices.Concat(now.Cluster.Problems, now.Cluster.Notes) {
		if key := withoutDigits(text); !told[key] {
			told[key] = true
			out = append(out, event.Event{Kind: event.Member, Cause: text, Text: "cluster: " + text + "."})
		}
	}
	return out
}

// withoutDigits removes the digits from a text, so that texts that differ only
// in a number, such as an age, compare equal.
func withoutDigits(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsDigit(r) {
			return -1
		}
		return r
	}, text)
}

// memberChanges returns the events about another director. A director that was
// never seen causes none.
func memberChanges(old, m cluster.Member) []event.Event {
	if m.Self || m.Name == "" {
		return nil
	}
	var out []event.Event
	if m.State != old.State && (old.State != "" || m.State == gossip.Alive.String()) {
		text := map[string]string{
			gossip.Alive.String(): "director %s is alive.", gossip.Left.String(): "director %s left the cluster.",
			gossip.Dead.String():    "director %s is dead: no messages and no response to probes.",
			gossip.Suspect.String(): "director %s does not respond to probes; it may be down.",
			"silent":                "director %s is silent: no adverts received from it.",
		}[m.State]
		e := event.Event{Kind: event.Member, Before: old.State, After: m.State, Cause: m.Error, Text: fmt.Sprintf(cmp.Or(text, "director %s is "+m.State+"."), m.Name)}
		if m.State == gossip.Dead.String() || m.State == gossip.Left.String() { // the others come without a time
			e.Time = m.Since
		}
		out = append(out, e)
	}
	if m.Skew != old.Skew {
		e := event.Event{Kind: event.Member, Before: "another file", After: "the same file", Text: fmt.Sprintf("director %s has the same configuration again.", m.Name)}
		if m.Skew {
			e.Before, e.After = e.After, e.Before
			e.Text = fmt.Sprintf("director %s has a different configuration: virtual services, real servers, checks or VIPs differ.", m.Name)
		}
		out = append(out, e)
	}
	return out
}

// groupChanges returns an event if another director now holds a group, and one
// with the timing of a failover to this director.
func groupChanges(old, g cluster.GroupStatus, self string) []event.Event {
	if g.Shared() {
		return sharedGroupChanges(old, g, self)
	}
	var out []event.Event
	if g.Holder != old.Holder && g.Holder != self && g.Holder != "" {
		text := fmt.Sprintf("%s is active for group %s.", g.Holder, g.Name)
		if old.Holder != "" {
			text = fmt.Sprintf("%s is active for group %s, instead of %s.", g.Holder, g.Name, old.Holder)
		}
		out = append(out, event.Event{Kind: event.Role, Group: g.Name, Before: old.Holder, After: g.Holder, Cause: g.Reason, Text: text})
	}
	if f := g.Last; f != nil && (old.Last == nil || !old.Last.At.Equal(f.At)) {
		out = append(out, failoverEntry(g, f))
	}
	return out
}

// sharedGroupChanges returns an event for each other director that begins or ceases
// to hold a group.
func sharedGroupChanges(old, g cluster.GroupStatus, self string) []event.Event {
	var out []event.Event
	for _, name := range g.Holders {
		if name != self && !slices.Contains(old.Holders, name) {
			out = append(out, event.Event{
				Kind: event.Member, Group: g.Name, After: name,
				Text: fmt.Sprintf("%s has the VIPs of group %s.", name, g.Name),
			})
		}
	}
	for _, name := range old.Holders {
		if name != self && !slices.Contains(g.Holders, name) {
			out = append(out, event.Event{
				Kind: event.Member, Group: g.Name, Before: name,
				Text: fmt.Sprintf("%s no longer has the VIPs of group %s.", name, g.Name),
			})
		}
	}
	return out
}

func failoverEntry(g cluster.GroupStatus, f *cluster.Failover) event.Event {
	p := &event.Phases{
		From: f.From, Suspected: f.Suspected, Decided: f.Decided, AddressUp: f.AddressUp, Announced: f.Announced,
	}
	since := "the decision to take over"
	if f.Decided > 0 { // otherwise no director was silent
		p.LastHeard = f.At.Add(-seconds(f.Decided))
		since = "the last advert from " + f.From
		if f.From == "" {
			since = "the last advert from the former active director"
		}
	}
	return event.Event{
		Kind: event.Failover, Time: f.At, Group: g.Name, Before: f.From, Cause: f.Reason, Phases: p, Took: seconds(f.Announced - f.Decided),
		Text: fmt.Sprintf("the VIPs of group %s were added here, %.0f ms after %s: %s.", g.Name, 1000*f.Announced, since, f.Reason),
	}
}

func seconds(s float64) time.Duration {
	return time.Duration(s * float64(time.Second)).Round(100 * time.Microsecond)
}

// addressChanges returns the events about the addresses. An address that waits
// for its first attempt causes none.
func addressChanges(before, now []status.Address) []event.Event {
	var out []event.Event
	was := map[string]status.Address{}
	for _, a := range before {
		was[a.Address] = a
	}
	for _, a := range now {
		old := was[a.Address]
		delete(was, a.Address)
		text := ""
		switch {
		case a.Repaired > old.Repaired && a.State == old.State:
			text = fmt.Sprintf("another program removed the VIP %s from %s; it was restored.", a.Address, a.Interface)
		case a.State == old.State && withoutDigits(a.Error) == withoutDigits(old.Error):
			continue
		case a.Error != "":
			text = fmt.Sprintf("the VIP %s is %s: %s.", a.Address, a.State, a.Error)
		case a.Unmanaged && a.State == status.AddressElsewhere:
			text = fmt.Sprintf("the VIP %s is not on this machine; another program manages it.", a.Address)
		case a.Unmanaged:
			text = fmt.Sprintf("the VIP %s is on %s; another program manages it.", a.Address, a.Interface)
		case a.State == status.AddressElsewhere:
			text = fmt.Sprintf("the VIP %s is on %s.", a.Address, a.Holder)
		case a.State == status.AddressAdded:
			text = fmt.Sprintf("the VIP %s was added to %s.", a.Address, a.Interface)
		case a.State == status.AddressOwn:
			text = fmt.Sprintf("the VIP %s is on %s by the host's own configuration; ipvsd does not change it.", a.Address, a.Interface)
		default:
			continue
		}
		e := event.Event{Kind: event.Address, Before: old.State, After: a.State, Cause: a.Error, Text: text}
		if a.State != old.State && (a.State == status.AddressAdded || a.State == status.AddressOwn) {
			e.Time = a.Since // for other states, Since is that of the group
		}
		out = append(out, e)
	}
	for _, a := range before {
		if _, gone := was[a.Address]; gone {
			out = append(out, event.Event{
				Kind: event.Address, Before: a.State, After: "unwanted",
				Text: fmt.Sprintf("the VIP %s is no longer in the configuration.", a.Address),
			})
		}
	}
	return out
}

// syncChanges returns an event if connection synchronization started, stopped
// or failed.
func syncChanges(old, now cluster.Sync) []event.Event {
	word := func(s cluster.Sync) string {
		switch {
		case !s.Enabled:
			return "off"
		case s.Error != "":
			return "in trouble"
		case s.Running:
			return "running"
		}
		return ""
	}
	before, after := word(old), word(now)
	if after == "" || after == before || before == "off" && after == "off" {
		return nil
	}
	e := event.Event{Kind: event.Sync, Before: before, After: after, Cause: now.Error}
	switch after {
	case "off":
		e.Text = "connections are no longer synchronized, as configured."
	case "running":
		e.Text = "connection sync is running."
	default:
		e.Text = "connections are not synchronized: " + now.Error + "."
	}
	return []event.Event{e}
}

func roleEntry(name string, e cluster.RoleChange) event.Event {
	return event.Event{
		Kind: event.Role, Time: e.Time, Group: e.Group, Before: string(e.From), After: string(e.To), Cause: e.Reason,
		Text: fmt.Sprintf("%s is %s for group %s (was %s): %s.",
			name, status.RoleText(string(e.To)), e.Group, status.RoleText(string(e.From)), e.Reason),
	}
}

func operatorFailover(group, to string, a status.FailoverResult, err error) event.Event {
	what := "an operator's failover"
	if group != "" {
		what += " of group " + group
	}
	if to != "" {
		what += " to " + to
	}
	e := event.Event{Kind: event.Operator, Group: group, After: "failover", Cause: a.Reason}
	switch {
	case err != nil:
		e.Cause, e.Text = err.Error(), fmt.Sprintf("%s failed: %v.", what, err)
	case !a.OK:
		e.Text = fmt.Sprintf("%s was refused: %s.", what, a.Reason)
	default:
		e.Text = fmt.Sprintf("%s is done: %s; no director had the VIPs for %.0f ms.", what, a.Reason, 1000*a.Downtime)
	}
	return e
}
