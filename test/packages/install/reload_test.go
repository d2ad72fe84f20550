package install

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// reload reloads a unit with another text in its file. It returns the kernel's table right after systemctl has returned.
func (m *machine) reload(unit, path, text string) (table string, err error) {
	m.t.Helper()
	m.write(path, text)
	return m.try("sh", "-c", `systemctl reload "$1" && cat /proc/net/ip_vs`, "sh", unit)
}

// wantReload checks that a reload has added a virtual service with the scheduler lblc when it returns.
func (m *machine) wantReload(unit, path, text string) {
	m.t.Helper()
	if table, err := m.reload(unit, path, text); err != nil || !strings.Contains(table, "lblc") {
		m.t.Errorf("systemctl reload %s with a good file: %v\n%s", unit, err, table)
	}
}

// wantRefusal checks that a reload fails, that the unit continues to run, and that its status has the reason.
func (m *machine) wantRefusal(unit, path, text, reason string) {
	m.t.Helper()
	process := func() string { return m.run("systemctl", "show", "-p", "MainPID,ActiveState", unit) }
	before := process()
	if _, err := m.reload(unit, path, text); err == nil {
		m.t.Errorf("systemctl reload %s succeeds in spite of: %s", unit, reason)
	}
	if now := process(); now != before {
		m.t.Errorf("%s was\n%sand after a failed reload is\n%s", unit, before, now)
	}
	if status := m.sh("root", "journalctl --sync; systemctl status --full "+unit); !strings.Contains(status, reason) {
		m.t.Errorf("the status lacks %q:\n%s", reason, status)
	}
}

// TestReload: systemctl reload returns when the file is applied, and fails if it is refused.
func TestReload(t *testing.T) {
	const (
		addedTOML = "[[virtual]]\naddress = \"192.168.0.105:90\"\nscheduler = \"lblc\"\n[[virtual.real]]\naddress = \"192.168.0.101\"\n"
		addedCF   = "virtual=192.168.0.105:90\n\treal=192.168.0.101:90 gate\n\tscheduler=lblc\n\tprotocol=tcp\n"
		cf, other = "/etc/ha.d/ldirectord.cf", "/etc/ipvsd/other.cf"
	)
	m, client := bootWithoutLdirectord(t, "reload")
	m.dpkg("-i", deb(newer), dropIn(newer))
	m.write(file, services)
	m.run("systemctl", "start", "ipvsd")
	m.runs(newer)
	unharmed(t, client, "reloads of ipvsd", func() {
		m.wantRefusal("ipvsd", file, services+"nonsense = 1\n", "ipvsd.toml:38")
		m.wantRefusal("ipvsd", file, "", "the new file has no [[virtual]]")
		m.wantReload("ipvsd", file, services+addedTOML)
	})
	m.sh("root", "systemctl stop ipvsd; ipvsd clean; ip address replace "+vip+"/32 dev eth0")

	m.write(cf, unitFile+managedFile)
	m.run("systemctl", "start", "ldirectord")
	lab.Within(t, patience, "the table is filled", func() bool { return strings.Count(m.Run("ipvsadm", "-Sn"), " -w 1") == 3 })
	unharmed(t, client, "reloads of ldirectord", func() {
		m.wantRefusal("ldirectord", cf, unitFile+"nonsense=1\n", "at line 9")
		m.wantRefusal("ldirectord", cf, "", "the new file has no virtual service") // only the daemon knows that it had some
		m.wantReload("ldirectord", cf, unitFile+managedFile+addedCF)
	})

	m.sh("root", "ln -s ha.d /etc/other-path; ldirectord /etc/other-path/ldirectord.cf reload")

	t.Log("a reload means only the unit's own process, whatever its options are")
	start := func(options string) {
		m.write(other, managedFile)
		m.sh("root", `mkdir -p /etc/systemd/system/ipvsd.service.d
			printf '[Service]\nExecStart=\nExecStart=/usr/bin/ipvsd director `+options+`\n' >/etc/systemd/system/ipvsd.service.d/a.conf
			systemctl daemon-reload; systemctl restart ipvsd`)
	}
	m.write(cf, "broken")
	start("--shadow -c " + other)
	m.wantRefusal("ipvsd", other, managedFile+"nonsense=1\n", "other.cf:5")
	if out, err := m.reload("ipvsd", other, unitFile); err != nil {
		t.Errorf("reload of a shadow, beside an ldirectord with a broken file: %v\n%s", err, out)
	}
	start("--socket /run/ipvsd/other.sock -c " + other) // stops ldirectord
	m.wantRefusal("ipvsd", other, "\n"+managedFile+"nonsense=1\n", "other.cf:6")
	m.wantReload("ipvsd", other, managedFile+addedCF)
	if log := m.run("journalctl", "-u", "ipvsd"); strings.Contains(log, "SIGKILL") {
		t.Errorf("a director did not end for a restart:\n%s", log)
	}
}

// TestLateAddress: with allow-hotplug, ifupdown may configure the interface after network-online.target. The director
// then serves as soon as it has its address.
func TestLateAddress(t *testing.T) {
	n, client := farm(t)
	m := boot(t, n.Host("late", "192.168.0.103/24"))
	m.dpkg("-i", deb(newer))
	m.write(file, alone)
	m.sh("root", "ipvsd cluster keygen -o "+keyFile+`; ip address flush dev eth0; ip link set eth0 down
		systemctl start --no-block ipvsd; sleep 8; ip link set eth0 up; ip address add 192.168.0.103/24 dev eth0`)
	m.awaitServed(client)
}

func (m *machine) awaitServed(client *lab.Host) {
	m.t.Helper()
	lab.Within(m.t, patience, "a client is served", func() bool {
		_, err := client.Get("http://"+vip+"/", time.Second)
		return err == nil
	})
}
