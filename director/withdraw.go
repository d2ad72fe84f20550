package director

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/override"
)

// withdrawWait is how long Withdraw waits until the director has removed or added
// the addresses. Another director reports that once a second.
const withdrawWait = 4 * time.Second

// Withdraw carries out `ipvsd withdraw` and `announce`: it stores the request,
// informs the other directors and waits until the director has followed it.
func (d *Director) Withdraw(ctx context.Context, q override.DirectorRequest) override.DirectorResponse {
	c := d.opts.Cluster.Snapshot().Cluster
	a := override.DirectorResponse{Director: cmp.Or(q.Director, c.Name)}
	if err := checkWithdrawal(c, a.Director, q); err != nil {
		a.Error = err.Error()
		return a
	}
	err := d.do(ctx, func(l *loop) {
		l.overrides.Add(override.Request{Wish: q.Wish, By: q.By, Reason: q.Reason}, override.Key{Director: a.Director}, l.run.directorName())
	}, func(*loop) {})
	if err != nil {
		a.Error = fmt.Sprintf("the director's event loop does not respond: %v", err)
		return a
	}
	a.Directors = d.replicator.Push(ctx)
	a.Warnings = d.awaitSaved()
	limited, cancel := context.WithTimeout(ctx, withdrawWait)
	defer cancel()
	for {
		c = d.opts.Cluster.Snapshot().Cluster
		wrong := slices.DeleteFunc(sharedGroups(c), func(g cluster.GroupStatus) bool {
			return slices.Contains(g.Holders, a.Director) == (q.Wish == override.Announce)
		})
		if len(wrong) == 0 || limited.Err() != nil {
			a.Done = len(wrong) == 0
			for _, g := range sharedGroups(c) {
				a.Groups = append(a.Groups, override.Holding{Group: g.Name, Addresses: g.Addresses, Holders: g.Holders})
			}
			a.Warnings = append(a.Warnings, withdrawalWarnings(c, a.Director, q.Wish, wrong)...)
			return a
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// checkWithdrawal returns why a request can't be carried out, or nil.
func checkWithdrawal(c *cluster.Status, name string, q override.DirectorRequest) error {
	if len(sharedGroups(c)) == 0 {
		return fmt.Errorf("no [[group]] has holders = %q; \"ipvsd failover\" moves addresses that one director has", config.AllHolders)
	}
	var names []string
	for _, m := range c.Members {
		if m.Name != "" {
			names = append(names, m.Name)
		}
	}
	if !slices.Contains(names, name) {
		return fmt.Errorf("there is no director %q; there are %s", name, strings.Join(names, ", "))
	}
	if q.Wish != override.Withdraw || q.Last {
		return nil
	}
	for _, g := range sharedGroups(c) {
		if slices.Equal(g.Holders, []string{name}) {
			return fmt.Errorf("%s is the last director with the addresses of group %s (%s): no client would reach them; --last withdraws it all the same",
				name, g.Name, strings.Join(g.Addresses, ", "))
		}
	}
	return nil
}

func sharedGroups(c *cluster.Status) []cluster.GroupStatus {
	return slices.DeleteFunc(slices.Clone(c.Groups), func(g cluster.GroupStatus) bool { return !g.Shared() })
}

func withdrawalWarnings(c *cluster.Status, name string, wish override.Action, wrong []cluster.GroupStatus) []string {
	var out []string
	for _, g := range wrong {
		switch {
		case wish == override.Withdraw:
			out = append(out, fmt.Sprintf("%s still has the addresses of group %s", name, g.Name))
		case name == c.Name:
			out = append(out, fmt.Sprintf("%s doesn't have the addresses of group %s yet: %s", name, g.Name, g.Reason))
		default:
			out = append(out, fmt.Sprintf("%s doesn't have the addresses of group %s yet; \"ipvsd status\" there says why", name, g.Name))
		}
	}
	return out
}

// updateDirectors stores the operators' requests for directors and returns the changes.
func (s *sharing) updateDirectors(directors map[string]override.Override) (events []event.Event) {
	before := s.directors
	s.directors = directors
	for _, name := range slices.Sorted(maps.Keys(s.directors)) {
		o, old := s.directors[name], before[name]
		e := event.Event{Kind: event.Operator, Cause: o.Cause(), Attrs: []any{"director", name}}
		switch {
		case o == old:
			continue
		case o.Wish == override.Withdraw:
			e.After, e.Message, e.Text = "withdrawn", "director withdrawn", fmt.Sprintf("director %s is %s", name, withdrawalText(o))
		case old.Wish == override.Withdraw:
			e.Before, e.Message, e.Text = "withdrawn", "director no longer withdrawn", fmt.Sprintf("director %s is no longer withdrawn: %s", name, o.Cause())
		default:
			continue
		}
		events = append(events, e)
	}
	return events
}

// withdrawalText describes an operator's request that withdraws a director.
func withdrawalText(o override.Override) string {
	return "withdrawn" + strings.TrimPrefix(o.Cause(), string(override.Withdraw))
}
