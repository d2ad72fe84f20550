package scenario

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

// lb is one director of a cluster.
type lb struct {
	t    *testing.T
	host *lab.Host
	name string
	dir  string
	proc *lab.Proc
}

func (l *lb) socket() string { return filepath.Join(l.dir, "ipvsd.sock") }

func (l *lb) config() string { return filepath.Join(l.dir, "ipvsd.toml") }

func (l *lb) state() string { return filepath.Join(l.dir, "state") }

// start writes the file and starts the director.
func (l *lb) start(file string) {
	l.t.Helper()
	if err := os.WriteFile(l.config(), []byte(file), 0o644); err != nil {
		l.t.Fatal(err)
	}
	l.proc = l.host.Start(os.Getenv(binaryVar), "director", "-c", l.config(), "--socket", l.socket())
	proc := l.proc
	l.t.Cleanup(func() {
		if l.t.Failed() {
			l.t.Logf("%s:\n%s", l.name, proc.Output())
		}
	})
}

// stop ends a director as an operator does.
func (l *lb) stop() {
	l.t.Helper()
	l.proc.Signal(syscall.SIGTERM)
	if err := l.proc.Wait(settleLimit); err != nil {
		l.t.Fatalf("%s: stop: %v", l.name, err)
	}
}

// reload replaces the file and waits until the director has taken it.
func (l *lb) reload(file string) {
	l.t.Helper()
	before := l.status().Config.Reloads["ok"]
	l.hangUp(file)
	lab.Eventually(l.t, l.name+" took the file", func() bool { return l.status().Config.Reloads["ok"] > before })
}

// hangUp replaces the file and doesn't wait.
func (l *lb) hangUp(file string) {
	l.t.Helper()
	if err := os.WriteFile(l.config(), []byte(file), 0o644); err != nil {
		l.t.Fatal(err)
	}
	l.proc.Signal(syscall.SIGHUP)
}

// die is a machine's death: silence, and nothing of the process goes on.
func (l *lb) die() {
	l.host.Cut()
	l.proc.Kill()
}

// reboot stops a director, empties its kernel and starts it again.
func (l *lb) reboot() {
	l.t.Helper()
	l.stop()
	l.host.ForgetIPVS()
	l.start(mustRead(l.t, l.config()))
}

// runs is whether the director was started and has not ended.
func (l *lb) runs() bool { return l.proc != nil && l.proc.Running() }

func (f *farm) file() string { return filepath.Join(f.dir, "ipvsd.toml") }

func (f *farm) socket() string { return filepath.Join(f.dir, "ipvsd.sock") }

// write writes the file, with the farm's own state directory.
func (f *farm) write(body string) {
	f.t.Helper()
	head := fmt.Sprintf("[director]\nstate_dir = %q\n%s\n", filepath.Join(f.dir, "state"), f.directorKeys)
	if err := os.WriteFile(f.file(), []byte(head+body), 0o644); err != nil {
		f.t.Fatal(err)
	}
}

// start writes the file, starts the director and waits until it is ready.
func (f *farm) start(body string) *lab.Proc {
	f.t.Helper()
	f.write(body)
	return f.restart()
}

// restart starts the director with the file as it is.
func (f *farm) restart() *lab.Proc {
	f.t.Helper()
	f.proc = f.director.Start(os.Getenv(binaryVar), "director", "-c", f.file(), "--socket", f.socket())
	f.t.Cleanup(func() {
		if f.t.Failed() {
			f.t.Logf("ipvsd director:\n%s", f.proc.Output())
			f.t.Logf("table:\n%s", f.director.Run("ipvsadm", "-Ln"))
		}
	})
	f.eventually("the director is ready and has added its addresses, or says why not", func(s status.Status) bool {
		return s.Ready && !slices.ContainsFunc(s.Addresses, func(a status.Address) bool {
			return a.State == status.AddressMissing && a.Error == ""
		})
	})
	return f.proc
}

// reload replaces the file and waits until the director has taken it.
func (f *farm) reload(body string) {
	f.t.Helper()
	before := f.status().Config.Reloads["ok"]
	f.write(body)
	f.proc.Signal(syscall.SIGHUP)
	f.eventually("the reload is done", func(s status.Status) bool { return s.Config.Reloads["ok"] > before })
}

// try runs ipvsd on the director and returns its output and exit status.
func (f *farm) try(args ...string) (string, int) {
	f.t.Helper()
	return tryOn(f.t, f.director, args...)
}

// must runs an operator's command on the director.
func (f *farm) must(args ...string) string {
	f.t.Helper()
	out, code := f.try(append(args, "--socket", f.socket())...)
	if code != 0 {
		f.t.Errorf("ipvsd %s: exit %d\n%s", strings.Join(args, " "), code, out)
	}
	return out
}

// must runs an operator's command on a director.
func (l *lb) must(args ...string) string {
	l.t.Helper()
	out, code := tryOn(l.t, l.host, append(args, "--socket", l.socket())...)
	if code != 0 {
		l.t.Errorf("%s: ipvsd %s: exit %d\n%s", l.name, strings.Join(args, " "), code, out)
	}
	return out
}

func (f *farm) clean() {
	f.t.Helper()
	f.director.Run(os.Getenv(binaryVar), "clean", "--state-dir", filepath.Join(f.dir, "state"), "--socket", f.socket())
}

func tryOn(t *testing.T, h *lab.Host, args ...string) (string, int) {
	t.Helper()
	out, err := h.Try(append([]string{os.Getenv(binaryVar)}, args...)...)
	return out, exitStatus(t, err)
}

func exitStatus(t *testing.T, err error) int {
	t.Helper()
	if err == nil {
		return 0
	}
	exit, ok := err.(interface{ ExitCode() int })
	if !ok {
		t.Fatal(err)
	}
	return exit.ExitCode()
}

// status is the director's status; it is empty while no director runs.
func (f *farm) status() status.Status {
	f.t.Helper()
	return statusOf(f.t, f.socket())
}

// status is the director's status; it is empty while no director runs.
func (l *lb) status() status.Status {
	l.t.Helper()
	return statusOf(l.t, l.socket())
}

// hasVIP is whether the kernel of the director's host has the address.
func (l *lb) hasVIP() bool {
	for _, p := range l.host.Addrs("eth0") {
		if p.Addr().String() == vip4 {
			return true
		}
	}
	return false
}

func mustWrite(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
