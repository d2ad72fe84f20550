package install

import (
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"
)

// expectRetry checks whether the closed port 81 lets clients wait. Port 82 must refuse them.
func (n *rebootingNode) expectRetry(when string, want bool) {
	n.t.Helper()
	n.expectServing(when)
	for _, address := range nodeVIPs {
		for port, wantRefusal := range map[string]bool{"81": !want, "82": true} {
			_, err := n.client.Dial("tcp", net.JoinHostPort(address, port), 900*time.Millisecond)
			if errors.Is(err, syscall.ECONNREFUSED) != wantRefusal {
				n.t.Errorf("%s: got %v, want a refusal: %t", when, err, wantRefusal)
			}
		}
	}
}

// TestPersistRetry: the script or the unit restores the filters. The operator's stanza can still add its own qdisc.
func TestPersistRetry(t *testing.T) {
	withQdisc := map[string]string{interfacesFile: loStanza + eth0Stanzas + " up tc qdisc add dev eth0 clsact\n"}
	for _, row := range []struct {
		name     string
		software networkSoftware
		files    map[string]string
	}{
		{"ifupdown", ifupdown, withQdisc},
		{"networkd", networkd, nil},
		{"unit", networkSoftware{}, nil},
	} {
		runRow(t, row.name, []string{"networkd"}, func(t *testing.T) {
			n := bootNode(t, row.software, row.files)
			n.setUp(newer, "dr")
			n.run("ipvsd", "realserver", "setup", "--retry", "81")
			n.reboot()
			if row.name == "unit" { // as other software would, after the unit
				n.change("ip link set eth0 up; ip address add 192.168.0.101/24 dev eth0; ip address add fd00::101/64 dev eth0 nodad")
			}
			n.expectRetry("after a reboot", true)
			if out := n.run("ipvsd", "realserver", "setup"); !strings.HasPrefix(out, "nothing to change") {
				t.Errorf("setup after a reboot:\n%s", out)
			}
			if row.name == "networkd" { // as if the card had appeared late
				n.change("tc qdisc del dev eth0 clsact; ip address add 192.0.2.1/32 dev eth0")
				n.expectRetry("after a new address", true)
			}
			n.run("ipvsd", "realserver", "setup", "--retry", "none")
			n.change("ip address add 192.0.2.2/32 dev eth0")
			n.expectRetry("after --retry none", false)
		})
	}
}

// TestPersistBeforeMonitor: the unit also restores what got lost after its ExecStartPost, but before its monitors listened.
func TestPersistBeforeMonitor(t *testing.T) {
	const dropIn = "/etc/systemd/system.control/ipvsd-realserver-vips.service.d/too-early.conf"
	n := bootNode(t, networkd, map[string]string{dropIn: "[Service]\nExecStartPost=\n"})
	n.setUp(newer, "dr")
	n.run("ipvsd", "realserver", "setup", "--retry", "81")
	n.change(`systemctl stop ipvsd-realserver-vips
		ip address del ` + vip + `/32 dev lo
		tc qdisc del dev eth0 clsact
		systemctl start ipvsd-realserver-vips`)
	n.expectRetry("after a start without ExecStartPost", true)
}
