package farm

import (
	"fmt"
	"strings"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

// Argv returns the command line of an ipvsd command that uses the director's control socket.
func (d *Director) Argv(args ...string) []string {
	argv := append([]string{d.Binary}, args...)
	if d.DefaultPaths {
		return argv
	}
	return append(argv, "--socket", d.Socket())
}

// Try runs an ipvsd command with the director's control socket. It returns the output and the exit status.
// Use [TryOn] for a command that has no --socket.
func (d *Director) Try(args ...string) (string, int) {
	d.T.Helper()
	out, err := d.Host.Try(d.Argv(args...)...)
	return out, ExitStatus(d.T, err)
}

// Must is like Try, but ends the test if the command fails. For example, Must("failover") is a planned failover.
// docs/commands.md lists all commands.
func (d *Director) Must(args ...string) string {
	d.T.Helper()
	return d.Host.Run(d.Argv(args...)...)
}

// WantExit is like Try, but reports an error if the command has another exit status. The test continues.
func (d *Director) WantExit(want int, args ...string) string {
	d.T.Helper()
	out, got := d.Try(args...)
	if got != want {
		d.T.Errorf("%s: ipvsd %s: exit status %d, want %d\n%s", d.Name, strings.Join(args, " "), got, want, out)
	}
	return out
}

// Running reports whether the daemon was started and has not ended.
func (d *Director) Running() bool { return d.Proc != nil && d.Proc.Running() }

// Holds reports whether the host has an address on eth0.
func (d *Director) Holds(addr string) bool { return HasAddress(d.Host, "eth0", addr) }

// HoldsVIP reports whether the host has the VIP on eth0.
func (d *Director) HoldsVIP() bool { return d.Holds(d.VIP) }

// Status asks the daemon's API, and starts no process. The status is empty while no daemon runs.
func (d *Director) Status() status.Status {
	d.T.Helper()
	return StatusAt(d.T, d.Socket())
}

// Await waits until the status fulfills a condition.
func (d *Director) Await(what string, ok func(status.Status) bool) {
	d.T.Helper()
	lab.Eventually(d.T, what, func() bool { return ok(d.Status()) })
}

// AwaitState waits until a real server has a state, as in AwaitState("web", "192.168.0.101:80", status.StateDown).
func (d *Director) AwaitState(virtual, addr, state string) {
	d.T.Helper()
	what := fmt.Sprintf("on %s, the real server %q (address:port) of %q is %s", d.Name, addr, virtual, state)
	d.Await(what, func(s status.Status) bool { return FindReal(s, virtual, addr).State == state })
}

// Group is what a director says of a group; nothing while it doesn't run.
func (d *Director) Group(name string) cluster.GroupStatus {
	d.T.Helper()
	if s := d.Status(); s.Cluster != nil {
		for _, g := range s.Cluster.Groups {
			if g.Name == name {
				return g
			}
		}
	}
	return cluster.GroupStatus{}
}

// HasAllConnections reports whether a director says that it has all connections.
func (d *Director) HasAllConnections() bool {
	if c := d.Status().Cluster; c != nil {
		for _, m := range c.Members {
			if m.Self && m.Sync != nil {
				return m.Sync.State == "complete"
			}
		}
	}
	return false
}

// Connections returns a director's connections to the real servers of a virtual service.
func (d *Director) Connections(virtual string) (active, inactive uint32) {
	for _, v := range d.Status().Virtuals {
		for _, r := range v.Reals {
			if v.Name == virtual {
				active, inactive = active+r.Active, inactive+r.Inactive
			}
		}
	}
	return active, inactive
}

// Table is the kernel's table as ipvsadm prints it.
func (d *Director) Table() string { return PrintTable(d.Host) }

// AwaitTable waits until the table has each of the lines; "!line" is one that
// it must not have.
func (d *Director) AwaitTable(lines ...string) {
	d.T.Helper()
	lab.Eventually(d.T, "the table has "+strings.Join(lines, "; "), func() bool {
		return HasLines(ReadTable(d.T, d.Host), lines...)
	})
	if got := d.Table(); !HasLines(got, lines...) {
		d.T.Fatalf("ipvsadm does not print %s:\n%s", strings.Join(lines, "; "), got)
	}
}
