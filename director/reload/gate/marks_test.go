package gate

import (
	"errors"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/kernel/marks"
)

// test/scenario/monitoring has the firewall's rules.
func TestOnlyAddedMarksAreJudged(t *testing.T) {
	for _, c := range []struct {
		before, after string
		rollback      bool
		want          int
	}{
		{"", "fwmark = 7", false, 1},
		{"fwmark = 8", "fwmark = 7", false, 1},
		{"fwmark = 7", "fwmark = 7", false, 0},
		{"fwmark = 7", "", false, 0},
		{"", "fwmark = 7", true, 0},
	} {
		dir := t.TempDir()
		now := running(fileWithReals(t, dir, c.before, "1:up"), "1:up")
		g := New(now, fileWithReals(t, dir, c.after, "1:up"), Question{Rollback: c.rollback})
		if got := len(g.addedMarks()); got != c.want {
			t.Errorf("%+v: got %d added marks", c, got)
		}
	}
}

func TestKernelMustMarkPackets(t *testing.T) {
	for _, c := range []struct {
		name, keys string
		network    bool
		kernel     error
		refused    bool
	}{
		{"no nftables", "fwmark = 1", true, marks.ErrNoNftables, true},
		{"nftables", "fwmark = 1", true, nil, false},
		{"unknown", "fwmark = 1", true, errors.New("operation not permitted"), false},
		{"no mark", "", true, marks.ErrNoNftables, false},
		{"another machine", "fwmark = 1", false, marks.ErrNoNftables, false},
	} {
		dir := t.TempDir()
		g := New(running(fileWithReals(t, dir, "", "1:up"), "1:up"), fileWithReals(t, dir, c.keys, "1:up"), Question{})
		g.Network, g.tryMarks = c.network, func([]marks.Rule) error { return c.kernel }
		err := g.Judge(t.Context()).Err()
		if refused := err != nil && strings.Contains(err.Error(), "ipvsd.toml:1: web would get no clients"); refused != c.refused {
			t.Errorf("%s: got %v, want refused: %t", c.name, err, c.refused)
		}
	}
}
