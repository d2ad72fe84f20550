package instance

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// packaged matches the paths by which the command of the packages is called. heartbeat doubles a slash.
var packaged = regexp.MustCompile(`^((/usr)?/+sbin/+|/etc/(ha\.d|heartbeat)/+resource\.d/+|\./)?ldirectord$`)

// Daemon is a running daemon, with all that its successor needs to start in the same way.
type Daemon struct {
	Process
	Version     string // "original", "this", or "other" for another version of ipvsd
	File        string // on its command line; "" if there is none
	Path        string // where File is
	Directory   string // in which it was started
	Cgroup      string
	Environment []string
}

// Daemons returns the daemons that have a pid file and were started by the command of the packages. Other copies of
// ldirectord and those in containers are left out.
func Daemons() (list []Daemon) {
	for _, path := range pidFiles() {
		pid, _ := readPID(path)
		if slices.ContainsFunc(list, func(d Daemon) bool { return d.PID == pid }) {
			continue
		}
		// The second test is for a process that has got the number meanwhile.
		if p := readProcess(pid); p.isPackaged() {
			if d := p.describe(); readProcess(pid).isPackaged() {
				list = append(list, d)
			}
		}
	}
	return list
}

func (p Process) isPackaged() bool {
	onThisMachine := p.isNamedLikeTheProgram() && SameFile(p.path("root"), "/")
	return onThisMachine && p.isVerified() && slices.ContainsFunc(p.args, packaged.MatchString)
}

func (p Process) describe() Daemon {
	d := Daemon{Process: p, Version: "other", Directory: "/"}
	if p.runsPerl() {
		d.Version = "original"
	} else if p.runsThisProgram() {
		d.Version = "this"
	}
	for _, v := range strings.Split(p.read("environ"), "\x00") {
		name, value, ok := strings.Cut(v, "=")
		if ok && !strings.HasPrefix(name, "IPVSD_LDIRECTORD_") { // these tell a process that it is the daemon
			d.Environment = append(d.Environment, v)
		}
		if name == "PWD" && filepath.IsAbs(value) {
			d.Directory = value
		}
	}
	d.File, _ = p.command()
	d.Path, _ = locate("", cmp.Or(d.File, defaultFile))
	if !filepath.IsAbs(d.Path) {
		d.Path = filepath.Join(d.Directory, d.Path)
	}
	d.Path = filepath.Clean(d.Path)
	for line := range strings.Lines(p.read("cgroup")) {
		if group, ok := strings.CutPrefix(line, "0::"); ok {
			d.Cgroup = strings.TrimSuffix(group, "\n")
		}
	}
	return d
}
