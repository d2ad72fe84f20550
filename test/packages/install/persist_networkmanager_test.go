package install

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/stored"
)

const eth0Connection = "[connection]\nid=lan\ntype=ethernet\ninterface-name=eth0\n" +
	"[ipv4]\nmethod=manual\naddress1=192.168.0.101/24\n[ipv6]\nmethod=manual\naddress1=fd00::101/64\n"

// bootManagedNode boots a node whose card belongs to NetworkManager. The other software has only lo.
func bootManagedNode(t *testing.T, other networkSoftware) *rebootingNode {
	t.Helper()
	other.units = slices.Concat(other.units, []string{"dbus.socket", "systemd-udevd.service"})
	n := bootNode(t, other, map[string]string{interfacesFile: loStanza})
	archive, err := os.ReadFile(filepath.Join(os.Getenv(folderVar), "networkmanager.tar"))
	if err == nil {
		err = os.WriteFile(n.Path("/run/networkmanager.tar"), archive, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	n.run("sh", "-ec", `tar -xf /run/networkmanager.tar -C / --keep-directory-symlink --no-overwrite-dir
		install -m 600 /dev/null "$0"; printf %s "$1" >"$0"
		systemctl enable --no-reload NetworkManager`, "/etc/NetworkManager/system-connections/lan.nmconnection", eth0Connection)
	n.reboot()
	return n
}

// TestPersistNetworkManager: it removes the addresses of tunnels when it starts, and those of lo when it is switched off.
func TestPersistNetworkManager(t *testing.T) {
	const offAndOn = "nmcli networking off; sleep 2; nmcli networking on"
	for name, other := range map[string]networkSoftware{"alone": {}, "ifupdown": ifupdown} {
		for _, method := range []string{"dr", "tun"} {
			runRow(t, name+","+method, []string{"alone,tun"}, func(t *testing.T) {
				n := bootManagedNode(t, other)
				n.setUp(newer, method)
				for _, command := range []string{"systemctl restart NetworkManager", offAndOn} {
					n.change(command)
					n.expectServing("after " + command)
				}
				n.reboot()
				n.change("nm-online --wait-for-startup")
				n.expectServing("after a reboot")
				n.tearDown()
				n.change("systemctl restart NetworkManager; nm-online --wait-for-startup; " + offAndOn)
				for _, address := range nodeVIPs {
					if got := n.Run("ip", "address", "show", "to", address); got != "" {
						t.Errorf("after teardown, NetworkManager has restored:\n%s", got)
					}
				}
			})
		}
	}
}

// TestStoredNetworkManager: a release's files work until setup adds the watcher, which also handles a card that appears late.
func TestStoredNetworkManager(t *testing.T) {
	for _, version := range differingVersions("0.11", "networkmanager") {
		t.Run(version, func(t *testing.T) {
			n := bootManagedNode(t, networkSoftware{})
			if archive := nodeArchive(version, "networkmanager"); *stored.Writing {
				n.store(archive)
			} else {
				n.upgradeManagedNode(archive)
			}
		})
	}
}

func (n *rebootingNode) upgradeManagedNode(archive string) {
	n.restore(archive)
	n.expectServing("with the old files")
	if log := n.run("journalctl", "-b", "-u", "ipvsd-realserver"); strings.Contains(log, "wrote /etc/ipvsd-realserver.sh") {
		n.t.Errorf("the unit has replaced itself at boot:\n%s", log)
	}

	n.change("ipvsd realserver setup")
	n.change("nmcli networking off; sleep 2; nmcli networking on")
	n.expectServing("after networking was off")

	n.change("ipvsd realserver setup --retry 81")
	n.change(`nmcli device set eth0 managed no; sleep 1; tc qdisc del dev eth0 clsact
		ip address flush eth0; ip link set eth0 down; ip link set eth0 name late0
		systemctl restart ipvsd-realserver-vips; sleep 2
		ip link set late0 name eth0; nmcli device set eth0 managed yes; sleep 2; nmcli connection up lan`)
	n.client.Run("ip", "neighbor", "replace", "fd00::101", "lladdr", n.MAC().String(), "dev", "eth0")
	n.expectRetry("after the card has appeared", true)
	n.tearDown()
}
