package install

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/stored"
	"github.com/ipvsd/ipvsd/test/lab"
)

// The archives in testdata/packages/0.2 have what the package of that release left. It was the last one that let the group
// ipvsd write to /etc/ipvsd, and that kept a trial there and a node's record in the director's state directory.

// restoreSticky gives a machine the files of such an archive, their owners, and the time at which they were saved.
func restoreSticky(m *machine, archive string) {
	m.t.Helper()
	saved := stored.Restore(m.t, "packages/0.2/"+archive, m.Path(""))
	m.Run("date", "-s", saved.Format(time.RFC3339))
	m.sh("root", `useradd -r -U ipvsd; useradd -l -U -G ipvsd member
		chgrp ipvsd /etc/ipvsd
		find /etc/ipvsd -maxdepth 1 -type f -exec chown ipvsd: {} +
		find /var/lib/ipvsd ! -name realserver.json -exec chown ipvsd: {} +`)
}

func expectOutput(t *testing.T, out string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(out, want) {
			t.Errorf("want %q in:\n%s", want, out)
		}
	}
}

// TestStickyDirector: the key, root's files, a trial and a node's record last. What a member of the group added is set aside.
func TestStickyDirector(t *testing.T) {
	n, _ := farm(t)
	m := boot(t, n.Host("shared", "192.168.0.103/24"))
	restoreSticky(m, "director.txt")
	m.run("chown", "member:", "/etc/ipvsd/conf.d", "/etc/ipvsd/discover") // as if the member had made them
	m.sh("member", `cd /etc/ipvsd; echo secret >planted.password; ln -s /etc/shadow link; mkfifo pipe
		echo source=nomad >discover/planted.conf; echo nonsense >conf.d/planted.toml`)
	m.sh("ipvsd", "ln -s /etc/passwd /etc/ipvsd/next.key; ln -s /etc/passwd /var/lib/ipvsd/link")
	const lasting = "cat " + keyFile + " " + file + "; stat -c '%U %a' /etc/passwd /etc/shadow " + keyFile + " " + file
	before, confirmed := m.sh("root", lasting), m.run("cat", file+".confirmed")

	out := m.dpkg("-i", deb(newer))
	for _, name := range []string{"conf.d", "discover", "planted.password", "link", "pipe", "next.key"} {
		expectOutput(t, out, "not trusted: '/etc/ipvsd/"+name+"'")
	}
	m.run("systemctl", "start", "ipvsd")
	m.runs(newer)
	const want = `. root 755
./cluster.key ipvsd 600
./conf.d root 755
./conf.d/root.toml root 644
./discover root 755
./discover/web.conf root 644
./ipvsd.toml ipvsd 644
./ipvsd.toml.rejected ipvsd 644`
	if got := m.sh("root", `cd /etc/ipvsd; find . -printf '%p %u %m\n' | LC_ALL=C sort`); got != want {
		t.Errorf("/etc/ipvsd has\n%s\nwant\n%s", got, want)
	}
	if now := m.sh("root", lasting); now != before {
		t.Errorf("the upgrade changed\n%s\nto\n%s", before, now)
	}
	if trial := m.status().Config.Trial; trial == nil {
		t.Fatal("the trial is lost")
	}
	m.run("ipvsd", "rollback")
	if got := m.run("cat", file); got != confirmed {
		t.Errorf("the rollback left\n%s\nwant\n%s", got, confirmed)
	}
	expectOutput(t, m.sh("root", "systemctl restart ipvsd-realserver; ip address show dev lo"), "192.168.0.77")
}

// TestStickyOwnUnit: the boot unit that setup --persist wrote without a package finds the record after an upgrade.
// The machine also has a key behind a link, which the earlier unit gave to the director, and a directory that root gave away.
func TestStickyOwnUnit(t *testing.T) {
	m := boot(t, lab.New(t).Host("own", "192.168.0.101/24"))
	restoreSticky(m, "own-unit.txt")
	m.sh("root", `systemctl enable ipvsd-realserver
		echo key >/var/lib/ipvsd/key; ln -s /var/lib/ipvsd/key `+keyFile+`; chown -h ipvsd `+keyFile+`
		install -d -o nobody /etc/ipvsd/weight`)
	expectOutput(t, m.dpkg("-i", deb(newer)), "cluster.key is now a copy", "weight' is still owned by user nobody")
	m.sh("root", `test ! -L `+keyFile+`; cmp /var/lib/ipvsd/key `+keyFile+`; test -d /etc/ipvsd/weight
		rm /var/lib/ipvsd/realserver.json
		systemctl restart ipvsd-realserver; ipvsd realserver status
		ipvsd realserver teardown; test ! -e /etc/systemd/system/ipvsd-realserver.service`)
}

// TestStickyRecordOfAnybody: that package gave any record to root when it was installed.
func TestStickyRecordOfAnybody(t *testing.T) {
	m := boot(t, lab.New(t).Host("own", "192.168.0.101/24"))
	restoreSticky(m, "own-unit.txt")
	m.run("chmod", "666", "/var/lib/ipvsd/realserver.json")
	expectOutput(t, m.dpkg("-i", deb(newer)), "not trusted: /var/lib/ipvsd/realserver.json")
	if m.is("test", "-e", record) {
		t.Error("a record that everybody can write was accepted")
	}
}
