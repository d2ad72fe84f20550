package migration

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

const expireNodest = "net.ipv4.vs.expire_nodest_conn"

// The old program adds the virtual service again after `ipvsd clean`, and continues its connections.
func TestCleanKeepsConnections(t *testing.T) {
	for _, others := range []bool{false, true} {
		t.Run(map[bool]string{false: "alone", true: "beside another virtual service"}[others], func(t *testing.T) {
			c := farm.NewCluster(t, 1)
			d := c.Directors[0]
			d.StartReady("[[virtual]]\naddress = \"192.168.0.105:7\"\n" + tcpCheck + "\n" + farm.Real1)
			d.AwaitTable("-a -t 192.168.0.105:7 -r 192.168.0.101:7 -g -w 1")
			lab.Eventually(t, "the director has the VIP", d.HoldsVIP)
			hold := c.Client.Hold("tcp", farm.VIP4+":7")
			d.Proc.Kill()
			if others {
				d.Host.Run("ipvsadm", "-A", "-t", "192.168.0.106:80")
			}
			if out := d.Must("clean", "--state-dir", d.StateDir()); !strings.Contains(out, "removed the VIP 192.168.0.105/32 from eth0") {
				t.Errorf("it doesn't name the VIP:\n%s", out)
			}
			if got, want := d.Host.Sysctl(expireNodest), map[bool]string{false: "0", true: "1"}[others]; got != want {
				t.Errorf("%s is %s, want %s", expireNodest, got, want)
			}
			time.Sleep(time.Second)
			d.Host.Run("sh", "-ec", "ipvsadm -A -t $0:7; ipvsadm -a -t $0:7 -r 192.168.0.101 -g; ip addr add $0/32 dev eth0", farm.VIP4)
			answered := hold.Report().Answered
			time.Sleep(5 * time.Second)
			if r := hold.Stop(); r.Broken != nil || r.Answered == answered {
				t.Errorf("the connection doesn't continue: %v", r)
			}
		})
	}
}

// An operator who sets the sysctl at boot wants it for the old program, too.
func TestCleanKeepsOperatorsSysctl(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.Host.Run("mount", "-t", "tmpfs", "tmpfs", "/etc/sysctl.d")
	const on, off = expireNodest + " = 1", expireNodest + " = 0"
	for line, want := range map[string]string{on: "1", "# " + on: "0", on + "\n" + off: "0"} {
		f.Host.Run("sh", "-c", `echo "$0" >/etc/sysctl.d/ipvs.conf`, line)
		f.StartReady(farm.WebFile("", farm.Real1))
		f.AwaitTable(cfWeb1)
		f.Stop()
		f.Must("clean", "--state-dir", f.StateDir())
		if got := f.Host.Sysctl(expireNodest); got != want {
			t.Errorf("with the line %q, it is %s, want %s", line, got, want)
		}
	}
}

// Removing the package after the way back runs `ipvsd clean` beside the old program.
func TestCleanBesideOldProgram(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.StartReady(farm.WebFile("", farm.Real1))
	f.AwaitTable(cfWeb1)
	f.Stop()
	cleans := func() bool {
		out := f.Must("clean", "--state-dir", f.StateDir())
		if farm.HasLines(f.Table(), cfWeb1) {
			scenario.Says(t, out, "ipvsadm -D -t 192.168.0.105:80")
			return false
		}
		return true
	}
	for _, argv := range [][]string{{"ldirectord"}, {"keepalived", "-f", f.Save("lvs.conf", "virtual_server 192.168.0.105 80 {\n}\n")}} {
		p := scenario.StartNamed(t, f.Host, argv[0], argv[1:]...)
		if cleans() {
			t.Fatalf("it removed the virtual service of %s", argv[0])
		}
		p.Kill()
	}
	scenario.StartNamed(t, f.Host, "keepalived", "-f", f.Save("vrrp.conf", "vrrp_instance a {\n}\n"))
	scenario.StartNamed(t, f.Host, "pacemakerd")
	if !cleans() {
		t.Error("it left the virtual service beside programs that only move addresses")
	}
}
