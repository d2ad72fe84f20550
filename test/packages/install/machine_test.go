package install

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/systemd"
	"github.com/ipvsd/ipvsd/test/lab"
)

// machine is a host with a disk, dpkg and systemd of its own.
type machine struct {
	*systemd.Machine
	t *testing.T

	// Before anything was installed:
	users   string   // /etc/passwd and /etc/group
	written []string // what the boot itself wrote to the disk
}

const patience = systemd.Patience

// boot starts systemd on a host. With a folder, the disk is kept there.
func boot(t *testing.T, h *lab.Host, folder ...string) *machine {
	t.Helper()
	m := &machine{Machine: systemd.Boot(t, h, folder...), t: t}
	// Debian's protection of links and sticky directories, from procps or linux-sysctl-defaults. It is the whole lab kernel's.
	m.run("sysctl", "fs.protected_regular=2", "fs.protected_fifos=1", "fs.protected_hardlinks=1", "fs.protected_symlinks=1")
	m.users, m.written = m.run("cat", "/etc/passwd", "/etc/group"), m.disk()
	return m
}

// powerOff kills all processes of the machine.
func (m *machine) powerOff() {
	m.t.Helper()
	m.Init.Kill()
	lab.Within(m.t, patience, m.Name+" is off", func() bool { return !m.is("true") })
}

func (m *machine) try(argv ...string) (string, error) {
	return m.Try(m.Enter(argv...)...)
}

func (m *machine) run(argv ...string) string {
	m.t.Helper()
	return m.Run(m.Enter(argv...)...)
}

// is tells whether a command succeeds.
func (m *machine) is(argv ...string) bool {
	_, err := m.try(argv...)
	return err == nil
}

func (m *machine) dpkg(args ...string) string {
	m.t.Helper()
	return m.run(append([]string{"dpkg"}, args...)...)
}

func (m *machine) write(path, text string) {
	m.t.Helper()
	m.run("sh", "-c", `printf %s "$1" >"$2"`, "sh", text, path)
}

// pid is the director's process on the machine.
func (m *machine) pid() string {
	m.t.Helper()
	return strings.TrimSpace(m.run("systemctl", "show", "-P", "MainPID", "ipvsd"))
}

func (m *machine) status() status.Status { return m.Status(time.Second) }

// runs waits until the director of a version is ready and every real server up.
func (m *machine) runs(version string) {
	m.t.Helper()
	lab.Within(m.t, patience, version+" runs on "+m.Name+" and all real servers are up", func() bool {
		s := m.status()
		for _, v := range s.Virtuals {
			if slices.ContainsFunc(v.Reals, func(r status.Real) bool { return r.State != status.StateUp }) {
				return false
			}
		}
		return s.Ready && s.Version == version
	})
}

// disk lists what was written to the disk, deletions too, but for logs.
func (m *machine) disk() []string {
	m.t.Helper()
	return strings.Fields(m.run("find", "/mnt", "!", "-type", "d", "!", "-path", "/mnt/var/log/*"))
}

// clean tells what the package left behind after its purge.
func (m *machine) clean() {
	m.t.Helper()
	users := []string{
		"/mnt/etc/passwd", "/mnt/etc/passwd-", "/mnt/etc/group", "/mnt/etc/group-", "/mnt/etc/shadow", "/mnt/etc/shadow-",
		"/mnt/etc/gshadow", "/mnt/etc/gshadow-", "/mnt/etc/.pwd.lock",
		"/mnt/etc/subuid", "/mnt/etc/subuid-", "/mnt/etc/subgid", "/mnt/etc/subgid-",
	}
	for _, file := range m.disk() {
		if !slices.Contains(users, file) && !slices.Contains(m.written, file) {
			m.t.Errorf("%s: the package left %s", m.Name, strings.TrimPrefix(file, "/mnt"))
		}
	}
	for _, dir := range []string{
		"/var/lib/dpkg/info/ipvsd.list", "/etc/ipvsd", "/etc/ipvsd-untrusted", "/var/lib/ipvsd", "/var/lib/ipvsd-realserver", "/run/ipvsd",
		"/usr/share/doc/ipvsd", "/run/ipvsd-discover", "/etc/systemd/system/ipvsd.service.wants",
	} {
		if m.is("test", "-e", dir) {
			m.t.Errorf("%s: the package left %s", m.Name, dir)
		}
	}
	if left := m.run("find", "/etc/systemd/system", "!", "-type", "d"); left != "" {
		m.t.Errorf("%s: the package left units or links:\n%s", m.Name, left)
	}
	if now := m.run("cat", "/etc/passwd", "/etc/group"); now != m.users {
		m.t.Errorf("%s: users and groups were\n%s\nand are\n%s", m.Name, m.users, now)
	}
}
