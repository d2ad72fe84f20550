package install

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/test/lab"
)

// nodeVIPs are the IPv4 and the IPv6 VIP of a rebootingNode.
var nodeVIPs = []string{vip, "fd00::105"}

// networkSoftware configures the network of a node.
type networkSoftware struct {
	units   []string
	files   map[string]string
	apply   string // command that applies changed files
	restart string
}

const (
	interfacesFile = "/etc/network/interfaces"
	sourceLine     = "source /etc/network/interfaces.d/*\n"
	loStanza       = "auto lo\niface lo inet loopback\n"
	eth0Stanzas    = "auto eth0\niface eth0 inet6 static\n address fd00::101/64\n dad-attempts 0\n" +
		"iface eth0 inet static\n address 192.168.0.101/24\n"
	eth0Network = "[Match]\nName=eth0\n[Network]\nIPv6AcceptRA=no\nAddress=192.168.0.101/24\nAddress=fd00::101/64\n"
	eth0Netplan = "network: {ethernets: {eth0: {accept-ra: false, addresses: [192.168.0.101/24, 'fd00::101/64']}}}\n"
)

var (
	ifupdown = networkSoftware{
		units:   []string{"networking.service"},
		files:   map[string]string{interfacesFile: sourceLine + loStanza + eth0Stanzas},
		apply:   "systemctl restart networking",
		restart: "systemctl restart networking",
	}
	networkd = networkSoftware{
		units:   []string{"dbus.socket", "systemd-udevd.service", "systemd-networkd.service"},
		files:   map[string]string{"/etc/systemd/network/50-eth0.network": eth0Network},
		apply:   "networkctl reload",
		restart: "systemctl restart systemd-networkd",
	}
	netplan = networkSoftware{
		units:   []string{"dbus.socket", "systemd-udevd.service"},
		files:   map[string]string{"/etc/netplan/50-eth0.yaml": eth0Netplan},
		apply:   "netplan apply",
		restart: networkd.restart,
	}
	networkdAndIfupdown = networkSoftware{
		units:   slices.Concat(networkd.units, ifupdown.units),
		files:   map[string]string{"/etc/systemd/network/50-eth0.network": eth0Network, interfacesFile: sourceLine + loStanza},
		apply:   ifupdown.apply,
		restart: "systemctl restart systemd-networkd networking",
	}
)

// rebootingNode is a real server whose disk survives a reboot. Each boot has a new network, with a client in it.
type rebootingNode struct {
	*machine
	client *lab.Host
	folder string // holds the disk
}

// bootNode boots a new node, whose disk also has these files.
func bootNode(t *testing.T, software networkSoftware, files map[string]string) *rebootingNode {
	t.Helper()
	n := &rebootingNode{folder: t.TempDir()}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	place := func(name string) string {
		name = filepath.Join(n.folder, name)
		must(os.MkdirAll(filepath.Dir(name), 0o755))
		return name
	}
	must(unix.Mount("tmpfs", n.folder, "tmpfs", 0, ""))
	t.Cleanup(func() { must(unix.Unmount(n.folder, unix.MNT_DETACH)) })
	// Hide the configuration of the lab's host, and udev's rules, which are slow and change the MAC address.
	for _, dir := range []string{"etc/network", "etc/netplan", "etc/systemd/network", "usr/lib/systemd/network", "usr/lib/udev/rules.d"} {
		must(unix.Setxattr(filepath.Dir(place("upper/"+dir+"/file")), "trusted.overlay.opaque", []byte("y"), 0))
	}
	for _, dir := range []string{"interfaces.d", "if-pre-up.d", "if-up.d", "if-down.d", "if-post-down.d"} {
		must(os.Mkdir(place("upper/etc/network/"+dir), 0o755))
	}
	for _, set := range []map[string]string{software.files, files} {
		for name, text := range set {
			must(os.WriteFile(place("upper"+name), []byte(text), 0o644))
		}
	}
	must(os.CopyFS(place("units"), os.DirFS("testdata/node")))
	must(os.Symlink("/usr/libexec/netplan/generate", place("upper/etc/systemd/system-generators/netplan")))
	must(os.Symlink(os.DevNull, place("units/ifupdown-pre.service")))
	for _, unit := range software.units {
		must(os.Symlink("/lib/systemd/system/"+unit, place("units/multi-user.target.wants/"+unit)))
	}
	n.powerOn(t)
	return n
}

var boots int // makes the names of hosts unique

func (n *rebootingNode) powerOn(t *testing.T) {
	t.Helper()
	boots++
	network := lab.New(t)
	n.client = network.Host(fmt.Sprint("client", boots), "192.168.0.1/24", "fd00::1/64")
	// The packets arrive as from a director with direct routing.
	n.client.Route(nodeVIPs[0]+"/32", "192.168.0.101")
	n.client.Route(nodeVIPs[1]+"/128", "fd00::101")
	n.machine = boot(t, network.Host(fmt.Sprint("web", boots)), n.folder)
	// The client would abandon the route while a restart takes the node's own address away.
	n.client.Run("ip", "neighbor", "replace", "fd00::101", "lladdr", n.MAC().String(), "dev", "eth0")
}

func (n *rebootingNode) reboot() {
	n.t.Helper()
	n.powerOff()
	n.powerOn(n.t)
}

// install installs only the binary of a version, which is much quicker than its package.
func (n *rebootingNode) install(version string) {
	n.t.Helper()
	n.run("ln", "-sf", unpacked(version), "/usr/bin/ipvsd")
}

// setUp installs a version, runs setup --persist, and enables a web server that binds to the VIPs.
func (n *rebootingNode) setUp(version, method string) {
	n.t.Helper()
	n.install(version)
	n.run("ipvsd", "realserver", "setup", "--persist", "--method", method, "--vip", nodeVIPs[0], "--vip", nodeVIPs[1])
	n.run("systemctl", "enable", "--no-reload", "--now", "web")
}

// change runs a command that changes the network. networkd may still be applying the change when the command returns.
func (n *rebootingNode) change(command string) {
	n.t.Helper()
	n.run("sh", "-ec", command)
	time.Sleep(3 * time.Second)
}

func (n *rebootingNode) onLoopback(address string) bool {
	return slices.ContainsFunc(n.Addrs("lo"), func(p netip.Prefix) bool { return p.Addr().String() == address })
}

// expectServing checks the VIPs, the units, and the operator's addresses on lo.
func (n *rebootingNode) expectServing(when string, operators ...string) {
	n.t.Helper()
	defer func() {
		if n.t.Failed() {
			n.t.Log(n.Run("sh", "-c", "ip address; ip route show table all; ip neighbor"))
		}
	}()
	for _, address := range nodeVIPs {
		url := "http://" + netip.AddrPortFrom(netip.MustParseAddr(address), 80).String()
		lab.Within(n.t, patience, when+": "+url+" answers", func() bool {
			_, err := n.client.Get(url, time.Second)
			return err == nil
		})
	}
	for _, address := range operators {
		lab.Within(n.t, patience, when+": lo has "+address, func() bool { return n.onLoopback(address) })
	}
	if len(n.client.ARP(netip.MustParseAddr(vip), 1)) > 0 {
		n.t.Errorf("%s: the node answers ARP for the VIP", when)
	}
	if failed := strings.TrimSpace(n.run("systemctl", "--failed", "--no-legend")); failed != "" {
		n.t.Fatalf("%s: units have failed:\n%s", when, failed)
	}
	if out, err := n.try("ipvsd", "realserver", "status"); err != nil {
		n.t.Errorf("%s: status: %v\n%s", when, err, out)
	}
}

// tearDown runs teardown, and checks that it leaves the operator's addresses and nothing of its own.
func (n *rebootingNode) tearDown(operators ...string) {
	n.t.Helper()
	n.change("ipvsd realserver teardown")
	for _, address := range slices.Concat(nodeVIPs, operators) {
		if got, want := n.onLoopback(address), slices.Contains(operators, address); got != want {
			n.t.Errorf("after teardown: lo has %s: %t, want %t", address, got, want)
		}
	}
	const find = "find /mnt/etc /etc/systemd/system /run -path /run/systemd -prune -o -name *ipvsd-realserver* -print"
	if left := n.run(strings.Fields(find)...); left != "" {
		n.t.Errorf("teardown left:\n%s", left)
	}
	n.expectNoStandIns("after teardown")
}
