// Package withdrawal says from which groups operators have withdrawn a director, and passes that on to the election.
package withdrawal

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/override"
)

// The key of a request to withdraw says which groups it covers. For each group, the newest request counts. Earlier
// releases store and pass on all of them, and take those with a slash for requests about unknown directors.
//
//	lb1        the groups with holders = "all"
//	lb1/*      the groups with one holder
//	lb1/NAME   that group
const groupsWithOneHolder = "*"

func withdrawalKey(director, group string) string {
	key := director + "/" + group
	if len(key) > core.MaxName {
		return fmt.Sprintf("%.54s/%08x", director, core.ID(key))
	}
	return key
}

// Keys returns the keys that a request needs. Without a group, an announcement ends all withdrawals of the director.
func Keys(stored map[string]override.Override, q override.DirectorRequest, shared bool) []string {
	keys := []string{q.Director}
	switch {
	case q.Group != "":
		return []string{withdrawalKey(q.Director, q.Group)}
	case !shared:
		keys[0] = withdrawalKey(q.Director, groupsWithOneHolder)
	}
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		name, _, _ := strings.Cut(key, "/")
		ofDirector := name == q.Director || len(key) == core.MaxName && name == fmt.Sprintf("%.54s", q.Director)
		if q.Wish == override.Announce && stored[key].Wish == override.Withdraw && ofDirector && key != keys[0] {
			keys = append(keys, key)
		}
	}
	return keys
}

// Of returns, by group, the requests that keep it away from a director.
func Of(stored map[string]override.Override, director string, groups []config.Group) map[string]string {
	texts := map[string]string{}
	for _, g := range groups {
		o := stored[withdrawalKey(director, groupsWithOneHolder)]
		if isShared(g) {
			o = stored[director]
		}
		if named := stored[withdrawalKey(director, g.Name)]; named.Version.Compare(o.Version) > 0 {
			o = named
		}
		if o.Wish == override.Withdraw {
			texts[g.Name] = withdrawalText(o)
		}
	}
	return texts
}

// Describe returns one text for the result of Of. It names the groups unless they are the usual ones.
func Describe(texts map[string]string, groups []config.Group) string {
	if len(texts) == 0 {
		return ""
	}
	names := slices.Sorted(maps.Keys(texts))
	shares := slices.ContainsFunc(groups, isShared)
	if slices.ContainsFunc(groups, func(g config.Group) bool { return (isShared(g) == shares) != (texts[g.Name] != "") }) {
		return texts[names[0]] + " (only from " + config.JoinNames(names) + ")"
	}
	return texts[names[0]]
}

// withdrawalText describes an operator's request that withdraws a director.
func withdrawalText(o override.Override) string {
	o.Wish = "withdrawn"
	return o.Cause()
}

// UpdateDirectors stores the operators' requests for directors and returns the changes.
func (s *Sharing) UpdateDirectors(directors map[string]override.Override) (events []event.Event) {
	before := s.Directors
	s.Directors = directors
	for _, key := range slices.Sorted(maps.Keys(s.Directors)) {
		o, old := s.Directors[key], before[key]
		name, group, _ := strings.Cut(key, "/")
		e := event.Event{Kind: event.Operator, Cause: o.Cause(), Attrs: []any{"director", name}}
		if group != "" && group != groupsWithOneHolder {
			e.Group, name = group, name+", for group "+group+","
		}
		switch {
		case o == old:
			continue
		case o.Wish == override.Withdraw:
			e.After, e.Message, e.Text = "withdrawn", "director withdrawn", fmt.Sprintf("director %s is %s", name, withdrawalText(o))
		case old.Wish == override.Withdraw || e.Group != "":
			e.Before, e.Message = "withdrawn", "director no longer withdrawn"
			e.Text = fmt.Sprintf("director %s is no longer withdrawn: %s", name, o.Cause())
		default:
			continue
		}
		events = append(events, e)
	}
	return events
}
