package doctor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/director/kernel/sysctl"
	"github.com/ipvsd/ipvsd/realserver"
	"github.com/ipvsd/ipvsd/realserver/host"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// Op is what an action changes.
type Op string

// The operations. Setting the old value again, or a reboot, undoes a change.
const (
	SetSysctl  Op = "sysctl"
	LoadModule Op = "module"
	SetMode    Op = "mode"
	RepairNode Op = "node" // repair the setup that `ipvsd realserver setup` recorded

	// keepModule also loads the module at each boot, because the director may not load it.
	keepModule Op = "boot-module"
)

const bootModules = "/etc/modules-load.d"

// Action is one change that --fix makes. String returns the equivalent shell command.
type Action struct {
	Op       Op
	Name     string // sysctl path below /proc/sys, module name or file name
	Old, New string
}

func (a Action) String() string {
	switch a.Op {
	case SetSysctl:
		return sysctl.Setting{Key: host.Sysctl(a.Name), Value: a.New}.String()
	case LoadModule:
		return "modprobe " + a.Name
	case keepModule:
		return fmt.Sprintf("modprobe %s\necho %[1]s > %s/%[1]s.conf", a.Name, bootModules)
	case SetMode:
		return fmt.Sprintf("chmod %s %s", a.New, escape.ShellWord(a.Name))
	}
	return "ipvsd realserver setup"
}

// Done describes the change that the action made.
func (a Action) Done() string {
	switch a.Op {
	case SetSysctl:
		return fmt.Sprintf("%s: %s -> %s", host.Sysctl(a.Name), a.Old, a.New)
	case LoadModule:
		return "loaded module " + a.Name
	case keepModule:
		return fmt.Sprintf("loaded module %s, and wrote %s/%[1]s.conf, which loads it at each boot", a.Name, bootModules)
	case SetMode:
		return fmt.Sprintf("mode of %s: %s -> %s", a.Name, a.Old, a.New)
	}
	return a.New
}

// Persistent returns the line that makes the change persistent and the file to put it
// in. Both are empty if the change is persistent without them.
func (a Action) Persistent() (line, file string) {
	switch a.Op {
	case SetSysctl:
		return fmt.Sprintf("%s = %s", host.Sysctl(a.Name), a.New), "/etc/sysctl.d/60-ipvsd.conf"
	case LoadModule:
		return a.Name, "/etc/modules-load.d/ipvsd.conf"
	}
	return "", ""
}

// Do performs the action. The returned Action describes what was changed.
func (s Sources) Do(a Action) (Action, error) {
	if s.Root != nil && forRoot(a, s.Root.FTP) {
		return s.Root.do(a)
	}
	var err error
	switch a.Op {
	case SetSysctl:
		err = host.Sysctl(a.Name).Set(s.procSys(), a.New)
	case LoadModule:
		err = host.LoadModule(context.Background(), a.Name)
	case keepModule:
		err = loadAtBoot(a.Name)
	case SetMode:
		err = restrictMode(a.Name)
	case RepairNode:
		a.New, err = s.repair()
	default:
		panic("doctor: action without operation")
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", a, withPermissionHint(err))
	}
	return a, err
}

// loadAtBoot loads a module now and at each boot.
func loadAtBoot(name string) error {
	if err := host.LoadModule(context.Background(), name); err != nil {
		return err
	}
	if err := os.MkdirAll(bootModules, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(bootModules, name+".conf"), []byte(name+"\n"), 0o644)
}

// restrictMode sets the mode of a file of cluster keys to 0600. It refuses any other
// file: it runs as root, and the director's user may be able to change the file name
// in the configuration or to replace the file with a link.
func restrictMode(file string) error {
	f, err := safefile.OpenRegular(file)
	if err != nil {
		return err
	}
	defer f.Close()
	// This path leads to the open file, even if another file has its name by now.
	if _, _, err := gossip.ReadKeyFile(fmt.Sprintf("/proc/self/fd/%d", f.Fd())); err != nil {
		return errors.New("this is not a cluster key file; correct key_file in the configuration")
	}
	return f.Chmod(0o600)
}

// repair runs the recorded setup of this real server again and returns what changed.
func (s Sources) repair() (string, error) {
	var said bytes.Buffer
	n, err := s.realServer(&said)
	if err == nil {
		n.NoNotes = true
		err = n.Setup(realserver.Goal{})
	}
	var lines []string
	for line := range strings.Lines(said.String()) {
		lines = append(lines, strings.TrimSpace(line))
	}
	return strings.Join(lines, "; "), err
}

// realServer returns the setup of a real server that ipvsd recorded on this machine.
func (s Sources) realServer(out io.Writer) (realserver.Node, error) {
	executable, err := os.Executable()
	return realserver.Node{
		Kernel: realserver.Linux{}, RecordFile: s.Record, Executable: executable,
		Sockets: realserver.Sockets, Held: HeldAddresses, AddressManagerRuns: s.AddressManagerRuns, Out: out,
	}, err
}
