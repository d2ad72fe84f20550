package gate

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/table"
)

func TestCutsAreNamed(t *testing.T) {
	dir := t.TempDir()
	before := fileWithReals(t, dir, "", "1:up", "2:up", "3:up", "4:up")
	now := running(before, "up", "up", "up", "up")
	pair := func(n string) table.Pair {
		return pairOf(&before.Virtuals[0], netip.MustParseAddrPort("192.0.2."+n+":80"))
	}
	now.Active = map[table.Pair]uint32{pair("1"): 5, pair("2"): 7, pair("4"): 1, pair("9"): 3} // 9 has left before
	for _, c := range []struct {
		what  string
		reals []string
		want  string
	}{
		{"nothing is removed", []string{"1:up", "2:up", "3:up", "4:up"}, ""},
		{"an idle server is removed", []string{"1:up", "2:up", "4:up"}, ""},
		{"a server gets weight 0", []string{"1:up weight = 0", "2:up", "3:up", "4:up"}, ""},
		{
			"busy servers are removed",
			[]string{"4:up"},
			"the new configuration removes 192.0.2.1:80 and 1 more from web (192.0.2.100:80/tcp), with 12 active connections; " +
				"what is still open after removal_grace (1m0s) is cut",
		},
	} {
		v := New(now, fileWithReals(t, dir, "", c.reals...), Question{}).Judge(t.Context())
		if got := strings.Join(v.Warnings, "\n"); got != c.want {
			t.Errorf("%s: got %q, want %q", c.what, got, c.want)
		}
	}
}
