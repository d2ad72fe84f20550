package member

import (
	"slices"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
)

func TestLeftGroups(t *testing.T) {
	// Each letter is one second. h: held here; o: by another director; r: the same, but a rollback may come; -: by nobody.
	for _, tt := range []struct {
		name, history string
		want          []int
	}{
		{"a failover", "hooooooooooooo", []int{6}},
		{"two failovers", "hoooooohoooooo", []int{6, 13}},
		{"a standby from the start", "oooooooo", nil},
		{"a failover that is undone", "hooooohooooo", nil},
		{"no successor", "h--------", nil},
		{"the successor dies", "hoooo-oooooo", []int{11}},
		{"a long check of the move", "hrrrrrrrro", []int{9}},
		{"a late rollback", "hrrrrrrrrh", nil},
	} {
		left := leftGroups{}
		var got []int
		for second, letter := range tt.history {
			g := core.GroupStatus{Name: "web", State: core.Standby, Holder: "lb2"}
			switch letter {
			case 'h':
				g.State, g.Holder = core.Active, "lb1"
			case '-':
				g.Holder = ""
			}
			mayReturn := func(string) bool { return letter == 'r' }
			if gone := left.update([]core.GroupStatus{g}, mayReturn, time.Unix(int64(second), 0)); gone != nil {
				got = append(got, second)
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: resets at the seconds %v, want %v", tt.name, got, tt.want)
		}
	}
}
