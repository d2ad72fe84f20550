package farm

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

// Director is ipvsd on a host.
type Director struct {
	T    *testing.T
	Name string
	Host *lab.Host
	Proc *lab.Proc // the daemon that was started last

	Binary       string
	Dir          string // has the configuration file, the control socket and the state directory
	VIP          string // the address that HoldsVIP looks for
	DirectorKeys string // more lines for the table [director] that Write adds
	DefaultPaths bool   // Launch and commands get no paths, as after an installation; Write and Status can't be used
}

// NewDirector returns a director that doesn't run yet.
func NewDirector(t *testing.T, h *lab.Host) *Director {
	return &Director{T: t, Name: h.Name, Host: h, Binary: Binary(), Dir: t.TempDir(), VIP: VIP4}
}

// Path returns the path of a file in the director's directory.
func (d *Director) Path(name string) string { return filepath.Join(d.Dir, name) }

// Config returns the path of the configuration file.
func (d *Director) Config() string { return d.Path("ipvsd.toml") }

// Socket returns the path of the control socket.
func (d *Director) Socket() string { return d.Path("ipvsd.sock") }

// StateDir returns the path of the state directory.
func (d *Director) StateDir() string { return d.Path("state") }

// Save writes a script or another file into the director's directory, and returns its path.
func (d *Director) Save(name, text string) string {
	d.T.Helper()
	WriteFile(d.T, d.Path(name), text, 0o755)
	return d.Path(name)
}

// Write replaces the configuration file. Unless the text sets state_dir, Write puts the table [director] before it.
func (d *Director) Write(text string) {
	d.T.Helper()
	if !strings.Contains(text, "\nstate_dir = ") {
		text = d.directorTable() + text
	}
	WriteFile(d.T, d.Config(), text, 0o644)
}

func (d *Director) directorTable() string {
	return fmt.Sprintf("[director]\nstate_dir = %q\n%s\n", d.StateDir(), d.DirectorKeys)
}

// Start writes the configuration file and starts the daemon. It doesn't wait.
func (d *Director) Start(text string) {
	d.T.Helper()
	d.Write(text)
	d.Launch()
}

// StartReady writes the configuration file, starts the daemon, and waits until it is ready.
func (d *Director) StartReady(text string) *lab.Proc {
	d.T.Helper()
	d.Write(text)
	return d.LaunchReady()
}

// Launch starts the daemon with the configuration file as it is, or with these flags in place of "-c FILE". It doesn't wait.
func (d *Director) Launch(flags ...string) *lab.Proc {
	d.T.Helper()
	if len(flags) == 0 && !d.DefaultPaths {
		flags = []string{"-c", d.Config()}
	}
	args := append([]string{"director"}, flags...)
	d.Proc = d.Host.Start(d.Argv(args...)...)
	LogOnFailure(d.T, d.Name, d.Proc)
	propertyOf(d).add(d)
	return d.Proc
}

// LaunchReady starts the daemon with the configuration file as it is, and waits until it is ready.
func (d *Director) LaunchReady() *lab.Proc {
	d.T.Helper()
	d.Launch()
	d.T.Cleanup(func() {
		if d.T.Failed() {
			d.T.Logf("table:\n%s", d.Host.Run("ipvsadm", "-Ln"))
		}
	})
	pending := func(a status.Address) bool { return a.State == status.AddressMissing && a.Error == "" }
	d.Await("the director is ready and has added its addresses, or says why not", func(s status.Status) bool {
		return s.Ready && !slices.ContainsFunc(s.Addresses, pending)
	})
	return d.Proc
}

// Reload replaces the configuration file, and waits until the daemon has loaded it.
func (d *Director) Reload(text string) {
	d.T.Helper()
	before := d.Status().Config.Reloads["ok"]
	d.HangUp(text)
	d.Await(d.Name+" has loaded the file", func(s status.Status) bool { return s.Config.Reloads["ok"] > before })
}

// HangUp replaces the configuration file and sends SIGHUP. It doesn't wait.
func (d *Director) HangUp(text string) {
	d.T.Helper()
	d.Write(text)
	d.Proc.Signal(syscall.SIGHUP)
}

// Stop ends the daemon as an operator does.
func (d *Director) Stop() {
	d.T.Helper()
	d.StopWith(syscall.SIGTERM, 30*time.Second)
}

// StopWith sends a signal, and wants the daemon to exit with 0 within limit. SIGUSR2 stops it for a restart.
func (d *Director) StopWith(signal os.Signal, limit time.Duration) {
	d.T.Helper()
	d.Proc.Signal(signal)
	d.AwaitExit(limit)
}

// AwaitExit wants the daemon to exit with 0 within limit.
func (d *Director) AwaitExit(limit time.Duration) {
	d.T.Helper()
	if err := d.Proc.Wait(limit); err != nil {
		d.T.Fatalf("%s: %v, want exit status 0 within %v", d.Name, err, limit)
	}
}

// PowerOff cuts the host's cables and kills the daemon. [lab.Host.Heal] connects the host again.
func (d *Director) PowerOff() {
	d.Host.Cut()
	d.Proc.Kill()
}

// Reboot stops the daemon, empties the kernel's IPVS tables, and starts the daemon again.
func (d *Director) Reboot() {
	d.T.Helper()
	d.Stop()
	d.Host.ForgetIPVS()
	d.Launch()
}
