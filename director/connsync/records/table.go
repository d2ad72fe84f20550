package records

import (
	"context"
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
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

// ReadTable passes the entries of the kernel's list for the addresses vips to send. others are the remaining virtual
// addresses. It waits for the end of a flood, which would fill the receiver's memory, too.
func ReadTable(ctx context.Context, kernel table.Kernel, vips, others []netip.Addr, send func(records []byte) error) error {
	for conns.ReadPressure(host.ProcSys) != conns.Normal {
		if !worker.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
	}
	return WithFilter(ctx, kernel, vips, others, func(pick *Filter) error { return readList(ctx, pick, send) })
}

func readList(ctx context.Context, pick *Filter, send func(records []byte) error) error {
	for page, err := range conns.Whole(ctx) {
		if err != nil {
			return err
		}
		var part []byte
		for _, e := range page {
			part = pick.Append(part, e)
		}
		if err := send(part); err != nil {
			return err
		}
	}
	return nil
}
