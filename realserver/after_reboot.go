package realserver

import (
	"cmp"
	_ "embed" // the unit
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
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
	sysctlFile   = "/etc/sysctl.d/90-ipvsd-realserver.conf"
	modulesFile  = "/etc/modules-load.d/ipvsd-realserver.conf"
	ifupdownFile = "/etc/network/interfaces.d/ipvsd"
	unitFile     = "/etc/systemd/system/" + unitName
	unitEnabled  = "/etc/systemd/system/multi-user.target.wants/" + unitName
	unitName     = "ipvsd-realserver.service"

	networkDropIn = "ipvsd-realserver.conf" // drop-in for a .network file that the operator wrote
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
	enabled := func(unit string) bool {
		found, _ := filepath.Glob(filepath.Join(root, "/etc/systemd/system/*.wants", unit))
		return len(found) > 0
	}
	interfaces, _ := os.ReadFile(filepath.Join(root, "/etc/network/interfaces"))
	networks := configFiles(root, ".network", "/etc/systemd/network", "/run/systemd/network")
	switch {
	case len(networks) > 0 && (enabled("systemd-networkd.service") || exists(root, "/run/systemd/netif/state")):
		return Networkd, "systemd-networkd is enabled and has " + networks[0], nil
	case enabled("NetworkManager.service"):
		return Unit, "NetworkManager is enabled, which does not change lo", nil
	case matches(readsInterfacesD, string(interfaces)) && (exists(root, "/sbin/ifup") || exists(root, "/usr/sbin/ifup")) &&
		(enabled("networking.service") || !hasSystemd(root)):
		return Ifupdown, "/etc/network/interfaces reads interfaces.d, and ifup runs at boot", nil
	case hasSystemd(root):
		return Unit, "neither systemd-networkd nor ifupdown runs this node's network", nil
	}
	return "", "", errors.New("persist: this node has neither systemd nor ifupdown; " +
		"run `ipvsd realserver setup` from whatever starts its network")
}

func hasSystemd(root string) bool {
	return exists(root, "/lib/systemd/systemd") || exists(root, "/usr/lib/systemd/systemd")
}

func exists(root, name string) bool {
	_, err := os.Lstat(filepath.Join(root, name))
	return err == nil
}

// readsInterfacesD matches the line with which ifup reads ifupdownFile.
const readsInterfacesD = `(?m)^\s*source(-directory)?\s+(/etc/network/)?interfaces\.d(/\*?)?\s*$`

// files returns the files that restore the setup after a reboot.
func (p persistence) files() []File {
	var list []File
	if len(p.sysctls) > 0 {
		list = append(list, File{Path: sysctlFile, Content: p.sysctlLines()})
	}
	if len(p.want.Addrs) == 0 {
		return list
	}
	switch p.rec.Persist {
	case Networkd:
		modules := header
		for _, link := range p.want.Links {
			if m := tunnels[link]; m != "" {
				modules += m + "\n"
			}
			name := networkPath(p.node.Root, link)
			list = append(list, File{Path: name, Content: p.network(link, name)})
		}
		if modules != header {
			list = append(list, File{Path: modulesFile, Content: modules})
		}
		if len(p.want.Ports) > 0 { // networkd opens no port for GUE over IPv6
			list = append(list, p.units()...)
		}
	case Ifupdown:
		list = append(list, File{Path: ifupdownFile, Content: p.interfaces()})
	case Unit:
		list = append(list, p.units()...)
	}
	return list
}

// units returns the files that run `ipvsd realserver setup` at boot. If the Debian package is
// installed, that is only the link that `systemctl enable` makes to its unit.
func (p persistence) units() []File {
	if !slices.Contains(p.rec.Files, unitFile) { // ipvsd's own unit takes precedence over the package's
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
	return strings.HasPrefix(f.Content, header) || path.Base(f.Target) == unitName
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

// overridden finds files that override a persisted value at boot. The files in sysctl.d
// folders are read in the order of their names, regardless of the folder.
func overridden(root string, sysctls map[host.Sysctl]string) []Finding {
	var found []Finding
	for _, name := range configFiles(root, ".conf", "/etc/sysctl.d", "/run/sysctl.d", "/usr/lib/sysctl.d") {
		data, err := os.ReadFile(filepath.Join(root, name))
		if err != nil || path.Base(name) <= path.Base(sysctlFile) {
			continue
		}
		for line := range strings.Lines(string(data)) {
			key, value, ok := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "-"), "=")
			key, value = strings.TrimSpace(key), strings.TrimSpace(value)
			for s, want := range sysctls {
				if ok && (key == s.String() || key == string(s)) && value != want {
					found = append(found, Finding{
						What: fmt.Sprintf("%s sets %s to %s", name, s, value),
						Why:  "it is read after " + sysctlFile + ", so the value is wrong after the next reboot",
						Cure: fmt.Sprintf("remove %s from %s", s, name),
					})
				}
			}
		}
	}
	return found
}

// configFiles lists the files in folders that systemd reads together, sorted by their names
// without the folder. A file hides those with the same name in later folders.
func configFiles(root, ending string, folders ...string) []string {
	var names []string
	for _, folder := range folders {
		found, _ := filepath.Glob(filepath.Join(root, folder, "*"+ending))
		for _, name := range found {
			base := filepath.Base(name)
			if !slices.ContainsFunc(names, func(n string) bool { return path.Base(n) == base }) {
				names = append(names, path.Join(folder, base))
			}
		}
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Compare(path.Base(a), path.Base(b)) })
	return names
}

// networkPath returns the path of the file to write for a link. networkd applies only
// the first file, by name, that matches a link. If the operator has a file that names
// this link, ipvsd writes a drop-in for it, because a separate file would replace the
// operator's file or be ignored. A pattern such as * does not count: the file that ipvsd
// writes sorts before such a file.
func networkPath(root, link string) string {
	own := "/etc/systemd/network/05-ipvsd-" + link + ".network"
	named := regexp.MustCompile(`(?m)^\s*Name\s*=(.*\s)?` + regexp.QuoteMeta(link) + `(\s|$)`)
	for _, name := range configFiles(root, ".network", "/etc/systemd/network", "/run/systemd/network", "/usr/lib/systemd/network") {
		data, err := os.ReadFile(filepath.Join(root, name))
		if err == nil && path.Base(name) != path.Base(own) && named.Match(data) {
			return path.Join("/etc/systemd/network", path.Base(name)+".d", networkDropIn)
		}
	}
	return own
}

// network returns the content of a .network file or of a drop-in for one.
// KeepConfiguration protects addresses that others put on the link; networkd removes
// them when it starts to manage the link. LinkLocalAddressing=no keeps fe80:: addresses
// off the tunnel. On lo, networkd uses neither DHCP nor router advertisements anyway.
func (p persistence) network(link, name string) string {
	var b strings.Builder
	b.WriteString(header)
	if strings.HasSuffix(name, ".network") {
		fmt.Fprintf(&b, "[Match]\nName=%s\n\n[Network]\nKeepConfiguration=static\n", link)
		if link != "lo" {
			b.WriteString("LinkLocalAddressing=no\nIPv6AcceptRA=no\n")
		}
	}
	for _, a := range p.want.Addrs {
		if a.Link != link {
			continue
		}
		fmt.Fprintf(&b, "\n[Address]\nAddress=%s\n", a.Prefix)
		if a.Label != "" {
			fmt.Fprintf(&b, "Label=%s\n", a.Label)
		}
		if !a.Prefix.Addr().Is4() {
			b.WriteString("PreferredLifetime=0\nDuplicateAddressDetection=none\n")
		}
	}
	return b.String()
}

// interfaces returns the content of a file for ifupdown. It uses `inet manual` with
// `ip addr replace`, because `inet static` fails if the address is already up when
// networking is restarted. The stanza is named lo:ipvsd to avoid a conflict with an
// existing lo:0. It also sets lo up, because the stanza for lo may come later.
func (p persistence) interfaces() string {
	var b strings.Builder
	b.WriteString(header)
	for _, link := range p.want.Links {
		name := link
		if link == "lo" {
			name = "lo:ipvsd"
		}
		fmt.Fprintf(&b, "auto %s\niface %s inet manual\n", name, name)
		if m := tunnels[link]; m != "" {
			fmt.Fprintf(&b, "    pre-up modprobe %s\n", m)
		}
		for _, key := range slices.Sorted(maps.Keys(p.sysctls)) {
			set, of := fmt.Sprintf("    pre-up sysctl -q -w %s=%s", key, p.sysctls[key]), linkOf(key)
			switch {
			case !matches(shellWord, key.String()): // an interface with such a name has its line in sysctl.d only
			case of == "" || of == link:
				b.WriteString(set + "\n")
			case tunnels[of] == "":
				b.WriteString(set + " || true\n")
			}
		}
		fmt.Fprintf(&b, "    pre-up ip link set %s up\n", link)
		for _, port := range p.want.Ports {
			if link == map[bool]string{false: "tunl0", true: "ip6tnl0"}[port.IPv6] {
				fmt.Fprintf(&b, "    pre-up modprobe fou\n    up %s || true\n", Step{Op: OpOpen, Port: port}.Command())
			}
		}
		for _, a := range p.want.Addrs {
			if a.Link == link {
				fmt.Fprintf(&b, "    up ip addr replace %s\n", a.arguments())
			}
		}
		for _, a := range slices.Backward(p.want.Addrs) {
			if a.Link == link {
				fmt.Fprintf(&b, "    down ip addr del %s dev %s || true\n", a.Prefix, a.Link)
			}
		}
	}
	return b.String()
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
