package records

import (
	"context"
	"net/netip"

	"github.com/ipvsd/ipvsd/director/table"
)

// WithFilter calls f with a filter for the kernel's virtual services, which include the real servers that have left the file.
// If a real server has appeared meanwhile, it calls f once more: to reorder them, the director deletes them for a moment.
func WithFilter(ctx context.Context, kernel table.Kernel, vips, others []netip.Addr, f func(*Filter) error) error {
	pass := func(state table.State) error {
		pick := NewFilter(ServicesOf(state), vips)
		pick.Others = others
		return f(pick)
	}
	before, err := kernel.ReadState(ctx)
	if err != nil {
		return err
	}
	if err := pass(before); err != nil {
		return err
	}
	after, err := kernel.ReadState(ctx)
	if err != nil || !hasMoreReals(after, before) {
		return err
	}
	return pass(after)
}

func hasMoreReals(state, than table.State) bool {
	for key, e := range state {
		for addr := range e.Reals {
			if _, ok := than[key].Reals[addr]; !ok {
				return true
			}
		}
	}
	return false
}
