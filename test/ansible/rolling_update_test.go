package ansible

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// rollingFile has sticky sessions on port 80. It has the service "mail" only on web1, and an operator drains it there.
const rollingFile = `
[cluster]
join = ["192.168.0.103", "192.168.0.104"]

[check]
type = "http"
request = "/"
interval = "2s"
timeout = "1s"

[[virtual]]
address = "192.168.0.105:80"
persistence = "6s"
real = [{ address = "192.168.0.101" }, { address = "192.168.0.102" }]
` + shop + `
[[virtual]]
name = "mail"
address = "192.168.0.105:25"
check = { type = "on" }
real = [{ address = "192.168.0.101" }]
`

// TestRollingUpdate sets the farm up by hand, which is much quicker than the roles.
func TestRollingUpdate(t *testing.T) {
	f := newFarm(t)
	for _, m := range []*machine{f.web1, f.web2} {
		m.sh(`dpkg -i "$1"; ipvsd realserver setup --vip `+vip, deb(older))
	}
	key := f.web1.sh("ipvsd cluster keygen")
	for _, m := range []*machine{f.lb1, f.lb2} {
		m.sh(`dpkg -i "$1"; printf %s "$2" >`+configFile+`; printf %s "$3" >`+keyFile+`; systemctl start ipvsd`, deb(older), rollingFile, key)
	}
	f.wantStates("up up up up up")
	f.activate(f.lb2)
	f.lb1.sh("ipvsd drain 192.168.0.101:25")
	f.wantStates("up up up up drained")
	f.write("host_vars/lb1.yml", "ansible_port: 23") // Ansible can't reach it
	f.steps(
		step{"failing update", failingUpdate},
		step{"last server", lastServer},
		step{"good update", goodUpdate},
	)
}

func (f *farm) wantUpdates(web1, web2 int) {
	f.Helper()
	one, two := strings.Count(f.web1.read("/run/updates"), "\n"), strings.Count(f.web2.read("/run/updates"), "\n")
	if one != web1 || two != web2 {
		f.Errorf("web1 and web2 had %d and %d updates; want %d and %d", one, two, web1, web2)
	}
}

// failingUpdate reports success, but leaves the web server stopped.
func failingUpdate(f *farm) {
	f.write("update.yml", "- ansible.builtin.shell: echo >>/run/updates; systemctl stop nginx")
	f.serves(func() {
		if out := f.fails("web1 stays drained", "rolling-update.yml", "-e", "ipvsd_wait_seconds=2"); !strings.Contains(out, "fails its check") {
			f.Errorf("want the result of the check:\n%s", out)
		}
	}, "80", "81")
	f.wantUpdates(1, 0)
	f.wantStates("drained up drained up drained")
}

func lastServer(f *farm) {
	f.fails("web2 was not drained or updated, because no other real server", "rolling-update.yml", "--limit", "web2")
	f.wantUpdates(1, 0)
	f.wantStates("drained up drained up drained")
}

// goodUpdate repairs web1, and stops web2 long enough for clients to notice. Now it is the active director that Ansible can't reach.
func goodUpdate(f *farm) {
	f.write("host_vars/lb1.yml", "ansible_port: 22")
	f.write("host_vars/lb2.yml", "ansible_port: 23")
	f.write("update.yml", "- ansible.builtin.shell: echo >>/run/updates; systemctl stop nginx; sleep 1; systemctl start nginx")
	f.serves(func() {
		if out := f.succeeds("rolling-update.yml"); !strings.Contains(out, "Not enabled, because an operator") {
			f.Errorf("want a note about the operator's drain:\n%s", out)
		}
	}, "80", "81")
	f.wantUpdates(2, 1)
	f.wantStates("up up up up drained")
}

// TestFilters runs the table tests of the playbooks' decisions.
func TestFilters(t *testing.T) {
	cmd := exec.Command("/usr/bin/python3", "-B", "testdata/filters_test.py")
	cmd.Env = append(os.Environ(), "PYTHONPATH=../../deploy/ansible/filter_plugins:../../deploy/ansible/roles/ipvsd_director/filter_plugins")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
