package mirror

import (
	"reflect"
	"testing"
	"time"
)

func TestGapTransitions(t *testing.T) {
	now := time.Now()
	open := func(c cause) func(*gap) { return func(g *gap) { g.open(c, 9, now) } }
	want := func(starting bool) func(*gap) { return func(g *gap) { g.want(starting) } }
	adopt := func(since Generation) func(*gap) { return func(g *gap) { g.adopt([]string{"web", "mail"}, since) } }
	closeAt := func(since Generation) func(*gap) { return func(g *gap) { g.close(since) } }
	of := func(c cause) gap { return gap{cause: c, since: 5} }
	wanted := func(c cause) gap { return gap{cause: c, since: 5, wanted: true} }
	reopened := func(c cause) gap { return gap{cause: c, since: 9, opened: now} }
	with := func(groups ...string) gap { return gap{cause: interrupted, since: 5, adopted: groups} }
	for _, c := range []struct {
		name       string
		from       gap
		transition func(*gap)
		want       gap
	}{
		{"a loss", of(noGap), open(interrupted), reopened(interrupted)},
		{"a worse cause", of(interrupted), open(overloaded), reopened(overloaded)},
		{"a lesser cause", of(tooLarge), open(overloaded), reopened(tooLarge)},
		{"a loss ends the reading", wanted(overloaded), open(overloaded), reopened(overloaded)},
		{"a loss outdates the tables", with("web"), open(interrupted), reopened(interrupted)},

		{"a request without a gap", of(noGap), want(true), of(noGap)},
		{"a request after an interruption", of(interrupted), want(false), wanted(interrupted)},
		{"a request after an overflow", of(overloaded), want(false), of(overloaded)},
		{"a start after an overflow", of(overloaded), want(true), wanted(overloaded)},
		{"a request beside a start", wanted(overloaded), want(false), wanted(overloaded)},
		{"a start beyond the limit", of(tooLarge), want(true), of(tooLarge)},

		{"a higher limit", of(tooLarge), (*gap).raiseLimit, of(interrupted)},
		{"a higher limit after an overflow", of(overloaded), (*gap).raiseLimit, of(overloaded)},
		{"a higher limit without a gap", of(noGap), (*gap).raiseLimit, of(noGap)},

		{"a table", with("web"), adopt(6), with("mail", "web")},
		{"a table from before the loss", with("web"), adopt(4), with("web")},

		{"the list is read", wanted(overloaded), closeAt(5), of(noGap)},
		{"all tables have come", with("web"), closeAt(6), of(noGap)},
		{"a list from before the loss", wanted(interrupted), closeAt(4), wanted(interrupted)},
	} {
		got := c.from
		if c.transition(&got); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}
