package scenario

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// aptGet does what the package of a daemon does when it is installed, with Debian's own tools.
const aptGet = `#!/bin/sh -e
printf '[Service]\nExecStart=/bin/true\n[Install]\nWantedBy=multi-user.target\nAlias=other-name.service\n' >/lib/systemd/system/some-daemon.service
DPKG_MAINTSCRIPT_PACKAGE=some-daemon deb-systemd-helper enable some-daemon.service
ln -s ../init.d/some-daemon /etc/rc2.d/S01some-daemon
systemctl --root=/ is-enabled some-daemon.service
`

// TestDeps: make demo and make test install nothing without Go, and leave no daemon enabled for the next boot.
func TestDeps(t *testing.T) {
	h := lab.New(t).Bare("laptop")
	h.Own("/etc", "/usr/lib/systemd", "/usr/sbin", "/var/lib/systemd")
	dir := t.TempDir()
	for name, text := range map[string]string{"apt-get": aptGet, "dpkg-query": "#!/bin/sh\nexit 1\n", "old-go": "#!/bin/sh\necho go1.19.8\n"} {
		farm.WriteFile(t, filepath.Join(dir, name), text, 0o755)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	if path, err := exec.LookPath("apt-get"); err != nil || filepath.Dir(path) != dir {
		t.Fatalf("apt-get is %s: %v", path, err)
	}
	for target, goTool := range map[string]string{"demo": "no-go", "test": "old-go"} {
		out, err := h.Try("make", "-C", "../..", target, "VERSION=0", "GO="+goTool)
		if err == nil || !strings.Contains(out, "building needs Go 1.") || strings.Contains(out, "installing") {
			t.Errorf("make %s with %s: %v\n%s", target, goTool, err, out)
		}
	}

	h.Run("ln", "-s", "/lib/systemd/system/mine.service", "/etc/systemd/system/multi-user.target.wants")
	links := func() string { return h.Run("sh", "-c", "find /etc/systemd/system /etc/rc2.d/S* -type l | sort") }
	before := links()
	if out := h.Run("../../deploy/deps", "some-daemon"); !strings.HasSuffix(strings.TrimSpace(out), "\nenabled") {
		t.Fatalf("the package didn't enable its daemon:\n%s", out)
	}
	if after := links(); after != before {
		t.Errorf("enabled before:\n%s\nafterwards:\n%s", before, after)
	}
}
