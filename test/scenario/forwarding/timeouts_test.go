package forwarding

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestTimeouts sets the kernel's timeouts of connections from the file, and
// again when another program changes them. One that is not in the file stays.
func TestTimeouts(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.Host.Run("ipvsadm", "--set", "0", "99", "0")
	f.Write("[ipvs]\ntcp_timeout = \"1h\"\nudp_timeout = \"30s\"\n" + farm.WebFile(`scheduler = "rr"`, farm.Real1))
	scenario.Says(t, f.WantExit(2, "plan", "-c", f.Config()), "--set 3600 99 30\n3 steps;")
	f.LaunchReady()
	set := func() bool {
		return strings.Contains(f.Host.Run("ipvsadm", "-L", "--timeout"), "3600 99 30")
	}
	lab.Eventually(t, "the timeouts are set", set)
	f.Host.Run("ipvsadm", "--set", "60", "0", "0")
	lab.Within(t, 5*time.Second, "the timeout is set again", set)
	f.AwaitState("web", "192.168.0.101:80", "up")
	f.WantExit(0, "plan", "-c", f.Config())
}

// TestTimeoutOfDatabases: the default goes with its reason, also after a restart, and an operator's value stays.
func TestTimeoutOfDatabases(t *testing.T) {
	const database = "[[virtual]]\naddress = \"192.168.0.105:5432\"\nreal = [\"192.168.0.101\"]\ncheck = { port = 80 }\n"
	f, _ := farm.NewDR(t, 1)
	both := farm.WebFile("", farm.Real1) + database
	await := func(when, want string) {
		t.Helper()
		lab.Eventually(t, when+", the timeouts are "+want, func() bool {
			return strings.Contains(f.Host.Run("ipvsadm", "-L", "--timeout"), ": "+want)
		})
	}
	f.StartReady(database)
	await("with only a database", "10800 120 300")
	f.Stop()
	f.Write(both)
	scenario.Says(t, f.WantExit(2, "plan", "-c", f.Config()), "--set 900 120 300")
	f.LaunchReady()
	await("beside a web service", "900 120 300")
	f.Reload(database)
	await("without the web service", "10800 120 300")
	f.Stop()
	f.Must("clean", "--state-dir", f.StateDir())
	await("after clean", "900 120 300")

	f.Host.Run("ipvsadm", "--set", "10800", "0", "0")
	f.LaunchReady()
	f.Reload(both)
	time.Sleep(5 * time.Second)
	await("after ipvsadm --set", "10800 120 300")
}
