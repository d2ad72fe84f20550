package checker

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// processKind looks for a running program on this machine. It is not in kinds,
// because it says nothing about a real server. Spec.Command is the program's name.
var processKind = kind{
	typ:    Process,
	keys:   keysOf("command"),
	target: portless,
	build: func(s *Spec, _ buildContext) (probe, error) {
		return &processProbe{proc: "/proc", name: s.Command}, nil
	},
}

// commLength is the length to which the kernel cuts the name of a process
// (TASK_COMM_LEN without its NUL).
const commLength = 15

type processProbe struct {
	proc string // /proc
	name string
	pid  string // of the process that was last found; "": none

	found func(pid string) // is told each new pid; may be nil
}

func (p *processProbe) check(context.Context, *transcript) Result {
	if p.pid != "" && p.runs(p.pid) {
		return good("process " + p.pid)
	}
	lost := p.pid != ""
	r := p.search()
	if lost && !r.OK {
		r = p.search() // a successor that forks to become a daemon can slip through one listing
	}
	if r.OK && p.found != nil {
		p.found(p.pid)
	}
	return r
}

// search looks at all processes, and sets p.pid.
func (p *processProbe) search() Result {
	p.pid = ""
	dir, err := os.Open(p.proc)
	if err != nil {
		return void(err.Error())
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	if err != nil {
		return void(err.Error())
	}
	for _, pid := range names {
		if strings.Trim(pid, "0123456789") == "" && p.runs(pid) {
			p.pid = pid
			return good("process " + pid)
		}
	}
	if ProcessesHidden(p.proc) {
		return void(p.proc + " hides the processes of other users")
	}
	return bad(fmt.Sprintf("no process has the name %s", p.name))
}

// runs reports whether a process has the name and isn't a zombie. The format of
// the file is "PID (NAME) STATE …" (proc_pid_stat(5)).
func (p *processProbe) runs(pid string) bool {
	stat, err := os.ReadFile(filepath.Join(p.proc, pid, "stat"))
	if err != nil {
		return false // the process has ended
	}
	begin, end := bytes.IndexByte(stat, '('), bytes.LastIndex(stat, []byte(") "))
	if begin < 0 || end < begin || end+2 >= len(stat) {
		return false
	}
	state := stat[end+2]
	return string(stat[begin+1:end]) == p.name[:min(len(p.name), commLength)] && state != 'Z' && state != 'X'
}

// ProcessesHidden reports whether proc, which is usually /proc, shows a user only
// the user's own processes: the mount option hidepid, or ProtectProc of systemd.
func ProcessesHidden(proc string) bool {
	_, err := os.ReadFile(filepath.Join(proc, "1", "stat"))
	return err != nil
}
