package member

import (
	"github.com/ipvsd/ipvsd/director/connsync/mirror"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
)

// Connections returns the entries of this director's connection table, also if the kernel's list of them is too slow.
func (m *Member) Connections() conns.Source {
	reportsAll := func() bool { return m.sync.relay.Status().ReportsAll() }
	return mirror.Reader{Table: m.sync.mirror, Kernel: conns.Kernel{}, ReportsAll: reportsAll}
}
