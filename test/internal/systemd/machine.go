// Package systemd boots a real systemd on a host of the lab.
package systemd

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

// Patience is how long a machine may take for a step, in the lab's virtual time.
const Patience = 60 * time.Second

//go:embed machine.sh
var initScript string

// Machine is a host with its own disk, dpkg and systemd. The methods of Host use only its network.
type Machine struct {
	*lab.Host
	Init *lab.Proc // all processes of the machine end with it
	pid  string    // of systemd
	t    *testing.T
}

// Boot starts systemd on a host. With a folder, the disk is kept there.
func Boot(t *testing.T, h *lab.Host, folder ...string) *Machine {
	t.Helper()
	const start = `mount -t cgroup2 cgroup2 /sys/fs/cgroup
		mkdir /sys/fs/cgroup/$0
		echo $$ >/sys/fs/cgroup/$0/cgroup.procs
		container=lab exec unshare --mount --pid --cgroup --uts --fork --kill-child bash -c "$1" machine.sh "${@:2}"`
	argv := append([]string{"bash", "-euc", start, h.Name, initScript}, folder...)
	m := &Machine{Host: h, Init: h.Start(argv...), t: t}
	lab.Within(t, Patience, h.Name+" runs systemd", func() bool {
		if !m.Init.Running() {
			t.Fatalf("%s did not boot:\n%s", h.Name, m.Init.Output())
		}
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", m.Init.PID()))
		m.pid = strings.TrimSpace(string(children))
		return m.pid != "" && m.Has("/run/systemd/private")
	})
	lab.Within(t, Patience, h.Name+"'s systemd answers", func() bool { // its socket exists before it listens
		_, err := h.Try(m.Enter("systemctl", "list-jobs")...)
		return err == nil
	})
	h.Run(m.Enter("systemctl", "start", "machine.target")...)
	t.Cleanup(func() {
		if t.Failed() && m.Init.Running() {
			out, _ := h.Try(m.Enter("journalctl", "-o", "short-precise", "-u", "ipvsd", "-u", "ipvsd-realserver*", "-u", "*network*")...)
			t.Logf("%s: journal\n%s", h.Name, out)
		}
	})
	return m
}

// Enter returns a command for the host that runs argv on the machine.
func (m *Machine) Enter(argv ...string) []string {
	return append([]string{"nsenter", "-t", m.pid, "-m", "-p", "-C", "-u", "--"}, argv...)
}

// Path returns the path under which the test sees a file of the machine.
func (m *Machine) Path(name string) string { return "/proc/" + m.pid + "/root" + name }

// Has reports whether the machine has a file.
func (m *Machine) Has(name string) bool {
	_, err := os.Stat(m.Path(name))
	return err == nil
}

// Status returns the status of the machine's director, without starting a process. It is empty if no director answers in time.
func (m *Machine) Status(timeout time.Duration) (s status.Status) {
	answer, err := m.Get("http://127.0.0.1:9117/api/v1/status", timeout)
	if err != nil {
		return s
	}
	if err := json.Unmarshal([]byte(answer), &s); err != nil {
		m.t.Fatalf("%s: /api/v1/status: %v\n%s", m.Name, err, answer)
	}
	return s
}
