package director

import (
	"maps"
	"slices"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
)

func TestFailingReals(t *testing.T) {
	serves := status.Real{Address: "a", Weight: 1}
	fails := status.Real{Address: "b", Weight: 1, ClientsFail: true}
	drained := status.Real{Address: "c"}
	for _, tt := range []struct {
		name  string
		reals []status.Real
		want  []string
	}{
		{"none", []status.Real{serves, drained}, nil},
		{"one", []status.Real{serves, fails}, []string{"web -> b"}},
		{"all that have weight", []status.Real{fails, drained}, nil},
	} {
		failing := failingReals(status.Status{Virtuals: []status.Virtual{{Service: "web", Reals: tt.reals}}})
		if got := slices.Sorted(maps.Keys(failing)); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
