package withdrawal

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/override"
)

// Holders returns the directors that have the VIPs of a group.
func Holders(g cluster.GroupStatus) []string {
	switch {
	case g.Shared():
		return g.Holders
	case g.Holder == "":
		return []string{}
	}
	return []string{g.Holder}
}

// Groups returns the named group. Without a name, it returns those with holders = "all", or all if there is no such one.
func Groups(c *cluster.Status, name string) []cluster.GroupStatus {
	shares := slices.ContainsFunc(c.Groups, func(g cluster.GroupStatus) bool { return g.Shared() })
	return slices.DeleteFunc(slices.Clone(c.Groups), func(g cluster.GroupStatus) bool {
		if name != "" {
			return g.Name != name
		}
		return g.Shared() != shares
	})
}

// Check returns why a request can't be carried out, or nil.
func Check(c *cluster.Status, groups []cluster.GroupStatus, q override.DirectorRequest) error {
	var names []string
	for _, m := range c.Members {
		if m.Name != "" {
			names = append(names, m.Name)
		}
	}
	switch {
	case len(groups) == 0 && q.Group != "":
		return fmt.Errorf("there is no group %q; \"ipvsd status\" lists them", q.Group)
	case len(groups) == 0:
		return errors.New("the cluster has no VIPs")
	case !slices.Contains(names, q.Director):
		return fmt.Errorf("there is no director %q; there are %s", q.Director, strings.Join(names, ", "))
	case q.Wish != override.Withdraw || q.Last:
		return nil
	}
	for _, g := range groups {
		if slices.Equal(g.Holders, []string{q.Director}) {
			return fmt.Errorf("%s is the last director with the VIPs of group %s (%s): no client would reach them; --last withdraws it anyway",
				q.Director, g.Name, strings.Join(g.Addresses, ", "))
		}
	}
	return nil
}

// Warnings explains the groups for which a director has not followed a request.
func Warnings(c *cluster.Status, q override.DirectorRequest, wrong []cluster.GroupStatus) []string {
	var out []string
	name := q.Director
	for _, g := range wrong {
		switch {
		case q.Wish == override.Withdraw && slices.Contains(Holders(g), name):
			out = append(out, fmt.Sprintf("%s still has the VIPs of group %s", name, g.Name))
		case !g.Shared():
			out = append(out, fmt.Sprintf("%s has not confirmed the request for group %s yet", name, g.Name))
		case name == c.Name:
			out = append(out, fmt.Sprintf("%s doesn't have the VIPs of group %s yet: %s", name, g.Name, g.Reason))
		default:
			out = append(out, fmt.Sprintf("%s doesn't have the VIPs of group %s yet; \"ipvsd status\" there says why", name, g.Name))
		}
	}
	return out
}
