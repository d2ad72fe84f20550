package ansible

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestDiffHasNoURL: --diff shows a change of the file, unless the new or the old file has a URL.
func TestDiffHasNoURL(t *testing.T) {
	roles, err := filepath.Abs("../../deploy/ansible/roles")
	if err != nil {
		t.Fatal(err)
	}
	h := lab.New(t).Bare("director")
	h.Private("/etc/ipvsd")
	out := h.Run("sh", "-ec", `cd "$1"; getent group ipvsd || groupadd ipvsd
		echo 'url = "https://chat.example.org/hooks/SECRET"' >secret.j2
		echo 'url_file = "first"' >first.j2
		echo 'url_file = "second"' >second.j2
		printf '%s\n' '- hosts: all' '  gather_facts: false' '  tasks:' >play.yml
		for name in secret first second; do
			echo "  - { import_role: { name: ipvsd_director, tasks_from: file }, vars: { ipvsd_config: $PWD/$name.j2 } }" >>play.yml
		done
		LC_ALL=C.UTF-8 ANSIBLE_ROLES_PATH=$0 ansible-playbook -i localhost, -c local -e ansible_python_interpreter=/usr/bin/python3 \
			--diff play.yml </dev/null`, roles, t.TempDir())
	if strings.Contains(out, "SECRET") || !strings.Contains(out, `+url_file = "second"`) || !strings.Contains(out, "changed=3") {
		t.Errorf("want three changes, and the diff only of the last one:\n%s", out)
	}
}
