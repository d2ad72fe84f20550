package scenario

import (
	"strings"

	ipvsdcluster "github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

func (f *farm) eventually(what string, ok func(status.Status) bool) {
	f.t.Helper()
	lab.Eventually(f.t, what, func() bool { return ok(f.status()) })
}

// awaitState waits until a real server has a state.
func (f *farm) awaitState(virtual, addr, state string) {
	f.t.Helper()
	f.eventually(addr+" is "+state, func(s status.Status) bool { return real(s, virtual, addr).State == state })
}

// group is what a director says of a group; nothing while it doesn't run.
func (l *lb) group(name string) ipvsdcluster.GroupStatus {
	l.t.Helper()
	if s := l.status(); s.Cluster != nil {
		for _, g := range s.Cluster.Groups {
			if g.Name == name {
				return g
			}
		}
	}
	return ipvsdcluster.GroupStatus{}
}

// hasAll reports whether a director says that it has all connections.
func (l *lb) hasAll() bool {
	if c := l.status().Cluster; c != nil {
		for _, m := range c.Members {
			if m.Self && m.Sync != nil {
				return m.Sync.State == "complete"
			}
		}
	}
	return false
}

// counts returns a director's connections to both real servers of a virtual service.
func (l *lb) counts(virtual string) (active, inactive uint32) {
	for _, v := range l.status().Virtuals {
		for _, r := range v.Reals {
			if v.Name == virtual {
				active, inactive = active+r.Active, inactive+r.Inactive
			}
		}
	}
	return active, inactive
}

// table is the kernel's table as ipvsadm prints it.
func (f *farm) table() string { f.t.Helper(); return printTable(f.director) }

// awaitTable waits until the table has each of the lines; "!line" is one that
// it must not have.
func (f *farm) awaitTable(lines ...string) {
	f.t.Helper()
	lab.Eventually(f.t, "the table has "+strings.Join(lines, "; "), func() bool {
		return hasLines(readTable(f.t, f.director), lines...)
	})
	if got := f.table(); !hasLines(got, lines...) {
		f.t.Fatalf("ipvsadm does not print %s:\n%s", strings.Join(lines, "; "), got)
	}
}
