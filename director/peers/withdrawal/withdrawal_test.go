package withdrawal

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
)

func TestWithdrawals(t *testing.T) {
	long := strings.Repeat("g", 60)
	pair := []config.Group{{Name: "a"}, {Name: long}}
	mixed := []config.Group{{Name: "a"}, {Name: "edge", Holders: config.AllHolders}}
	for _, c := range []struct {
		groups   []config.Group
		requests string // + withdraws and - announces, perhaps with a group
		want     string
	}{
		{pair, "+", "withdrawn on lb2"},
		{pair, "+ -", ""},
		{pair, "+a", "withdrawn on lb2 (only from a)"},
		{pair, "+ -" + long, "withdrawn on lb2 (only from a)"},
		{pair, "-a +", "withdrawn on lb2"},
		{pair, "+a +" + long + " -", ""},
		{mixed, "+", "withdrawn on lb2"},
		{mixed, "+ -edge", ""},
		{mixed, "+ +a", "withdrawn on lb2 (only from a, edge)"},
		{mixed, "+ +a -", ""},
	} {
		for _, director := range []string{"lb1", strings.Repeat("d", 63)} {
			var set override.Set
			for request := range strings.FieldsSeq(c.requests) {
				q := override.DirectorRequest{Director: director, Group: request[1:], Wish: override.Withdraw}
				if request[0] == '-' {
					q.Wish = override.Announce
				}
				for _, key := range Keys(set.Directors(), q, isShared(c.groups[1])) {
					o := override.NewOverride(override.Key{Director: key}, set.Next(time.Now(), "lb2"), q.Wish, time.Time{}, "", "")
					page, _ := override.Page([]override.Override{o}, 1000)
					records, _ := override.ReadPage(page) // it skips what the releases refuse
					set, _ = set.Merge(records)
				}
			}
			if got := Describe(Of(set.Directors(), director, c.groups), c.groups); got != c.want {
				t.Errorf("%s, %s: %q, want %q", director, c.requests, got, c.want)
			}
			if other := Of(set.Directors(), "lb2", c.groups); len(other) > 0 {
				t.Errorf("%s: another director: %v", c.requests, other)
			}
		}
	}
}
