package serving

import (
	"maps"
	"net/netip"
	"slices"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestFailingReals(t *testing.T) {
	back := table.Pair{Service: table.ServiceKey{FWMark: 1}, Real: netip.MustParseAddrPort("10.0.0.1:80")}
	web := back.Service.String()
	justBack := status.Real{Address: back.Real.String(), Weight: 1}
	hasServed := status.Real{Address: back.Real.String(), Weight: 1, Inactive: 1}
	serves := status.Real{Address: "a", Weight: 1}
	fails := status.Real{Address: "b", Weight: 1, ClientsFail: true}
	drained := status.Real{Address: "c"}
	for _, tt := range []struct {
		name  string
		reals []status.Real
		want  []string
	}{
		{"none", []status.Real{serves, drained}, nil},
		{"one", []status.Real{serves, fails}, []string{web + " -> b"}},
		{"one beside another that is just back", []status.Real{serves, fails, justBack}, []string{web + " -> b"}},
		{"all but one that has served since", []status.Real{fails, hasServed}, []string{web + " -> b"}},
		{"all but one that is just back", []status.Real{fails, justBack}, nil},
		{"all that have weight", []status.Real{fails, drained}, nil},
	} {
		failing := failingReals(status.Status{Virtuals: []status.Virtual{{Service: web, Reals: tt.reals}}}, []table.Pair{back})
		if got := slices.Sorted(maps.Keys(failing)); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
