package scenario

import (
	"os"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestWithoutUML takes the lab's kernel for that of a machine without user-mode-linux, where a user with sudo runs scenarios.
// make test-without-uml has a whole such machine.
func TestWithoutUML(t *testing.T) {
	h := lab.New(t).Bare("localhost")
	h.Private("/usr/local/bin", "/etc/sudoers.d")
	h.Run("install", os.Args[0], "/usr/local/bin/scenarios")
	h.Run("install", farm.Binary(), "/usr/local/bin/ipvsd")
	h.Run("sh", "-ec", `rm -rf /usr/bin/linux /usr/bin/linux.uml /var/lib/ipvsd; rmmod $(grep -o '^ip_vs_[a-z_]*' /proc/modules) ip_vs`)
	h.Private("/srv")
	h.Run("install", "-d", "-o", "nobody", "/srv/tmp")
	run := func(want int, pattern string) string {
		t.Helper()
		out, err := h.Try("setpriv", "--reuid=nobody", "--clear-groups", "--reset-env",
			"env", "-C", "/", "TMPDIR=/srv/tmp", "IPVSD_BINARY=/usr/local/bin/ipvsd", "scenarios", "-test.v", "-test.run", pattern)
		if got := farm.ExitStatus(t, err); got != want {
			t.Fatalf("%s: exit status %d, want %d\n%s", pattern, got, want, out)
		}
		return out
	}

	out := run(2, "TestExample|TestKill$") // sudo doesn't know the user yet
	if n := strings.Count(out, "apt-get install user-mode-linux"); n != 1 {
		t.Errorf("the advice is printed %d times, want once:\n%s", n, out)
	}

	h.Run("sh", "-ec", `umask 337; echo 'nobody ALL=NOPASSWD: ALL' >/etc/sudoers.d/nobody`)
	scenario.Shows(t, run(2, "TestWithoutUML$"), `left out \[TestWithoutUML\]`)
	scenario.Shows(t, run(0, "TestExample|TestWithoutUML$"), "this machine's kernel", "--- PASS: TestExample", `left out \[TestWithoutUML\]`)
	scenario.Shows(t, h.Run("cat", "/proc/net/ip_vs"), "size=(1048576|524288)") // the kernel of Debian 13 limits it by the lab's memory
	h.Run("test", "!", "-e", "/var/lib/ipvsd")

	// The machine is a real server with the package.
	h.Run("mkdir", "-p", "/var/lib/ipvsd", "/var/lib/ipvsd-realserver")
	h.Run("/usr/local/bin/ipvsd", "realserver", "setup", "--vip", "192.0.2.77", "--persist")
	run(0, "TestKill$|TestRealserverARP$")
	scenario.Shows(t, h.Run("cat", "/var/lib/ipvsd-realserver/realserver.json", "/etc/sysctl.d/90-ipvsd-realserver.conf"), "192.0.2.77")
	h.Run("rmdir", "/srv/tmp")
}
