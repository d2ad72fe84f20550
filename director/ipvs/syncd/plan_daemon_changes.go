package syncd

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/internal/kernel/conns"
)

// Have is the part of the kernel's state that is relevant for a Want.
type Have struct {
	Running    []Running // at most one of each role
	Link       Link      // the wanted interface; zero: it doesn't exist
	BackupOnly bool      // net.ipv4.vs.backup_only

	pressure conns.Pressure
}

// Running is a daemon with information from its socket.
type Running struct {
	Daemon
	Index  int        // index of the interface to which the socket is bound; 0: unknown
	Source netip.Addr // address from which a master sends; invalid: unknown
}

// Link is a network interface.
type Link struct {
	Index int
	Up    bool
	Addrs []netip.Addr // IPv4 addresses
	// Usable reports whether one of Addrs can be the source address of a master:
	// a primary address of global scope. Without one, the kernel uses an address of
	// another interface or none at all, and reports no error.
	Usable bool
}

// Op is the operation of a step.
type Op uint8

// The operations, in no particular order. Plan documents the order of
// execution.
const (
	Start Op = iota + 1
	Stop
	ClearBackupOnly
	startInVRF // Start with ip_nonlocal_bind; only after errInVRF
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
//
// If a start would fail, or would succeed without effect, there is no step for
// it. Problems returns the reason.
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
				steps = append(steps, Step{Stop, r.Daemon, "backup_only is 1, so a backup sync daemon keeps this director from forwarding"})
			}
			continue
		}
		if role == Backup && have.pressure == conns.Full {
			if running {
				steps = append(steps, Step{Stop, r.Daemon, "the connection table is full"})
			}
			continue
		}
		if !have.Link.Usable {
			continue
		}
		reason := "not running"
		if running {
			if reason = have.fault(r, d); reason == "" {
				continue
			}
			steps = append(steps, Step{Stop, r.Daemon, reason})
		}
		steps = append(steps, Step{Start, d, reason})
	}
	return steps
}

// Teardown returns the steps that stop the daemons that match ours, and no
// others. The master stops last, because it may still have messages to send.
func Teardown(have Have, ours Want) []Step {
	var steps []Step
	for _, role := range []Role{Backup, Master} {
		if r, ok := have.daemon(role); ok && !differs(r.Daemon, ours.Daemon(role)) {
			steps = append(steps, Step{Stop, r.Daemon, "no longer wanted"})
		}
	}
	return steps
}

// Problems returns the reasons why connections are not synchronized although
// the plan is empty.
func Problems(have Have, want Want) []string {
	var ps []string
	add := func(format string, a ...any) { ps = append(ps, fmt.Sprintf(format, a...)) }
	switch l := have.Link; {
	case want.Interface == "":
		add("connection sync has no interface")
	case l.Index == 0:
		add("there is no interface %s", want.Interface)
	case !l.Usable:
		add("interface %s has no IPv4 address: the kernel can't send connections from it, and reports no error", want.Interface)
	case !l.Up:
		add("interface %s is down", want.Interface)
	}
	if have.BackupOnly && !want.ManageSysctl {
		add("net.ipv4.vs.backup_only is 1, so this director receives no synced connections " +
			"(a backup sync daemon would keep it from forwarding); set it to 0")
	}
	if have.pressure == conns.Full {
		add("the connection table takes most of the memory, so no more synced connections are received")
	}
	return ps
}

func (h Have) daemon(role Role) (Running, bool) {
	i := slices.IndexFunc(h.Running, func(r Running) bool { return r.Role == role })
	if i < 0 {
		return Running{}, false
	}
	return h.Running[i], true
}

// fault returns the reason why a running daemon is of no use, or "" if it
// works.
func (h Have) fault(r Running, want Daemon) string {
	if differs(r.Daemon, want) {
		return fmt.Sprintf("runs as %s, not as %s", r.Daemon, want)
	}
	// A socket stays bound to the old interface index and, for a master, to the
	// address that was the first one of the interface. The kernel doesn't show the
	// interface of a master's socket, so the backup's socket is used for both.
	if slices.ContainsFunc(h.Running, func(r Running) bool {
		return r.Interface == want.Interface && r.Index != 0 && r.Index != h.Link.Index
	}) {
		return fmt.Sprintf("interface %s was recreated", want.Interface)
	}
	if r.Source.IsValid() && !slices.Contains(h.Link.Addrs, r.Source) {
		return fmt.Sprintf("sends from %s, which interface %s doesn't have", r.Source, want.Interface)
	}
	return ""
}

// differs reports whether a running daemon has other settings than the wanted one. The
// buffer of a backup may be larger than necessary.
func differs(have, want Daemon) bool {
	if have.Role == Backup {
		have.MaxLen = min(have.MaxLen, want.MaxLen)
	}
	return have != want
}
