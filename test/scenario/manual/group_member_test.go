package manual

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// TestMemberOfGroup runs commands as a person who may control the director, but can't read its secrets.
func TestMemberOfGroup(t *testing.T) {
	w := newWalk(t)
	w.hosts["web1"].Web(":80", "web1")
	w.must("lb1", `apt install -y ./ipvsd_*.deb; useradd -G ipvsd alice; cd /etc/ipvsd
ipvsd init --vip 192.168.0.105:80 --real 192.168.0.101 --join 192.168.0.104
sed -i '1i include = ["conf.d/*.toml"]' ipvsd.toml
cat >>ipvsd.toml <<'END'
[[virtual]]
name = "secret"
address = "192.168.0.105:81"
scheduler = "rr"
real = [{ address = "192.168.0.101" }]
[virtual.check]
type = "imaps"
login = "a"
password_file = "/etc/ipvsd/private/password"
client_cert = "/etc/ipvsd/pem"
client_key = "/etc/ipvsd/pem"
[hooks]
real_up = "/etc/ipvsd/hook"
[email]
to = ["ops@example.org"]
smtp = "192.168.0.10"
login = "a"
password_file = "/etc/ipvsd/password"
[webhook]
url_file = "/etc/ipvsd/url"
END
umask 077; mkdir private; echo word >password; cp password private; echo http://192.168.0.10/hook >url; cp /bin/true hook
openssl req -x509 -newkey ed25519 -nodes -subj /CN=a -keyout - -out - >pem 2>/dev/null
chown -R ipvsd: private password url hook pem
systemctl start ipvsd`)
	try := func(user, command string, code int, want string) string {
		t.Helper()
		as := "setpriv --reuid " + user + " --regid " + user + " --init-groups "
		out, err := w.command(t.Context(), w.hosts["lb1"], as+"ipvsd "+command).CombinedOutput()
		got := farm.ExitStatus(t, err)
		if code >= 0 && got != code || !strings.Contains(string(out), want) || strings.Contains(string(out), "has errors") {
			t.Errorf("%s: ipvsd %s: exit %d, want %d and %q\n%s", user, command, got, code, want, out)
		}
		return string(out)
	}
	checked := try("alice", "config check", 0, "fine")
	for _, file := range []string{"cluster.key", "private/password", "password", "url", "hook", "pem"} {
		if !strings.Contains(checked, "/etc/ipvsd/"+file+" is not checked: permission denied; run as root") {
			t.Errorf("config check says nothing about %s:\n%s", file, checked)
		}
	}
	if out := try("alice", "doctor", -1, "This is a director with the file"); strings.Contains(out, "\nerror ") {
		t.Errorf("the doctor finds errors:\n%s", out)
	}
	try("alice", "plan", 1, "IPVS needs root")
	try("alice", "firewall --format ufw", 0, "7946")
	try("alice", "probe -c /etc/ipvsd/ipvsd.toml web", 0, "= up")
	try("alice", "probe -c /etc/ipvsd/ipvsd.toml secret", 1, "open /etc/ipvsd/p")
	try("alice", "apply", 0, "")
	try("alice", "init", 1, "never overwrites")
	try("alice", "init -o /etc/ipvsd/new.toml", 1, "run as root")

	w.must("lb1", "install -o root -m 600 /dev/null /etc/ipvsd/conf.d/a.toml")
	try("alice", "doctor", 1, "a.toml: no permission to read it; run as root")

	// For the director's own user, a closed file is an error.
	w.must("lb1", "rm /etc/ipvsd/conf.d/a.toml; chown root /etc/ipvsd/url")
	try("ipvsd", "config check", 1, "url_file")
}
