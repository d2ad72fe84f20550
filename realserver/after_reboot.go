package realserver

import (
	_ "embed" // the unit
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// The ways to restore the setup after a reboot. The node's network configuration decides.
const (
	Networkd = "systemd-networkd"
	Ifupdown = "ifupdown"
	Unit     = "a systemd unit"
)

// header marks a file as written by ipvsd. Only such files are replaced or removed.
const header = "# written by ipvsd realserver; removed by `ipvsd realserver teardown`\n"

const (
	sysctlFile  = "/etc/sysctl.d/90-ipvsd-realserver.conf"
	unitFile    = "/etc/systemd/system/" + unitName
	unitEnabled = "/etc/systemd/system/multi-user.target.wants/" + unitName
	unitName    = "ipvsd-realserver.service"
)

// File is a file that restores the setup after a reboot. With Target it is a symbolic link.
type File struct {
	Path, Content, Target string
}

// persistence is what the content of the files depends on.
type persistence struct {
	node    *Node
	rec     Record
	want    desired
	sysctls map[host.Sysctl]string
}

func (n *Node) persistence(have State, rec Record) persistence {
	want := desiredFor(rec.Goal, have)
	for i := range want.Addrs {
		a := &want.Addrs[i]
		// An address of the record that is missing, for example after a reboot, keeps its label.
		if own := indexAddr(rec.Addresses, *a); own >= 0 {
			a.Label = rec.Addresses[own].Label
		}
		// The kernel accepts any text as a label, even a line break.
		if !matches(shellWord, a.Label) {
			a.Label = ""
		}
	}
	// A value that is correct only because ipvsd set it must be set again at the next boot. An
	// interface's value that ipvsd did not change needs no line.
	sysctls := make(map[host.Sysctl]string)
	for _, s := range rec.Sysctls {
		sysctls[s.Key] = s.Set
	}
	for _, s := range settings(have, want) {
		if sysctls[s.Key] != "" || linkOf(s.Key) == "" {
			sysctls[s.Key] = s.New
		}
	}
	return persistence{n, rec, want, sysctls}
}

// Detect returns which software configures the network of the node with the given root
// folder, and the reason for this result.
func Detect(root string) (scheme, why string, err error) {
	networks := host.ConfigFiles(root, ".network", "/etc/systemd/network", "/run/systemd/network")
	networks = slices.DeleteFunc(networks, func(name string) bool { return name == networkFile })
	switch {
	case len(networks) > 0 && runsNetworkd(root):
		return Networkd, "systemd-networkd is enabled and has " + networks[0], nil
	case runsIfupdown(root):
		return Ifupdown, "ifup runs at boot", nil
	case enabled(root, "NetworkManager.service"):
		return Unit, "NetworkManager is enabled", nil
	case hasSystemd(root):
		return Unit, "neither systemd-networkd nor ifupdown manages this machine's network", nil
	}
	return "", "", errors.New("this machine has neither systemd nor ifupdown; " +
		"run this command with --persist=false from the script that starts its network")
}

func enabled(root, unit string) bool {
	found, _ := filepath.Glob(filepath.Join(root, "/etc/systemd/system/*.wants", unit))
	return len(found) > 0
}

func runsNetworkd(root string) bool {
	byNetplan := exists(root, "/run/systemd/generator/multi-user.target.wants/systemd-networkd.service")
	return byNetplan || enabled(root, "systemd-networkd.service") || exists(root, "/run/systemd/netif/state")
}

func runsIfupdown(root string) bool {
	installed := exists(root, "/sbin/ifup") || exists(root, "/usr/sbin/ifup")
	target, _ := os.Readlink(filepath.Join(root, "/etc/systemd/system/networking.service"))
	starts := enabled(root, "networking.service") && target != os.DevNull
	return installed && exists(root, "/etc/network/interfaces") && (starts || !hasSystemd(root))
}

func hasSystemd(root string) bool {
	return exists(root, "/lib/systemd/systemd") || exists(root, "/usr/lib/systemd/systemd")
}

func exists(root, name string) bool {
	_, err := os.Lstat(filepath.Join(root, name))
	return err == nil
}

// files returns the files that restore the setup after a reboot.
func (p persistence) files() []File {
	var list []File
	if len(p.sysctls) > 0 {
		list = append(list, File{Path: sysctlFile, Content: p.sysctlLines()})
	}
	if len(p.want.Addrs) == 0 {
		return list
	}
	if p.rec.Persist == Unit && !p.needsWatcher() {
		return append(list, p.units()...)
	}
	return append(list, p.scriptFiles()...)
}

// units returns the files that run `ipvsd realserver setup` at boot. If the Debian package is
// installed, that is only the link that `systemctl enable` makes to its unit.
func (p persistence) units() []File {
	hasUsualRecord := p.node.record() == DefaultRecord(p.node.Root)
	if hasUsualRecord && !slices.Contains(p.rec.Files, unitFile) { // ipvsd's own unit takes precedence over the package's
		for _, dir := range []string{"/lib/systemd/system/", "/usr/lib/systemd/system/"} {
			if exists(p.node.Root, dir+unitName) {
				return []File{{Path: unitEnabled, Target: dir + unitName}}
			}
		}
	}
	return []File{{Path: unitFile, Content: p.unit()}, {Path: unitEnabled, Target: unitFile}}
}

// sysctlLines returns the content of the sysctl.d file. At boot, systemd-sysctl reads it
// before the network is configured; udev applies it to interfaces that appear later.
// With a leading dash, a missing interface is not an error. systemd accepts the same
// notation of keys as sysctl(8).
func (p persistence) sysctlLines() string {
	var b strings.Builder
	b.WriteString(header)
	for _, key := range slices.Sorted(maps.Keys(p.sysctls)) {
		if linkOf(key) != "" {
			b.WriteByte('-')
		}
		fmt.Fprintf(&b, "%s = %s\n", key, p.sysctls[key])
	}
	return b.String()
}

// pending returns the steps that bring the files on disk up to date. It returns an error
// for an existing file that ipvsd did not write.
func pending(root string, want []File, rec Record) ([]Step, error) {
	var steps []Step
	var errs []error
	for _, f := range want {
		have, err := readFile(root, f.Path)
		switch {
		case err != nil:
			errs = append(errs, err)
		case have != nil && !have.ours():
			errs = append(errs, fmt.Errorf("%s exists and was not written by ipvsd realserver; "+
				"move it away and try again", f.Path))
		case have == nil || *have != f:
			steps = append(steps, Step{Op: OpWrite, File: f})
		}
	}
	for _, name := range rec.Files {
		wanted := slices.ContainsFunc(want, func(f File) bool { return f.Path == name })
		if have, err := readFile(root, name); !wanted && err == nil && have != nil && have.ours() {
			steps = append(steps, Step{Op: OpDelete, File: File{Path: name}})
		}
	}
	return steps, errors.Join(errs...)
}

func (f File) ours() bool {
	if f.Target != "" {
		return path.Base(f.Target) == unitName || f.Target == scriptFile || f.Target == watcherFile
	}
	return strings.HasPrefix(f.Content, header) || strings.HasPrefix(f.Content, scriptHeader)
}

// readFile returns nil for a file that does not exist.
func readFile(root, name string) (*File, error) {
	full := filepath.Join(root, name)
	info, err := os.Lstat(full)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if info.Mode()&os.ModeSymlink != 0 {
		target, err := os.Readlink(full)
		return &File{Path: name, Target: target}, err
	}
	data, err := os.ReadFile(full)
	return &File{Path: name, Content: string(data)}, err
}

// overridden finds files that override a persisted value at boot.
func overridden(root string, sysctls map[host.Sysctl]string) (found []Finding) {
	values, files := host.SysctlsAtBoot(root)
	for _, s := range slices.Sorted(maps.Keys(sysctls)) {
		if values[s] != sysctls[s] && path.Base(files[s]) > path.Base(sysctlFile) {
			found = append(found, Finding{
				What: fmt.Sprintf("%s sets %s to %s", files[s], s, values[s]),
				Why:  "it is read after " + sysctlFile + ", so the value is wrong after the next reboot",
				Cure: fmt.Sprintf("remove %s from %s", s, files[s]),
			})
		}
	}
	return found
}

// packagedText is the unit of the Debian package. It runs `ipvsd realserver setup` at
// boot, which restores the setup from the record.
//
//go:embed ipvsd-realserver.service
var packagedText string

// unit returns the same unit for a real server without the Debian package.
func (p persistence) unit() string {
	setup, record := p.node.Executable+" realserver setup", p.node.record()
	if record != DefaultRecord(p.node.Root) {
		setup += " --record " + record
	}
	return header + strings.NewReplacer("/usr/bin/ipvsd realserver setup", setup, packagedRecord, record,
		path.Dir(packagedRecord), path.Dir(record)).Replace(packagedText)
}
