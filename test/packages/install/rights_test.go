package install

import (
	"strings"
	"testing"
)

const (
	file    = "/etc/ipvsd/ipvsd.toml"
	keyFile = "/etc/ipvsd/cluster.key"
	record  = "/var/lib/ipvsd-realserver/realserver.json"

	// alone is a cluster of one director, which can rotate its key and apply --all.
	alone = `include = ["conf.d/*.toml"]

[cluster]
join = ["192.168.0.103"]
interface = "eth0"
` + services
)

// as runs a script as a user.
func (m *machine) as(user, script string) (string, error) {
	return m.try("setpriv", "--reuid="+user, "--regid="+user, "--init-groups", "sh", "-ec", "cd /; "+script)
}

// sh runs a script as a user, and it must succeed.
func (m *machine) sh(user, script string) string {
	m.t.Helper()
	out, err := m.as(user, script)
	if err != nil {
		m.t.Fatalf("as %s: %s: %v\n%s", user, script, err, out)
	}
	return strings.TrimSpace(out)
}

// TestRights tries what docs/security.md allows and denies to local users, after an upgrade from the latest release.
func TestRights(t *testing.T) {
	n, client := farm(t)
	m := boot(t, n.Host("shared", "192.168.0.103/24"))
	installShared(m, latest)
	m.sh("root", `cd /etc/ipvsd; mkdir -p conf.d discover; echo '# of root' >conf.d/root.toml; echo source=nomad >discover/web.conf`)
	m.sh("root", "chgrp ipvsd /etc/ipvsd; chmod 1775 /etc/ipvsd") // as the package of 0.2 did
	m.sh("member", "ln -s /etc/shadow /etc/ipvsd/link")
	var out string
	unharmed(t, client, "upgrade", func() {
		out = m.dpkg("-i", deb(newer))
		m.runs(newer)
	})
	if !strings.Contains(out, "not trusted: '/etc/ipvsd/link'") {
		t.Errorf("dpkg says nothing of the member's link:\n%s", out)
	}
	ownFiles(t, m)
	denied(t, m)
	rootsCommands(t, m)
	purgeShared(m)
}

func purgeShared(m *machine) {
	m.sh("root", "userdel member; userdel other; rm /etc/root.secret")
	m.dpkg("-P", "ipvsd")
	m.clean()
}

// installShared starts a release on a machine with more users, which is a real server, too.
func installShared(m *machine, release string) {
	m.dpkg("-i", deb(release))
	m.write(file, alone)
	m.sh("root", `useradd -l -U -G ipvsd member; useradd -l -U other
		chown ipvsd: `+file+`; ipvsd cluster keygen -o `+keyFile+`
		ipvsd realserver setup --vip 192.168.0.77 --persist
		systemctl enable --now ipvsd`)
	m.runs(release)
}

// ownFiles: root and the director both write the key and the configuration.
func ownFiles(t *testing.T, m *machine) {
	m.sh("root", `old=$(cat `+keyFile+`); ipvsd cluster rotate; test "$old" != "$(cat `+keyFile+`)"
		sed s/rr/lc/ `+file+` >/run/next.toml; ipvsd apply --all /run/next.toml; grep -q '"lc"' `+file)
	m.write(file, alone)
	// A rotation is refused unless the director uses the key of the file.
	m.sh("root", "ipvsd cluster keygen >"+keyFile+"; systemctl restart ipvsd")
	m.runs(newer)
	m.sh("root", "ipvsd cluster rotate")

	// The power fails while the director overwrites its file.
	m.sh("root", "systemctl stop ipvsd")
	m.sh("ipvsd", `printf '{"Path": "%s", "Old": "%s", "New": "%s", "Mode": 420}' `+file+` "$(base64 -w0 `+file+`)" \
		"$(sed s/rr/sed/ `+file+` | base64 -w0)" >/var/lib/ipvsd/etc-ipvsd-ipvsd.toml.rewrite
		dd if=/dev/zero of=`+file+` bs=40 count=1 conv=notrunc`)
	m.run("systemctl", "start", "ipvsd")
	m.runs(newer)
	if got := m.run("cat", file); got != strings.Replace(alone, "rr", "sed", 1) {
		t.Errorf("after the power loss, the file is\n%q", got)
	}
}

// denied tries the last column of the table in docs/security.md.
func denied(t *testing.T, m *machine) {
	m.sh("root", `cd /etc/ipvsd; umask 077; echo ROOT-ONLY >/etc/root.secret; echo shared >check.password
		chgrp ipvsd check.password; chmod 640 check.password`)
	nobody := []string{
		"touch /etc/ipvsd/new", "mkdir /etc/ipvsd/new", "ln -s /etc/shadow /etc/ipvsd/new", "mkfifo /etc/ipvsd/conf.d/pipe.toml",
		"touch /etc/ipvsd/conf.d/new.toml", "echo >>/etc/ipvsd/conf.d/root.toml", "mv /etc/ipvsd/conf.d /etc/ipvsd/old",
		"touch /etc/ipvsd/discover/new.conf", "echo >>/etc/ipvsd/discover/web.conf", "rm -f /etc/ipvsd/discover/web.conf",
		"rm -f " + file, "rm -f " + keyFile, "ln -sf /etc/shadow " + keyFile, "echo >>/etc/ipvsd/check.password",
		"echo >>" + record, "rm -f " + record, "touch " + record + ".new", "ls /etc/ipvsd-untrusted", "cat /etc/root.secret",
	}
	notTheDirector := []string{"cat " + keyFile, "echo >>" + keyFile, "echo >>" + file, "touch /var/lib/ipvsd/new", "touch /run/ipvsd/new"}
	for user, tries := range map[string][][]string{
		"ipvsd":  {nobody},
		"member": {nobody, notTheDirector},
		"other":  {nobody, notTheDirector, {"cat /etc/ipvsd/check.password"}},
	} {
		script := "export LC_ALL=C\n"
		for _, list := range tries {
			for _, try := range list {
				script += "(" + try + ") 2>&1 | grep -q 'Permission denied' || echo '" + try + "'\n"
			}
		}
		if out := m.sh(user, script); out != "" {
			t.Errorf("not denied to %s:\n%s", user, out)
		}
	}
	m.sh("member", "ipvsd drain 192.168.0.101; ipvsd enable 192.168.0.101; cat /etc/ipvsd/check.password")
	for _, c := range []struct{ user, command, want string }{
		{"other", "ipvsd drain 192.168.0.101", "group"},
		{"other", "ipvsd cluster rotate", "group"},
		{"member", "ipvsd apply --all /run/next.toml", "root"},
		{"member", "ipvsd real add web 192.168.0.109", "root"},
	} {
		if out, err := m.as(c.user, c.command); err == nil || !strings.Contains(out, c.want) {
			t.Errorf("as %s: %s: %v, want a refusal with %q\n%s", c.user, c.command, err, c.want, out)
		}
	}

	// Root is asked to use what others wrote.
	for _, user := range []string{"member", "other", "ipvsd"} {
		m.sh(user, "mkdir /run/lock/"+user+"; echo source=nomad >/run/lock/"+user+"/web.conf")
		if out, err := m.as("root", "/usr/lib/ipvsd/discover /run/lock/"+user+"/web.conf"); err == nil || !strings.Contains(out, "belongs to") {
			t.Errorf("discover uses settings of %s: %v\n%s", user, err, out)
		}
	}
	m.sh("ipvsd", "cd /var/lib/ipvsd; rm -f realserver.json; sed s/0.77/0.78/g "+record+" >realserver.json; chmod 666 realserver.json")
	m.dpkg("-i", deb(newer))
	m.runs(newer)
	if out := m.sh("root", `ipvsd realserver setup; ipvsd doctor --fix >/dev/null || true; ip address show dev lo
		stat -c 'owner %U' /var/lib/ipvsd/realserver.json`); strings.Contains(out, "0.78") || !strings.Contains(out, "owner ipvsd") {
		t.Errorf("root took over a forged record:\n%s", out)
	}
}

// rootsCommands: root runs its commands on a file that the user ipvsd wrote.
func rootsCommands(t *testing.T, m *machine) {
	write := func(check string) {
		m.sh("ipvsd", `echo '[[virtual]]
			name = "web"
			address = "192.168.0.105:80"
			real = [{ address = "192.168.0.101" }]
			check = { `+check+` }' >`+file)
	}
	const marker = "/var/lib/ipvsd/marker"
	write(`type = "external", command = ["/bin/sh", "-c", "id -un >>` + marker + `"]`)
	m.sh("root", "for command in 'probe web' plan doctor 'config check'; do ipvsd $command -c "+file+" || true; done")
	if users := m.run("sort", "-u", marker); users != "ipvsd\n" {
		t.Errorf("the program of the user ipvsd ran as %q", users)
	}
	write(`type = "redis", port = 7, password_file = "/etc/root.secret"`)
	for _, command := range []string{"probe web", "config check"} {
		if out, err := m.as("root", "ipvsd "+command+" -c "+file); err == nil || !strings.Contains(out, "permission denied") {
			t.Errorf("%s read root's secret for the user ipvsd: %v\n%s", command, err, out)
		}
	}
	m.write(file, alone)
}
