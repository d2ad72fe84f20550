package manual

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// aptGet does what the package of a daemon does when it is installed, with Debian's own tools.
const aptGet = `#!/bin/sh -e
printf '[Service]\nExecStart=/bin/true\n[Install]\nWantedBy=multi-user.target\nAlias=other-name.service\n' >/lib/systemd/system/some-daemon.service
DPKG_MAINTSCRIPT_PACKAGE=some-daemon deb-systemd-helper enable some-daemon.service
ln -s ../init.d/some-daemon /etc/rc2.d/S01some-daemon
systemctl --root=/ is-enabled some-daemon.service
`

// dpkgQuery knows no installed package. Each package has a unit and an init script with its own name.
const dpkgQuery = `#!/bin/sh
[ "$1" = -L ] && printf '%s\n' /lib/systemd/system/$2.service /etc/init.d/$2
`

// TestDeps: make demo and make test install nothing without Go, and leave no daemon enabled for the next boot.
func TestDeps(t *testing.T) {
	h := lab.New(t).Bare("laptop")
	h.Own("/etc", "/usr/lib/systemd", "/usr/sbin", "/var/lib/systemd")
	dir := t.TempDir()
	for name, text := range map[string]string{"apt-get": aptGet, "dpkg-query": dpkgQuery, "old-go": "#!/bin/sh\necho go1.19.8\n"} {
		farm.WriteFile(t, filepath.Join(dir, name), text, 0o755)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	if path, err := exec.LookPath("apt-get"); err != nil || filepath.Dir(path) != dir {
		t.Fatalf("apt-get is %s: %v", path, err)
	}
	for target, goTool := range map[string]string{"demo": "no-go", "test": "old-go"} {
		out, err := h.Try("make", "-C", "../../..", target, "VERSION=0", "GO="+goTool)
		if err == nil || !strings.Contains(out, "building needs Go 1.") || strings.Contains(out, "installing") {
			t.Errorf("make %s with %s: %v\n%s", target, goTool, err, out)
		}
	}

	h.Run("ln", "-s", "/lib/systemd/system/mine.service", "/etc/systemd/system/multi-user.target.wants")
	links := func() string { return h.Run("sh", "-c", "find /etc/systemd/system /etc/rc2.d/S* -type l | sort") }
	before := links()
	if out := h.Run("../../../deploy/deps", "some-daemon"); !strings.HasSuffix(strings.TrimSpace(out), "\nenabled") {
		t.Fatalf("the package didn't enable its daemon:\n%s", out)
	}
	if after := links(); after != before {
		t.Errorf("enabled before:\n%s\nafterwards:\n%s", before, after)
	}
}

// busyAptGet installs "web" with its dependency "common". While it waited, another apt-get installed "raced" and "foreign".
const busyAptGet = `#!/bin/sh -e
case $* in
*user-mode-linux*) exit 100 ;;
indextargets) echo some; exit ;;
esac
[ "$LC_ALL" = C ]
echo 'raced is already the newest version (1).'
printf 'Selecting previously unselected package %s.\r\n' web common
for name in web common raced foreign; do ln -s /lib/systemd/system/$name.service /etc/systemd/system/; done
/usr/sbin/policy-rc.d web start || echo web does not start
env -i /usr/sbin/policy-rc.d foreign start && echo foreign starts
[ -z "$INTERRUPT" ] || { sleep 1; kill -INT 0; }
`

// TestDepsBesideOthers: the services of other installers start and stay enabled, also after Ctrl-C.
func TestDepsBesideOthers(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"apt-get": busyAptGet, "dpkg-query": dpkgQuery, "dpkg": "#!/bin/sh\necho dpkg $*\n"} {
		farm.WriteFile(t, filepath.Join(dir, name), text, 0o755)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	for interrupt, want := range map[string]int{"": 0, "yes": 130} {
		h := lab.New(t).Bare("laptop")
		h.Own("/usr/sbin")
		h.Private("/etc/systemd/system")
		h.Run("rm", "-f", "/usr/sbin/policy-rc.d")
		scenario.Shows(t, h.Run("../../../deploy/deps", "--optional", "user-mode-linux"), "continuing without it")

		out, err := h.Try("env", "--default-signal=INT", "INTERRUPT="+interrupt, "setsid", "-w", "../../../deploy/deps", "web", "raced")
		if got := farm.ExitStatus(t, err); got != want {
			t.Errorf("exit status %d, want %d\n%s", got, want, out)
		}
		scenario.Shows(t, out, "web does not start", "foreign starts")
		if interrupt != "" {
			scenario.Shows(t, out, "dpkg --configure")
		}
		if got, want := h.Run("ls", "/etc/systemd/system"), "foreign.service\nraced.service\n"; got != want {
			t.Errorf("enabled: %q, want %q", got, want)
		}
		h.Run("test", "!", "-e", "/usr/sbin/policy-rc.d")
	}
}
