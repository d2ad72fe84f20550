package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	// unitFile is the file of ldirectord.service, and managedFile that of a daemon that another program started.
	unitFile = `checkinterval=5
fork=yes
virtual=192.168.0.105:80
	real=192.168.0.101:80 gate
	real=192.168.0.102:80 gate
	scheduler=rr
	protocol=tcp
	checktype=connect
`
	managedFile = `virtual=192.168.0.105:7
	real=192.168.0.101:7 gate
	protocol=tcp
	checktype=connect
`
	// refusedFile has a pattern that only Perl understands.
	refusedFile = `virtual=192.168.0.105:81
	real=192.168.0.101:81 gate
	protocol=tcp
	service=http
	checktype=negotiate
	request="/"
	receive="(a|b)\1"
`
	operatorsFiles = "cd /etc; md5sum ha.d/ldirectord.cf ha.d/managed.cf default/ldirectord logrotate.d/ldirectord"
)

func dropIn(version string) string {
	return filepath.Join(os.Getenv(folderVar), "ipvsd-ldirectord_"+version+"-1_all.deb")
}

// debians is a package of testdata/repack-ldirectord.sh.
func debians(name string) string { return filepath.Join(os.Getenv(folderVar), name+".deb") }

// bootWithoutLdirectord boots a director that has the VIP, and no trace of the ldirectord of the machine that runs the tests.
func bootWithoutLdirectord(t *testing.T, name string) (m *machine, client *lab.Host) {
	n, client := farm(t)
	m = boot(t, n.Host(name, "192.168.0.103/24", vip+"/32"))
	m.sh("root", `rm -rf /usr/sbin/ldirectord /usr/lib/systemd/system/ldirectord.service /etc/ha.d /etc/*/ldirectord /etc/rc?.d/*ldirectord
		rm -rf /var/lib/systemd/deb-systemd-helper-enabled /usr/share/doc/ldirectord /usr/share/man/man8/ldirectord.8.gz
		find /etc/dpkg -type f -exec sed -i /^force-conf/d {} + # these options would hide dpkg's questions
		mkdir -p /run/lock/subsys; systemctl daemon-reload`)
	m.written = m.disk()
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := m.try("sh", "-c", "journalctl --no-pager -n 60 -u ldirectord; tail -n 40 /var/log/ldirectord.log; ps -eo pid,cgroup,args")
			t.Log(out)
		}
	})
	return m, client
}

// wantDaemons checks which program runs the unit and the managed file, that each is in its control group, and that no
// other daemon is left. A program that was replaced on disk doesn't count.
func (m *machine) wantDaemons(when, program string) {
	m.t.Helper()
	const list = `systemctl is-active ldirectord; systemctl is-enabled ldirectord; test -x /etc/init.d/ldirectord
		for name in ldirectord managed.cf; do
			read -r pid </run/ldirectord.$name.pid; echo $(readlink /proc/$pid/exe) $(sed -n 's,^0::.*/,,p' /proc/$pid/cgroup)
		done
		/etc/ha.d/resource.d/ldirectord managed.cf status 2>/dev/null`
	want := "active\nenabled\n" + program + " ldirectord.service\n" + program + " manager.service"
	if got := m.sh("root", list); got != want {
		m.t.Fatalf("%s:\n%s\nwant\n%s", when, got, want)
	}
	if out, err := m.try("pgrep", "-a", "^ldirectord"); program == "/usr/bin/ipvsd" && (err != nil || strings.Count(out, "\n") != 2) {
		m.t.Errorf("%s: want two daemons:\n%s", when, out)
	}
}

// TestOverLdirectord installs ipvsd-ldirectord where Debian's ldirectord runs, does to that package what configuration
// management does, and goes back. Clients notice none of it.
func TestOverLdirectord(t *testing.T) {
	const perl, ipvsd = "/usr/bin/perl", "/usr/bin/ipvsd"
	m, client := bootWithoutLdirectord(t, "over")
	m.dpkg("-i", debians("ldirectord"))
	m.write("/etc/ha.d/ldirectord.cf", unitFile)
	m.write("/etc/ha.d/managed.cf", managedFile)
	m.sh("root", `echo CONFIG_FILE=/etc/ha.d/ldirectord.cf >>/etc/default/ldirectord; echo '# mine' >>/etc/logrotate.d/ldirectord
		systemctl reload ldirectord
		systemd-run --unit=manager sh -c '/etc/ha.d/resource.d/ldirectord managed.cf start; exec sleep infinity'`)
	lab.Within(t, patience, "both daemons have filled the table", func() bool {
		return strings.Count(m.Run("ipvsadm", "-Sn"), " -w 1") == 3
	})
	m.wantDaemons("at first", perl)
	files := m.sh("root", operatorsFiles)
	step := func(what, program string, do func()) {
		t.Helper()
		unharmed(t, client, what, do)
		m.wantDaemons(what, program)
		if now := m.sh("root", operatorsFiles); now != files {
			t.Fatalf("%s: the operator's files were\n%s\nand are\n%s", what, files, now)
		}
	}

	step("a file that ipvsd refuses", perl, func() {
		m.write("/etc/ha.d/standby.cf", refusedFile)
		out, err := m.try("dpkg", "-i", deb(older), dropIn(older))
		if err == nil || !strings.Contains(out, "standby.cf:7") || !strings.Contains(out, "Debian's ldirectord stays in use") {
			t.Errorf("dpkg: %v\n%s", err, out)
		}
		m.sh("root", "cmp /usr/sbin/ldirectord /usr/sbin/ldirectord.distrib; mv /etc/ha.d/standby.cf /etc/ha.d/standby.cf.unused")
	})
	step("a file with which ipvsd would take servers out", perl, func() {
		// Without autoreload, Debian's daemon doesn't see the change.
		m.sh("root", "cd /etc/ha.d; cp -p managed.cf /run; echo '	checkport=9' >>managed.cf")
		out, err := m.try("dpkg", "--configure", "ipvsd-ldirectord")
		if err == nil || !strings.Contains(out, "would take out 192.168.0.101:7, because its check fails: connection refused") {
			t.Errorf("dpkg: %v\n%s", err, out)
		}
		m.sh("root", "cmp /usr/sbin/ldirectord /usr/sbin/ldirectord.distrib; cp -p /run/managed.cf /etc/ha.d")
	})
	step("installation", ipvsd, func() { m.dpkg("--configure", "ipvsd-ldirectord") })
	m.upgradeAgainstPolicy("ldirectord.service", deb(newer))
	m.upgradeAgainstPolicy("ldirectord", dropIn(older))
	step("upgrade of ipvsd alone", ipvsd, func() { m.dpkg("-i", deb(newer)) })
	step("upgrade of ipvsd-ldirectord", ipvsd, func() { m.dpkg("-i", dropIn(newer)) })
	step("upgrade of ldirectord", ipvsd, func() { m.dpkg("--force-confold", "-i", debians("ldirectord-next")) })
	step("the way back", perl, func() { m.dpkg("-P", "ipvsd-ldirectord") })
	if left := m.sh("root", `dpkg-divert --list; find /etc /usr/sbin /usr/lib/systemd /var/lib -maxdepth 3 -name '*ldirectord[.-]di*'
		tail -n 1 /etc/init.d/ldirectord; grep -c ^WantedBy /lib/systemd/system/ldirectord.service`); left != "# next\n1" {
		t.Errorf("after the way back, want only Debian's newest files:\n%s", left)
	}

	step("second installation", ipvsd, func() { m.dpkg("-i", dropIn(newer)) })
	step("purge of ldirectord", ipvsd, func() { m.dpkg("-P", "ldirectord") })
	step("installation of ldirectord", ipvsd, func() { m.dpkg("-i", debians("ldirectord")) })
	step("the way back to that one", perl, func() { m.dpkg("-r", "ipvsd-ldirectord") })
}

// TestStandbyOverLdirectord has a file that no daemon runs, and whose check would take all real servers out.
func TestStandbyOverLdirectord(t *testing.T) {
	m, _ := bootWithoutLdirectord(t, "standby")
	m.dpkg("-i", debians("ldirectord"))
	m.write("/etc/ha.d/managed.cf", strings.Replace(managedFile, "connect", "external\n\tcheckcommand=/usr/local/bin/check", 1))
	m.sh("root", `printf '#!/bin/sh\ntouch /run/ran\nexit 1\n' | install /dev/stdin /usr/local/bin/check`)
	out, err := m.try("dpkg", "-i", deb(newer), dropIn(newer))
	if err == nil || !strings.Contains(out, "after a failover ipvsd would use no real server") {
		t.Errorf("dpkg: %v\n%s", err, out)
	}
	t.Log("root runs no program that another user can change")
	out = m.sh("root", "rm /run/ran; chown nobody /usr/local/bin/check; dpkg --configure ipvsd-ldirectord 2>&1; test ! -e /run/ran")
	if !strings.Contains(out, "are not tried") {
		t.Errorf("dpkg:\n%s", out)
	}
}

// TestWithoutLdirectord is the life of ipvsd-ldirectord on a machine that never had ldirectord.
func TestWithoutLdirectord(t *testing.T) {
	m, client := bootWithoutLdirectord(t, "without")
	states := func() string {
		out, _ := m.try("systemctl", "is-active", "ldirectord", "ipvsd")
		return strings.Join(strings.Fields(out), " ")
	}
	want := func(when, want string) {
		t.Helper()
		if got := states(); got != want {
			t.Fatalf("%s: ldirectord and ipvsd are %q, want %q", when, got, want)
		}
	}
	m.dpkg("-i", dropIn(newer), deb(newer))
	want("after the installation", "inactive inactive")
	if m.is("systemctl", "is-enabled", "ldirectord") {
		t.Error("installing enabled the unit")
	}
	if out, _ := m.try("systemd-analyze", "verify", "--man=no", "ldirectord.service"); strings.Contains(out, "ldirectord") {
		t.Errorf("systemd-analyze verify: %s", out)
	}
	const text = unitFile + managedFile
	m.write("/etc/ha.d/ldirectord.cf", text)
	m.run("systemctl", "enable", "--now", "ldirectord")
	lab.Within(t, patience, "the table is filled", func() bool { return strings.Count(m.Run("ipvsadm", "-Sn"), " -w 1") == 3 })

	unharmed(t, client, "restart, reload, kill -9", func() {
		m.sh("root", "/etc/init.d/ldirectord restart; service ldirectord reload; systemctl kill -s KILL ldirectord")
		lab.Within(t, patience, "systemd starts it again", func() bool {
			return m.sh("root", "systemctl show -P NRestarts ldirectord") == "1" && states() == "active inactive"
		})
		m.sh("root", "! systemctl start ipvsd")
		want("after the start of an ipvsd without a file", "active inactive")
	})
	m.sh("root", `logrotate --force --state /run/logrotate /etc/logrotate.d/ldirectord; systemctl restart ldirectord
		grep -q 'Starting Linux Director' /var/log/ldirectord.log`)

	t.Log("ipvsd.service stops ldirectord.service, but not the other way around")
	m.write(file, services)
	m.run("systemctl", "start", "ipvsd")
	m.runs(newer)
	want("after the start of ipvsd", "inactive active")
	unharmed(t, client, "start of ldirectord beside ipvsd", func() {
		m.sh("root", "! systemctl start ldirectord; journalctl --sync; journalctl -u ldirectord | grep -q 'because ipvsd.service runs'")
	})
	want("after the start of ldirectord", "failed active")
	m.sh("root", "systemctl stop ipvsd; ipvsd clean; systemctl disable ldirectord; systemctl reset-failed")

	t.Log("Debian's package doesn't enable the unit, which a cluster manager doesn't want")
	m.dpkg("-i", debians("ldirectord"))
	want("after the installation of Debian's package", "inactive inactive")
	m.sh("root", `test "$(systemctl is-enabled ldirectord)" = disabled; dpkg -P ldirectord`)

	t.Log("the init script without systemd")
	m.sh("root", `echo CONFIG_FILE=/etc/ha.d/ldirectord.cf >>/etc/default/ldirectord; export SYSTEMCTL_SKIP_REDIRECT=1
		/etc/init.d/ldirectord start; DPKG_MAINTSCRIPT_PACKAGE=ldirectord /etc/init.d/ldirectord stop; /etc/init.d/ldirectord status
		/etc/init.d/ldirectord stop; /etc/init.d/ldirectord status || test $? = 3`)

	t.Log("purge")
	m.run("systemctl", "enable", "--now", "ldirectord")
	m.dpkg("-P", "ipvsd-ldirectord", "ipvsd")
	if table := m.Run("ipvsadm", "-Sn"); table != "" || m.is("pgrep", "ldirectord") {
		t.Errorf("after the purge, a daemon runs or the table has\n%s", table)
	}
	if got := m.sh("root", "cat /etc/ha.d/ldirectord.cf; rm /etc/ha.d/ldirectord.cf /etc/default/ldirectord"); got+"\n" != text {
		t.Errorf("after the purge, ldirectord.cf has\n%s", got)
	}
	if left := m.sh("root", "find /etc /usr/sbin /usr/lib/systemd/system /var/lib -maxdepth 3 -name '*ldirectord*'"); left != "" {
		t.Errorf("the purge left\n%s", left)
	}
	m.clean()
}
