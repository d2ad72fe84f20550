package ansible

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	vip        = "192.168.0.105"
	configFile = "/etc/ipvsd/ipvsd.toml"
	keyFile    = "/etc/ipvsd/cluster.key"
)

// farm is the network of deploy/ansible/inventory.yml. The client is also the gateway, and runs Ansible.
type farm struct {
	*testing.T
	dir                  string // the operator's copy of deploy/ansible
	client               *lab.Host
	lb1, lb2, web1, web2 *machine
}

const nginx = `pid /run/nginx.pid; events {}
http { access_log off; server { listen 80; listen 81; add_header X-Server $hostname; return 200 $hostname; } }`

// shop is a second service, in which the real servers have other addresses.
const shop = `
[[virtual]]
name = "shop"
address = "192.168.0.105:81"
scheduler = "rr"
real = [{ address = "192.168.0.111" }, { address = "192.168.0.112" }]
`

func newFarm(t *testing.T) *farm {
	n := lab.New(t)
	f := &farm{T: t, dir: filepath.Join(t.TempDir(), `my "farm"`), client: n.Host("client", "192.168.0.1/24")}
	f.client.Run("cp", "-r", "../../deploy/ansible", f.dir)
	f.client.Run("cp", deb(older), f.dir+"/ipvsd.deb")
	f.client.Run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f.dir+"/ssh-key")
	server := func(name string, addrs ...string) *machine {
		h := n.Host(name, addrs...)
		h.Route("default", "192.168.0.1")
		return boot(t, h, f.read("ssh-key"))
	}
	f.lb1, f.lb2 = server("lb1", "192.168.0.103/24"), server("lb2", "192.168.0.104/24")
	f.web1, f.web2 = server("web1", "192.168.0.101/24", "192.168.0.111/24"), server("web2", "192.168.0.102/24", "192.168.0.112/24")
	for _, m := range []*machine{f.web1, f.web2} {
		m.sh(`echo "$1" >/etc/nginx/nginx.conf; systemctl start nginx`, nginx)
	}
	f.write("host_vars/lb2.yml", "ansible_user: admin") // with sudo
	return f
}

func (f *farm) read(name string) string {
	f.Helper()
	text, err := os.ReadFile(filepath.Join(f.dir, name))
	if err != nil {
		f.Fatal(err)
	}
	return string(text)
}

func (f *farm) write(name, text string) {
	f.Helper()
	path := filepath.Join(f.dir, name)
	_ = os.MkdirAll(filepath.Dir(path), 0o755) // if it fails, so does WriteFile
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		f.Fatal(err)
	}
}

// ansible runs ansible-playbook. It must never print the cluster key, or a warning.
func (f *farm) ansible(args ...string) (string, error) {
	f.Helper()
	cmd := f.client.Command(f.Context(), append([]string{"ansible-playbook"}, args...)...)
	cmd.Dir = f.dir
	cmd.Env = []string{
		"PATH=/usr/bin", "LC_ALL=C.UTF-8", "HOME=/run", "ANSIBLE_PYTHON_INTERPRETER=/usr/bin/python3",
		"ANSIBLE_SSH_ARGS=-F none -i ssh-key -o StrictHostKeyChecking=no -o UserKnownHostsFile=/run/hosts.ssh " +
			"-o ControlMaster=auto -o ControlPersist=1h",
	}
	raw, err := cmd.CombinedOutput()
	out := string(raw)
	if key := strings.TrimSpace(f.lb1.read(keyFile)); key != "" && strings.Contains(out, key) {
		f.Errorf("the output has the cluster key:\n%s", out)
	}
	if strings.Contains(out, "WARNING]") {
		f.Errorf("Ansible warns:\n%s", out)
	}
	return out, err
}

func (f *farm) succeeds(args ...string) string {
	f.Helper()
	out, err := f.ansible(args...)
	if err != nil {
		f.Fatalf("ansible-playbook %q: %v\n%s", args, err, out)
	}
	return out
}

// fails runs a playbook that must stop with a message.
func (f *farm) fails(message string, args ...string) string {
	f.Helper()
	out, err := f.ansible(args...)
	if err == nil || !strings.Contains(strings.Join(strings.Fields(out), " "), message) {
		f.Fatalf("ansible-playbook %q: %v; want a failure with %q\n%s", args, err, message, out)
	}
	return out
}

// serves sends requests to these ports of the VIP while do runs. None may fail.
func (f *farm) serves(do func(), ports ...string) {
	f.Helper()
	var loads []*lab.Load
	for _, port := range ports {
		loads = append(loads, f.client.Load("http://"+vip+":"+port, lab.Every(50*time.Millisecond), lab.Deadline(5*time.Second)))
	}
	do()
	for _, load := range loads {
		sent := load.Report().Sent
		done := load.WaitFor(func(r lab.Report) bool { return r.OK >= sent+10 }, patience)
		r := load.Stop()
		if !done || len(r.Failed) > 0 {
			f.Errorf("want no failed request: %v", r)
		}
		f.Log(r)
	}
}

// wantStates checks the states of the real servers on both directors.
func (f *farm) wantStates(want string) {
	f.Helper()
	for _, m := range []*machine{f.lb1, f.lb2} {
		lab.Within(f, patience, m.Name+" has the states "+want+", not "+m.states(), func() bool { return m.states() == want })
	}
}

// activate makes a director the active one.
func (f *farm) activate(m *machine) {
	f.Helper()
	lab.Within(f, patience, m.Name+" is active", func() bool {
		if !m.status().Active {
			m.sh("sleep 2; ipvsd failover --to " + m.Name + " || true") // a director that has just started refuses
		}
		return m.status().Active
	})
}

type step struct {
	name string
	run  func(*farm)
}

// steps runs subtests, each of which needs the ones before it.
func (f *farm) steps(steps ...step) {
	for _, s := range steps {
		if !f.Run(s.name, func(t *testing.T) {
			sub := *f
			sub.T = t
			s.run(&sub)
		}) {
			return
		}
	}
}
