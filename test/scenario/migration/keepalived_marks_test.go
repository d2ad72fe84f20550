package migration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

const markingKeepalived = `global_defs {
 nftables_ipvs %s
}
virtual_server_group web {
 192.168.0.105 80
 192.168.0.105 7
}
virtual_server group web {
 lvs_method DR
 protocol TCP
 real_server 192.168.0.101 {
 }
}
`

// startMarkingKeepalived returns a director on which keepalived serves the ports 80 and 7 by the mark 1000.
func startMarkingKeepalived(t *testing.T, tableName string) *farm.Farm {
	f, _ := farm.NewDR(t, 1)
	f.Nodes[0].Echo("tcp", ":7", "web1")
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	scenario.StartKeepalived(f.Director, fmt.Sprintf(markingKeepalived, tableName))
	lab.Eventually(t, "keepalived serves", func() bool {
		_, err := f.Client.Get("http://"+farm.VIP4+"/", time.Second)
		return err == nil
	})
	return f
}

func killKeepalived(f *farm.Farm) {
	const kill = `pids=$(cat "$@"); kill -STOP $pids; kill -KILL $pids`
	f.Host.Run("sh", "-c", kill, "-", f.Path("main.pid"), f.Path("checkers.pid"))
	time.Sleep(time.Second)
}

// slowlyChecked returns a file for keepalived's ports. Its real server has no weight for the first three seconds.
func slowlyChecked(keys string) string {
	return fmt.Sprintf(`[[virtual]]
name = "web"
address = "%s:7,80"
real = ["192.168.0.101"]
check = { type = "external", command = ["/bin/sh", "-c", "sleep 3"], interval = "1m" }
%s
`, farm.VIP4, keys)
}

// TestSwitchRemovesMarksOfKeepalived follows the steps 3 and 4 of docs/switch.md. No client notices them.
func TestSwitchRemovesMarksOfKeepalived(t *testing.T) {
	for _, c := range []struct {
		name, table, keys string
		keepsMark         bool
	}{
		{name: "single services"},
		{name: "the same mark", keys: "fwmark = 1000", keepsMark: true},
		{name: "another mark and table", table: "groups", keys: "fwmark = 118"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := startMarkingKeepalived(t, c.table)
			f.Write(slowlyChecked(c.keys))
			load := f.Client.Load("http://"+farm.VIP4+"/", lab.Every(50*time.Millisecond))
			hold := f.Client.Hold("tcp", farm.VIP4+":7")
			killKeepalived(f)
			adoptVIPs(f.Director, 0, "marked keepalived's nftables table ip")
			f.LaunchReady()
			time.Sleep(10 * time.Second)
			scenario.NoneFailed(t, load.Stop())
			if held := hold.Stop(); held.Broken != nil {
				t.Errorf("the connection broke: %v", held)
			}
			if rules := f.Host.Run("nft", "list ruleset"); strings.Contains(rules, "tcp_map") {
				t.Errorf("keepalived's table remains:\n%s", rules)
			}
			time.Sleep(time.Minute) // removal_grace
			if got := strings.Contains(f.Table(), "-f 1000"); got != c.keepsMark {
				t.Errorf("the kernel has the mark 1000: %t, want %t", got, c.keepsMark)
			}
		})
	}
}

// TestMarksOfKeepalivedStayUnlessAdopted: only the doctor's cure removes them, and it has none while keepalived runs.
func TestMarksOfKeepalivedStayUnlessAdopted(t *testing.T) {
	const cure = "nft delete table ip keepalived_ipvs"
	f := startMarkingKeepalived(t, "")
	f.Write(farm.WebFile("", farm.Real1))
	adoptVIPs(f.Director, 0, "keepalived's group has "+farm.VIP4+":7/tcp, but the file doesn't", "--check", "kill")
	adoptVIPs(f.Director, 1, "the old program still runs")
	f.LaunchReady()
	time.Sleep(5 * time.Second)
	said, _ := f.Try("doctor", "-c", f.Config())
	if scenario.Says(t, said, "nftables table ip keepalived_ipvs"); strings.Contains(said, cure) {
		t.Errorf("while keepalived runs, the doctor says:\n%s", said)
	}

	killKeepalived(f)
	said, _ = f.Try("doctor", "-c", f.Config())
	scenario.Says(t, said, cure, "ipvsadm -D -f 1000")
	f.Host.Run("sh", "-ec", cure+"; ipvsadm -D -f 1000")
	if scenario.ExamineDirector(f.Director).Reports("owner") {
		t.Error("after its cure, the doctor still reports another owner")
	}
	if _, err := f.Client.Get("http://"+farm.VIP4+"/", time.Second); err != nil {
		t.Errorf("after the cure: %v", err)
	}
}
