package ansible

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

// patience is how long a step may take, in the lab's virtual time.
const patience = 60 * time.Second

// machine is a server that Ansible manages.
type machine struct {
	*lab.Host
	pid string // of its systemd
}

// boot starts systemd on a host, and an sshd that accepts sshKey.
func boot(t *testing.T, h *lab.Host, sshKey string) *machine {
	t.Helper()
	init := h.Start("bash", "-ec", `mount -t cgroup2 cgroup2 /sys/fs/cgroup; mkdir /sys/fs/cgroup/$0; echo $$ >/sys/fs/cgroup/$0/cgroup.procs
		container=lab exec unshare --mount --pid --cgroup --uts --fork --kill-child bash ../internal/systemd/machine.sh`, h.Name)
	m := &machine{Host: h}
	lab.Within(t, patience, h.Name+" runs systemd", func() bool {
		if !init.Running() {
			t.Fatalf("%s did not boot:\n%s", h.Name, init.Output())
		}
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", init.PID()))
		m.pid = strings.TrimSpace(string(children))
		return m.pid != "" && m.has("/run/systemd/private")
	})
	lab.Within(t, patience, h.Name+"'s systemd answers", func() bool { // its socket exists before it listens
		return strings.HasSuffix(m.sh("systemctl list-jobs && printf answered || :"), "answered")
	})
	script, err := os.ReadFile("testdata/server.sh")
	if err != nil {
		t.Fatal(err)
	}
	m.sh("systemctl start machine.target\n"+string(script), h.Name, sshKey)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s: journal\n%s", h.Name, m.sh("journalctl -o short-precise -u ipvsd -n 60"))
		}
	})
	return m
}

// sh runs a script that must succeed.
func (m *machine) sh(script string, args ...string) string {
	return m.Run(slices.Concat([]string{"nsenter", "-t", m.pid, "-m", "-p", "-C", "-u", "sh", "-ec", script, "sh"}, args)...)
}

func (m *machine) path(name string) string { return "/proc/" + m.pid + "/root" + name }

func (m *machine) has(name string) bool {
	_, err := os.Stat(m.path(name))
	return err == nil
}

// read returns the text of a file, or "" if there is none.
func (m *machine) read(name string) string {
	text, _ := os.ReadFile(m.path(name))
	return string(text)
}

// status is empty while no director runs.
func (m *machine) status() (s status.Status) {
	answer, _ := m.Get("http://127.0.0.1:9117/api/v1/status", patience)
	_ = json.Unmarshal([]byte(answer), &s)
	return s
}

// states returns the states of all real servers, in the order of the file.
func (m *machine) states() string {
	var list []string
	for _, v := range m.status().Virtuals {
		for _, r := range v.Reals {
			list = append(list, r.State)
		}
	}
	return strings.Join(list, " ")
}
