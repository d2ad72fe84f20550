package install

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// startBothDaemons starts the unit, and the managed file in the unit of a cluster manager.
func (m *machine) startBothDaemons() {
	m.t.Helper()
	m.write("/etc/ha.d/ldirectord.cf", unitFile)
	m.write("/etc/ha.d/managed.cf", managedFile)
	m.sh("root", `systemctl enable --now ldirectord; systemctl reload ldirectord
		systemd-run --unit=manager sh -c '/etc/ha.d/resource.d/ldirectord managed.cf start; exec sleep infinity'`)
	lab.Within(m.t, patience, "both daemons have filled the table", func() bool {
		return strings.Count(m.Run("ipvsadm", "-Sn"), " -w 1") == 3
	})
}

// TestStalePIDFile: the packages replace the daemons of the previous release, and start nothing for a process that only has
// the number of a killed daemon.
func TestStalePIDFile(t *testing.T) {
	m, client := bootWithoutLdirectord(t, "stale")
	m.dpkg("-i", deb(latest), dropIn(latest))
	m.startBothDaemons()
	m.write("/run/guest.cf", "virtual=192.168.0.99:80\n\treal=192.168.0.101:80 gate\n\tchecktype=on\n")
	// The process of root stands for a set-user-ID program, to which a user can give a name and a command line.
	m.sh("root", `ln -s /usr/bin/perl /run/ldirectord; ln -s /bin/bash /run/ldirectord-root
		systemd-run --unit=guest --uid=nobody sh -c '/run/ldirectord -e "sleep 9999" ldirectord /run/guest.cf start & echo $! >/run/lock/guest; wait'
		systemd-run --unit=setuid sh -c '/run/ldirectord-root -c "sleep 9999; :" ldirectord /run/guest.cf start & echo $! >/run/lock/setuid; wait'
		until test -s /run/lock/guest -a -s /run/lock/setuid; do sleep 1; done`)
	step := func(what, program string, args ...string) {
		t.Helper()
		m.sh("root", "for name in guest setuid; do cp /run/lock/$name /run/ldirectord.$name.pid; done")
		unharmed(t, client, what, func() { m.dpkg(args...) })
		if table := m.Run("ipvsadm", "-Sn"); strings.Contains(table, "192.168.0.99") {
			t.Fatalf("%s has started the file of a user:\n%s", what, table)
		}
		if got := m.sh("root", "for name in ldirectord managed.cf; do readlink /proc/$(cat /run/ldirectord.$name.pid)/exe; done"); got != program+"\n"+program {
			t.Fatalf("after %s, the daemons are\n%s", what, got)
		}
		m.sh("root", "kill -0 $(cat /run/lock/guest); kill -0 $(cat /run/lock/setuid)")
	}
	step("an upgrade with the earlier script", "/usr/bin/ipvsd", "-i", deb(older))
	m.dpkg("-i", deb(latest))
	step("an upgrade of both", "/usr/bin/ipvsd", "-i", deb(older), dropIn(older))
	step("an upgrade of ipvsd-ldirectord", "/usr/bin/ipvsd", "-i", dropIn(newer), deb(newer))
	step("the installation of ldirectord", "/usr/bin/ipvsd", "-i", debians("ldirectord"))

	t.Log("a user's process doesn't turn a stop into a restart")
	m.sh("root", `for user in nobody root; do systemd-run --uid=$user perl -e 'sleep 9999' /info/ldirectord.prerm remove; done
		sleep 1; systemctl stop ldirectord; sleep 5; test "$(systemctl is-active ldirectord)" = inactive; systemctl start ldirectord`)
	step("the way back", "/usr/bin/perl", "-r", "ipvsd-ldirectord")
	step("the second installation", "/usr/bin/ipvsd", "-i", dropIn(newer))
}

// needrestart runs Debian's needrestart as Ubuntu does after apt, and checks that it restarts none of the units. Without
// the files of our packages, it must want to restart each.
func (m *machine) needrestart(client *lab.Host, units ...string) {
	m.t.Helper()
	invocations := "systemctl show -P InvocationID " + strings.Join(units, " ")
	before := m.sh("root", invocations)
	unharmed(m.t, client, "needrestart", func() { m.t.Log(m.sh("root", "needrestart -l -r a")) })
	if m.sh("root", invocations) != before {
		m.t.Errorf("needrestart has restarted one of %v", units)
	}
	wanted := m.sh("root", `sed 's,/conf.d,/none,' /etc/needrestart/needrestart.conf >/run/needrestart.conf
		needrestart -c /run/needrestart.conf -l -b`)
	for _, unit := range units {
		if !strings.Contains(wanted, "NEEDRESTART-SVC: "+unit+".service") {
			m.t.Errorf("needrestart has no reason to restart %s:\n%s", unit, wanted)
		}
	}
}

// TestNeedrestart: what the packages leave running, because the new version refuses a file, goes on running.
func TestNeedrestart(t *testing.T) {
	m, client := bootWithoutLdirectord(t, "needrestart")
	m.dpkg("-i", debians("ldirectord"))
	m.startBothDaemons()
	m.write("/etc/ha.d/standby.cf", refusedFile)
	if out, _ := m.try("sh", "-c", `sleep 5; dpkg -i "$@"`, "sh", deb(older), dropIn(older)); !strings.Contains(out, "stays in use") {
		t.Fatalf("dpkg:\n%s", out)
	}
	m.needrestart(client, "ldirectord", "manager")

	m.sh("root", "rm /etc/ha.d/standby.cf; dpkg --configure ipvsd-ldirectord")
	m.write("/etc/ha.d/managed.cf", refusedFile)
	if out := m.dpkg("-i", deb(newer)); !strings.Contains(out, "the old version keeps running") {
		t.Fatalf("dpkg:\n%s", out)
	}
	m.needrestart(client, "ldirectord", "manager")

	m.write(file, services)
	m.sh("root", "systemctl stop manager; systemctl start ipvsd")
	m.runs(newer)
	m.write(file, "nonsense = 1\n"+services)
	if out := m.dpkg("-i", deb(older)); !strings.Contains(out, "the old version keeps running") {
		t.Fatalf("dpkg:\n%s", out)
	}
	m.needrestart(client, "ipvsd")
}
