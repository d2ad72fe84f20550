package install

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestLdirectordCrashes: systemd restarts the daemon after each crash, but not for a bad file, which has the same exit status.
func TestLdirectordCrashes(t *testing.T) {
	m, client := bootWithoutLdirectord(t, "crash")
	m.dpkg("-i", deb(older), dropIn(older))
	m.run("mkdir", "-p", "/etc/ha.d")
	m.write("/etc/ha.d/ldirectord.cf", unitFile+managedFile)
	m.run("systemctl", "restart", "ldirectord")
	lab.Eventually(t, "the table is filled", func() bool { return strings.Count(m.Run("ipvsadm", "-Sn"), " -w 1") == 3 })
	show := func(property string) string { return m.sh("root", "systemctl show --value ldirectord -p "+property) }
	crash := func(state string) {
		pid := show("MainPID")
		m.run("systemctl", "kill", "--kill-who=main", "-s", "SEGV", "ldirectord") // Go ends as after a panic
		lab.Eventually(t, "the unit is "+state, func() bool { return show("MainPID") != pid && show("ActiveState") == state })
	}
	unharmed(t, client, "more crashes than systemd allows by default", func() {
		for range 6 {
			crash("active")
		}
	})

	m.write("/etc/ha.d/ldirectord.cf", "nonsense\n")
	crash("failed")
	want := show("NRestarts")
	time.Sleep(5 * time.Second)
	if got := show("NRestarts"); got != want {
		t.Errorf("with a bad file: got %s restarts, want %s", got, want)
	}
}
