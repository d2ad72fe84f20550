package syncd

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/kernel/conns"
)

// Have is the part of the kernel's state that is relevant for a Want.
type Have struct {
	Running    []Daemon     // at most one of each role
	Source     netip.Addr   // from which the master sends; invalid: unknown, or none
	Addrs      []netip.Addr // of the machine: on lo, a master can send from any of them
	Down       bool         // lo is down
	BackupOnly bool         // net.ipv4.vs.backup_only

	pressure conns.Pressure
}

// Op is the operation of a step.
type Op uint8

// The operations, in no particular order. Plan documents the order of
// execution.
const (
	Start Op = iota + 1
	Stop
	ClearBackupOnly
)

// Step is one change, as data. The printed form is the ipvsadm command line
// without the program name. For ClearBackupOnly, it is the complete sysctl
// command.
type Step struct {
	Op     Op
	Daemon Daemon // for Stop: the running daemon
	Reason string
}

func (s Step) String() string {
	switch s.Op {
	case Start:
		return "--start-daemon " + s.Daemon.String()
	case Stop:
		return "--stop-daemon " + s.Daemon.Role.String()
	}
	return "sysctl -w net.ipv4.vs.backup_only=0"
}

// Plan returns the steps after which both daemons run as wanted.
//
// backup_only is cleared first, because otherwise this director rejects its own
// traffic as soon as a backup daemon starts. The backup starts before the
// master, so that this director can already receive when it begins to send. A
// daemon can't be changed and there is only one of each role, so it must be
// stopped before it is started again. This loses the messages that the others
// send in the meantime and those that a master has not sent yet, so a daemon is
// replaced only if it is of no use.
func Plan(have Have, want Want) []Step {
	var steps []Step
	refused := have.BackupOnly && !want.ManageSysctl
	if have.BackupOnly && !refused {
		steps = append(steps, Step{Op: ClearBackupOnly, Reason: "otherwise a backup sync daemon keeps this director from forwarding"})
	}
	for _, role := range []Role{Backup, Master} {
		d := want.Daemon(role)
		r, running := have.daemon(role)
		if role == Backup && refused {
			if running {
				steps = append(steps, Step{Stop, r, "backup_only is 1, so a backup sync daemon keeps this director from forwarding"})
			}
			continue
		}
		if role == Backup && have.pressure == conns.Full {
			if running {
				steps = append(steps, Step{Stop, r, "the connection table is full"})
			}
			continue
		}
		reason := "not running"
		if running {
			if reason = have.fault(r, d); reason == "" {
				continue
			}
			steps = append(steps, Step{Stop, r, reason})
		}
		steps = append(steps, Step{Start, d, reason})
	}
	return steps
}

// Problems returns the reasons why connections are not synchronized although
// the plan is empty.
func Problems(have Have, want Want) []string {
	var ps []string
	if have.Down {
		ps = append(ps, "interface lo is down")
	}
	if have.BackupOnly && !want.ManageSysctl {
		ps = append(ps, "net.ipv4.vs.backup_only is 1, so this director receives no synced connections "+
			"(a backup sync daemon would keep it from forwarding); set it to 0")
	}
	if have.pressure == conns.Full {
		ps = append(ps, "the connection table takes most of the memory, so no more synced connections are received")
	}
	return ps
}

func (h Have) daemon(role Role) (Daemon, bool) {
	i := slices.IndexFunc(h.Running, func(d Daemon) bool { return d.Role == role })
	if i < 0 {
		return Daemon{}, false
	}
	return h.Running[i], true
}

// fault returns the reason why a running daemon is of no use, or "" if it
// works.
func (h Have) fault(running, want Daemon) string {
	if running != want {
		return fmt.Sprintf("runs as %s, not as %s", running, want)
	}
	// A master's socket stays bound to the address that the kernel chose at its start.
	if running.Role == Master && h.Source.IsValid() && !slices.Contains(h.Addrs, h.Source) {
		return fmt.Sprintf("sends from %s, which interface lo doesn't have", h.Source)
	}
	return ""
}
