package install

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// haproxyFile balances over the farm's web nodes.
const haproxyFile = `defaults
 mode http
 timeout connect 1s
 timeout client 5s
 timeout server 5s
listen web
 bind :80
 server web1 192.168.0.101:80
 server web2 192.168.0.102:80
`

var pageBlock = regexp.MustCompile("(?ms)^```(\\S+)([^\\n]*)\\n(.*?)^```$")

// TestHAProxyPage does what docs/haproxy.md says, with Debian's haproxy and
// keepalived and the packaged unit. The address follows haproxy before and after.
func TestHAProxyPage(t *testing.T) {
	page, err := os.ReadFile("../../../docs/haproxy.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := pageBlock.FindAllStringSubmatch(string(page), -1)
	keepalived := blocks[0][3]

	n, client := farm(t)
	machines := map[string]*machine{}
	for _, m := range []struct{ name, addr, file string }{
		{"lb1", "192.168.0.103/24", keepalived},
		{"lb2", "192.168.0.104/24", strings.NewReplacer("MASTER", "BACKUP", "101", "100", ".103", ".104", ".104", ".103").Replace(keepalived)},
	} {
		h := n.Host(m.name, m.addr)
		h.Route("default", "192.168.0.1")
		b := boot(t, h)
		machines[m.name] = b
		b.run("mkdir", "-p", "/etc/keepalived", "/run/haproxy")
		b.write("/etc/keepalived/keepalived.conf", m.file)
		b.write("/etc/haproxy/haproxy.cfg", haproxyFile)
		b.run("systemctl", "start", "systemd-journald-dev-log.socket")
		b.run("systemctl", "enable", "--now", "haproxy", "keepalived")
	}
	one, two := machines["lb1"], machines["lb2"]
	follows := func(who string) {
		t.Helper()
		holds(t, who+" runs", one, two)
		one.run("systemctl", "stop", "haproxy")
		holds(t, who+": haproxy on lb1 is stopped", two, one)
		one.run("systemctl", "start", "haproxy")
		holds(t, who+": haproxy on lb1 is back", one, two)
	}
	follows("keepalived")

	for _, b := range blocks {
		if b[1] != "sh" {
			continue
		}
		for _, name := range strings.Fields(b[2]) {
			m := machines[name]
			for line := range strings.Lines(b[3]) {
				switch line = strings.TrimSpace(line); {
				case strings.HasPrefix(line, "apt install"):
					m.dpkg("-i", deb(newer))
				case strings.HasPrefix(line, "scp"): // no sshd runs here
					two.write("/etc/ipvsd/cluster.key", one.run("cat", "/etc/ipvsd/cluster.key"))
					two.run("chmod", "600", "/etc/ipvsd/cluster.key")
				default:
					t.Logf("%s# %s\n%s", name, line, m.run("bash", "-ec", line))
				}
				if strings.HasPrefix(line, "ipvsd config import") { // the lab's machines share one host name
					m.run("sed", "-i", `s/^\[cluster\]$/&\nname = "`+name+`"/`, "/etc/ipvsd/ipvsd.toml")
				}
			}
		}
	}
	holds(t, "the page is done", one, two)
	if _, err := client.Get("http://"+vip+"/", patience); err != nil {
		t.Error(err)
	}
	follows("ipvsd")
	if s := one.status(); len(s.Virtuals) != 0 || !s.Active || s.Doctor != nil && s.Doctor.Findings > 0 {
		t.Errorf("status: %+v\n%s", s, one.run("ipvsd", "doctor"))
	}
}

// holds waits until one machine has the address and the other doesn't.
func holds(t *testing.T, when string, holder, other *machine) {
	t.Helper()
	has := func(m *machine) bool {
		for _, p := range m.Addrs("eth0") {
			if p.Addr().String() == vip {
				return true
			}
		}
		return false
	}
	lab.Within(t, patience, when+": "+holder.Name+" holds the address", func() bool { return has(holder) && !has(other) })
}
