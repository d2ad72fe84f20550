package install

import (
	"os"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestHookStartsService has a hook start a service of systemd, with the files of
// docs/notices.md.
func TestHookStartsService(t *testing.T) {
	page, err := os.ReadFile("../../../docs/notices.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "### Programs that need root\n")
	block := func(language string) string {
		_, text, ok := strings.Cut(section, "```"+language+"\n")
		text, _, end := strings.Cut(text, "```")
		if !ok || !end {
			t.Fatalf("docs/notices.md: no %s", language)
		}
		return text
	}
	n, _ := farm(t)
	m := boot(t, n.Host("hook-host", "192.168.0.103/24"))
	m.run("systemctl", "start", "dbus", "polkit")
	m.write("/etc/systemd/system/nginx.service", "[Service]\nExecStart=/bin/sleep infinity\n")
	m.write("/etc/systemd/system/other.service", "[Service]\nExecStart=/bin/sleep infinity\n")
	m.run("systemctl", "daemon-reload")
	m.dpkg("-i", deb(newer))
	m.write("/etc/ipvsd/ipvsd.toml", services+"\n[cluster]\njoin = [\"192.168.0.103\"]\ninterface = \"eth0\"\n"+block("toml"))
	m.run("ipvsd", "cluster", "keygen", "-o", "/etc/ipvsd/cluster.key")

	m.run("systemctl", "start", "ipvsd")
	m.runs(newer)
	lab.Within(t, patience, "systemd refuses the hook", func() bool {
		out, _ := m.try("journalctl", "--no-pager", "-u", "ipvsd")
		return strings.Contains(out, "authentication required")
	})
	m.write("/etc/polkit-1/rules.d/50-ipvsd.rules", block("js"))
	lab.Within(t, patience, "the hook has started the service", func() bool { return m.is("systemctl", "is-active", "nginx") })
	as := []string{"setpriv", "--reuid=ipvsd", "--regid=ipvsd", "--clear-groups", "systemctl", "start", "other"}
	if m.is(as...) {
		t.Error("the director's user may start another service")
	}
}

// TestImportedProgramAsRoot pastes the commands that the importer prints. The notify program does what the unit forbids.
func TestImportedProgramAsRoot(t *testing.T) {
	n, _ := farm(t)
	m := boot(t, n.Host("root-host", "192.168.0.103/24"))
	m.write("/etc/systemd/system/nginx.service", "[Service]\nExecStart=/bin/sleep infinity\n")
	m.dpkg("-i", deb(newer))
	m.write("/etc/promote", "set -e; touch /etc/promoted; chown nobody /etc/promoted; unshare -m true; systemctl start nginx\n")
	m.write("/etc/keepalived.conf", "vrrp_instance A {\ninterface eth0\nvirtual_ipaddress {\n192.168.0.105\n}\n"+
		"notify_master \"/bin/sh /etc/promote\"\n}\n")
	printed, _ := m.try("sh", "-c", "ipvsd config import --join 192.168.0.103 /etc/keepalived.conf 2>&1 >/etc/ipvsd/ipvsd.toml")
	m.run("sh", "-ec", printed[strings.LastIndex(printed, "\n\n"):])
	m.run("ipvsd", "cluster", "keygen", "-o", "/etc/ipvsd/cluster.key")
	m.run("systemctl", "start", "ipvsd")
	m.runs(newer)
	lab.Within(t, patience, "the program has done its work", func() bool { return m.is("systemctl", "is-active", "nginx") })
}
