package ansible

import (
	"os"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/systemd"
	"github.com/ipvsd/ipvsd/test/lab"
)

const patience = systemd.Patience

// machine is a server that Ansible manages.
type machine struct{ *systemd.Machine }

// boot starts systemd on a host, and an sshd that accepts sshKey.
func boot(t *testing.T, h *lab.Host, sshKey string) *machine {
	t.Helper()
	m := &machine{systemd.Boot(t, h)}
	m.sh(h.Run("cat", "testdata/server.sh"), h.Name, sshKey)
	return m
}

// sh runs a script that must succeed.
func (m *machine) sh(script string, args ...string) string {
	return m.Run(append(m.Enter("sh", "-ec", script, "sh"), args...)...)
}

// read returns the text of a file, or "" if there is none.
func (m *machine) read(name string) string {
	text, _ := os.ReadFile(m.Path(name))
	return string(text)
}

func (m *machine) status() status.Status { return m.Status(patience) }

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
