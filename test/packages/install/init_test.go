package install

import "testing"

// TestFileOfInit: other users can't read it, but the director can, also as a copy and with another user.
func TestFileOfInit(t *testing.T) {
	n, _ := farm(t)
	m := boot(t, n.Host("init", "192.168.0.103/24"))
	m.dpkg("-i", deb(newer))
	m.sh("root", "useradd -l -U other; ipvsd init --vip 192.168.0.105:80 --real 192.168.0.101; mkdir "+dropIns)
	for _, c := range []struct{ name, change string }{
		{"as written", "true"},
		{"a copy", "chown root: " + file},
		{"another user", "chown ipvsd: " + file + `; printf '[Service]\nUser=daemon\n' >` + dropIns + "/user.conf"},
		{"root without its capabilities", `printf '[Service]\nUser=root\nSystemCallFilter=\n' >` + dropIns + "/user.conf"},
		{"another group", `printf '[Service]\nUser=daemon\nGroup=daemon\n' >` + dropIns + "/user.conf"},
	} {
		m.sh("root", c.change+"; systemctl daemon-reload; systemctl restart ipvsd; ipvsd config check")
		m.runs(newer)
		if _, err := m.as("other", "cat "+file); err == nil {
			t.Errorf("%s: another user can read the file", c.name)
		}
	}
}

const dropIns = "/etc/systemd/system/ipvsd.service.d"
