package decide

import (
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
)

// In each case, the active director chooses the first real server.
func TestNextWriter(t *testing.T) {
	failed := Result{Began: start, Since: start} // if both have this result and the writer is down, it stays
	for _, c := range []struct {
		name, reals   string
		first, second Result
		cuts          bool
	}{
		{name: "the kernel has only the next", reals: "up kernel=0, down writer"},
		{name: "the kernel has both", reals: "up kernel=0, down writer kernel=5", cuts: true},
		{name: "a later one has no verdict", reals: "up, down writer, new"},
		{name: "a weight by hand outranks a drain", reals: "up drained writer hand=5 kernel=5 busy, up"},
		{name: "a disable outranks a drain", reals: "up, up agent=0 disabled writer kernel=5 busy", cuts: true},
		{name: "the former is not down", reals: "up, up drained writer", first: failed, second: failed},
		{name: "the next has no check", reals: "up, down writer", second: failed},
		{name: "the former has no check", reals: "up, down writer", first: failed},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFarm(t, "exclusive cluster", c.reals)
			f.Roles = []cluster.GroupRole{{VIPs: []netip.Addr{web.Addr.Addr()}, State: core.Active}}
			f.Reals.Change(server(1), func(r *RealServer) { r.Result = c.first })
			f.Reals.Change(server(2), func(r *RealServer) { r.Result = c.second })
			s := f.decide()
			if want := server(1).Real; s.Writer != want {
				t.Errorf("got the writer %v, want %v", s.Writer, want)
			}
			if s.Cuts != c.cuts {
				t.Errorf("cuts: got %t, want %t", s.Cuts, c.cuts)
			}
		})
	}
}
