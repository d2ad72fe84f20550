package gate

import (
	"errors"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/kernel/marks"
)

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
