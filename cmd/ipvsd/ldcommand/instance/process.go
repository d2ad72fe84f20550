package instance

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

// Process is a process of this machine. The zero Process is none.
type Process struct {
	PID  int
	args []string // none if it has ended, or isn't root's
}

func readProcess(pid int) Process {
	p := Process{PID: pid}
	if args := parseCommandLine(p.read("cmdline")); statusField(p.read("status"), "Uid") == rootIDs {
		p.args = args
	}
	return p
}

// rootIDs are the real, effective, saved and file system user ID of root's processes.
const rootIDs = "0\t0\t0\t0"

func parseCommandLine(text string) []string {
	if text = strings.TrimRight(text, "\x00 "); text == "" {
		return nil
	}
	return strings.Split(text, "\x00")
}

func (p Process) path(name string) string { return "/proc/" + strconv.Itoa(p.PID) + "/" + name }

func (p Process) read(name string) string {
	data, _ := os.ReadFile(p.path(name)) // the process may have ended
	return string(data)
}

// statusField returns a field of the text of /proc/PID/status.
func statusField(status, field string) string {
	_, rest, _ := strings.Cut(status, "\n"+field+":\t")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

// IsOriginal reports whether the process runs the Perl program.
func (p Process) IsOriginal() bool {
	return len(p.args) > 0 && strings.HasPrefix(filepath.Base(p.args[0]), "perl")
}

// command returns the file and the action on the command line, if it is one of ldirectord.
func (p Process) command() (file, action string) {
	at := slices.IndexFunc(p.args, func(arg string) bool { return strings.Contains(filepath.Base(arg), Program) })
	if at < 0 {
		return "", ""
	}
	words := p.args[at+1:]
	for len(words) > 0 && strings.HasPrefix(words[0], "-") {
		words = words[1:]
	}
	switch {
	case len(words) == 1 && slices.Contains(Actions, words[0]):
		return "", words[0]
	case len(words) > 1 && slices.Contains(Actions, words[1]):
		return words[0], words[1]
	}
	return "", ""
}

// isDaemon reports whether the command line is that of a daemon. The number in a pid file may have been reused, for
// example by an editor of ldirectord.cf or by `ldirectord status`.
func (p Process) isDaemon() bool {
	if _, action := p.command(); action != "" {
		return p.PID != os.Getpid() && strings.HasSuffix(action, "start")
	}
	return len(p.args) > 0 && strings.Contains(filepath.Base(p.args[0]), Program)
}

// isVerified reports whether the process is a daemon by more than its command line. Every user can give any command
// line, name and environment to a process of root, by starting a set-user-ID program.
func (p Process) isVerified() bool {
	if !p.isDaemon() {
		return false
	}
	if os.Geteuid() != 0 {
		return true // this process sees neither locks nor executables, and can't do anything to a daemon
	}
	return p.holdsLock() || p.runsPerl() || p.runsThisProgram()
}

func (p Process) runsPerl() bool {
	executable, _ := os.Readlink(p.path("exe")) // the process may have ended
	return strings.HasPrefix(filepath.Base(executable), "perl")
}

func (p Process) runsThisProgram() bool { return SameFile(p.path("exe"), "/proc/self/exe") }

// isNamedLikeTheProgram reports whether the name of the process begins with "ldirectord", and it uses the same IPVS
// table as this process.
func (p Process) isNamedLikeTheProgram() bool {
	return strings.HasPrefix(p.read("comm"), Program) && SameFile(p.path("ns/net"), "/proc/self/ns/net")
}

// reads reports whether the command line names the file of the instance.
func (p Process) reads(i Instance) bool {
	file, _ := p.command()
	root := p.path("root")
	if _, err := os.Stat(root); err != nil {
		root = "" // only root may look there
	}
	path, found := locate(root, cmp.Or(file, defaultFile))
	return found && SameFile(root+path, i.Abs)
}

// Find returns the daemon of the instance. If there is none, stale reports whether it has left a pid file.
func (i Instance) Find() (daemon Process, stale bool) {
	if pid := lockHolder(i.lockFile()); pid != 0 {
		return readProcess(pid), false
	}
	pid, stale := readPID(i.PIDFile())
	if p := readProcess(pid); p.isVerified() {
		// The daemon of the default file has two pid files, and another file may have one of these names.
		if file, action := p.command(); action == "" || nameOf(file) == i.Name || !i.Found || p.reads(i) {
			return p, false
		}
		stale = false
	}
	// The original has no lock. Its pid file may have another name, and it deletes it after an error in the file.
	for _, p := range originals() {
		if p.isDaemon() && p.reads(i) {
			return p, false
		}
	}
	return Process{}, stale
}

// originals returns the processes of the Perl program: daemons, workers and commands.
func originals() (list []Process) {
	all, _ := procfs.AllProcs()
	for _, found := range all {
		if p := (Process{PID: found.PID}); p.isNamedLikeTheProgram() && p.runsPerl() {
			list = append(list, readProcess(p.PID))
		}
	}
	return list
}

// Signal sends a signal, unless the process has ended.
func (p Process) Signal(sig syscall.Signal) error {
	if err := syscall.Kill(p.PID, sig); err != syscall.ESRCH {
		return err
	}
	return nil
}

// AwaitEnd reports whether the daemon has ended within the limit.
func (p Process) AwaitEnd(limit time.Duration) bool {
	deadline := time.Now().Add(limit)
	for readProcess(p.PID).args != nil || p.holdsLock() {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(5 * time.Millisecond)
	}
	return true
}

// OriginalRuns reports whether there is any process of the original.
func OriginalRuns() bool { return len(originals()) > 0 }

// KillWorkers ends the processes that the original starts with fork=yes, one for each virtual service. They outlive
// a killed daemon and continue to change the table. services are named as in their titles, such as
// "tcp:192.0.2.10:80". The workers of parent end, too, whatever their services are.
func KillWorkers(parent Process, services []string) {
	for _, p := range originals() {
		title := strings.Fields(strings.Join(p.args, " "))
		if len(title) < 2 || title[0] != Program || !strings.Contains(title[1], ":") {
			continue
		}
		if slices.Contains(services, title[1]) || parent.PID != 0 && statusField(p.read("status"), "PPid") == strconv.Itoa(parent.PID) {
			_ = p.Signal(syscall.SIGKILL) // only root gets this far
		}
	}
}
