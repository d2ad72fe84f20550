package records

import (
	"context"
	"net/netip"
	"slices"
	"testing"

	"github.com/ipvsd/ipvsd/director/table"
)

// changingKernel has one real server in the reads for which present is set.
type changingKernel struct {
	table.Kernel
	present []bool
}

var someReal = netip.MustParseAddrPort("10.0.0.1:80")

func (k *changingKernel) ReadState(context.Context) (table.State, error) {
	present := k.present[0]
	k.present = k.present[1:]
	if !present {
		return nil, nil
	}
	return table.State{table.ByMark(table.IPv4, 1): {Reals: map[netip.AddrPort]table.Real{someReal: {Addr: someReal}}}}, nil
}

func TestFilterDuringReorder(t *testing.T) {
	for _, c := range []struct{ present, passes []bool }{
		{[]bool{true, true}, []bool{true}},
		{[]bool{true, false}, []bool{true}},
		{[]bool{false, true}, []bool{false, true}},
	} {
		var passes []bool
		err := WithFilter(t.Context(), &changingKernel{present: c.present}, nil, nil, func(pick *Filter) error {
			passes = append(passes, pick.Knows(someReal.Addr()))
			return nil
		})
		if err != nil || !slices.Equal(passes, c.passes) {
			t.Errorf("%v: got %v, %v", c.present, passes, err)
		}
	}
}
