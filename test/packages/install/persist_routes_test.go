package install

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// The node reaches farClients only by these routes, whose source is a VIP.
const (
	routeLines = " up ip route add 198.51.100.0/24 via 192.168.0.1 src $4\n" +
		" up ip route add 2001:db8:1::/64 via fd00::1 src $6\n"
	routeSections = "[Route]\nDestination=198.51.100.0/24\nGateway=192.168.0.1\nPreferredSource=$4\n" +
		"[Route]\nDestination=2001:db8:1::/64\nGateway=fd00::1\nPreferredSource=$6\n"
	routeNetplan = "network: {ethernets: {eth0: {routes: [{to: 198.51.100.0/24, via: 192.168.0.1, from: $4}, " +
		"{to: '2001:db8:1::/64', via: 'fd00::1', from: '$6'}]}}}\n"
	routedStanzas = sourceLine + loStanza + eth0Stanzas + routeLines
)

var (
	farClients = []string{"198.51.100.1", "2001:db8:1::1"}
	withVIPs   = strings.NewReplacer("$4", nodeVIPs[0], "$6", nodeVIPs[1]).Replace
)

// routeEntries have these routes for each network software.
var routeEntries = []loEntry{
	{name: "ifupdown", software: ifupdown, file: interfacesFile, text: routedStanzas},
	{name: "netplan", software: netplan, file: "/etc/netplan/60-routes.yaml", text: routeNetplan},
	{name: "networkd", software: networkd, file: "/etc/systemd/network/50-eth0.network", text: eth0Network + routeSections},
}

// expectRoutes is like expectServing, for farClients.
func (n *rebootingNode) expectRoutes(when string) {
	n.t.Helper()
	n.expectRoutesWithSources(when, farClients)
}

// expectRoutesAfterDeletion is for the time after the operator's software has deleted the VIPs for a moment.
// The kernel of Debian 13 then clears the source of the IPv6 route, as docs/forwarding.md says. That of Debian 12 keeps it.
func (n *rebootingNode) expectRoutesAfterDeletion(when string) {
	n.t.Helper()
	clients := farClients
	if !strings.HasPrefix(n.Run("uname", "-r"), "6.1.") {
		clients = farClients[:1]
	}
	n.expectRoutesWithSources(when, clients)
}

// expectRoutesWithSources wants all farClients served, and a VIP as the source of the routes to some of them.
func (n *rebootingNode) expectRoutesWithSources(when string, clients []string) {
	n.t.Helper()
	for i, gateway := range []string{"192.168.0.101", "fd00::101"} {
		n.client.Run("ip", "address", "replace", farClients[i], "dev", "lo")
		lab.Eventually(n.t, "the client can use its address", func() bool {
			_, err := n.client.Try("ip", "route", "replace", nodeVIPs[i], "via", gateway, "src", farClients[i])
			return err == nil
		})
	}
	n.expectServing(when)
	for i, client := range clients {
		if route := n.Run("ip", "route", "get", client); !strings.Contains(route, "src "+nodeVIPs[i]) {
			n.t.Errorf("%s: the route is %q, want the source %s", when, route, nodeVIPs[i])
		}
	}
	if !n.is("test", "-d", "/run/ipvsd-realserver-vips", "-o", "-e", "/sbin/ifreload") {
		n.expectNoStandIns(when)
	}
}

func (n *rebootingNode) expectNoStandIns(when string) {
	n.t.Helper()
	if left := n.Run("ip", "route", "show", "table", "all", "metric", "4105"); left != "" {
		n.t.Errorf("%s: routes still stand in for the VIPs:\n%s", when, left)
	}
	if left, err := n.Try("ip", "address", "show", "dev", "ipvsd-vips"); err == nil {
		n.t.Errorf("%s: an interface still stands in for the VIPs:\n%s", when, left)
	}
}

// TestPersistRoutes: the routes to the clients have the VIPs as their source.
func TestPersistRoutes(t *testing.T) {
	for _, e := range routeEntries {
		for _, method := range []string{"dr", "tun"} {
			runRow(t, e.name+","+method, []string{"networkd,tun"}, func(t *testing.T) {
				n := bootNode(t, e.software, nil)
				n.setUp(newer, method)
				n.write(e.file, withVIPs(e.text))
				n.reboot()
				n.expectRoutes("after a reboot")
				n.change(e.software.restart)
				n.expectRoutes("after a restart")
				n.change(e.software.apply)
				n.expectRoutes("after " + e.software.apply)
				n.tearDown()
			})
		}
	}
}

// TestPersistRoutesEntryRemoved: networkd deletes the VIPs together with the operator's file for lo.
func TestPersistRoutesEntryRemoved(t *testing.T) {
	const file = "/etc/systemd/network/00-vips.network"
	n := bootNode(t, networkd, map[string]string{
		file: withVIPs(loNetwork), "/etc/systemd/network/50-eth0.network": withVIPs(eth0Network + routeSections),
	})
	n.setUp(newer, "dr")
	n.change("rm " + file + "; " + networkd.apply)
	n.expectRoutesAfterDeletion("without the entry")
	n.change("systemctl stop ipvsd-realserver-vips")
	n.expectNoStandIns("without the unit")
}

// TestPersistRoutesAndStanzas: beside such routes, the operator's stanzas use or add the VIPs.
func TestPersistRoutesAndStanzas(t *testing.T) {
	const (
		alias  = "auto lo:1\niface lo:1 inet manual\n"
		preUp  = alias + " pre-up ip addr add $4/32 dev lo\n pre-up ip addr add FD00:0::105/128 dev lo nodad\n"
		server = " pre-up nginx -t -c /etc/systemd/system/nginx.conf\n" // it binds to the VIPs
		// As at a boot in which udev finds the card before networking.service starts.
		hotplug = "ifdown eth0; ip address flush dev lo scope global; ip address flush dev lo label lo:0; ifup --allow=hotplug eth0"
	)
	for _, row := range []struct{ name, text, then string }{
		{"alias-below", routedStanzas + aliasStanzas, "ifdown lo:0; ifup lo:0"},
		{"alias-above", loStanza + aliasStanzas + eth0Stanzas + routeLines, "ifdown lo:0"},
		{"commands", routedStanzas + alias + upLines + downLines, "ifdown lo:1; ifup lo:1"},
		{"pre-up", loStanza + preUp + downLines + eth0Stanzas + routeLines, ifupdown.restart},
		{"script", routedStanzas + alias + " up sh /etc/add-vip\n", "ifdown lo:1"},
		{"server", routedStanzas + server, ifupdown.restart},
		{"hotplug", routedStanzas + "allow-hotplug eth0\n", hotplug},
	} {
		runRow(t, row.name, []string{"alias-below", "pre-up"}, func(t *testing.T) {
			n := bootNode(t, ifupdown, map[string]string{"/etc/add-vip": withVIPs("ip addr add $4/32 dev lo\n")})
			n.setUp(newer, "dr")
			n.write(interfacesFile, withVIPs(row.text))
			n.reboot()
			n.expectRoutes("after a reboot")
			n.change(row.then)
			n.expectRoutesAfterDeletion("after " + row.then)
		})
	}
}

// TestPersistRoutesUpgrade: any setup replaces the files of an earlier release. Until then, status has a note.
func TestPersistRoutesUpgrade(t *testing.T) {
	for _, e := range routeEntries {
		for _, release := range differingReleases("0.5", e.name) {
			runRow(t, e.name+","+release, []string{"netplan," + lateVIPs, "netplan," + ipv6Clash, "netplan," + latest}, func(t *testing.T) {
				n := bootNode(t, e.software, nil)
				expectNote := func(want bool) {
					t.Helper()
					if out := n.run("ipvsd", "realserver", "status"); strings.Contains(out, "note: the files of an earlier release") != want {
						t.Errorf("want a note on the earlier release: %t, got:\n%s", want, out)
					}
				}
				n.setUpRelease(release, e.name)
				n.write(e.file, withVIPs(e.text))
				n.change(e.software.apply)
				n.install(newer)
				if release == ownEntries || release == lateVIPs { // a later release may write the same files as this tree
					expectNote(true)
				}
				n.run("ipvsd", "realserver", "setup")
				expectNote(false)
				n.change(e.software.apply)
				n.expectRoutes("after " + e.software.apply)
				n.reboot()
				n.expectRoutes("after a reboot")
				n.tearDown()
			})
		}
	}
}

// TestPersistTeardownAfterFailedIfup: the hooks have begun their work, and were not called to end it.
func TestPersistTeardownAfterFailedIfup(t *testing.T) {
	n := bootNode(t, ifupdown, map[string]string{"/etc/network/interfaces.d/bad": "iface lo:1 inet manual\n up false\n"})
	n.setUp(newer, "dr")
	if n.is("ifup", "lo:1") {
		t.Fatal("ifup accepts the wrong stanza")
	}
	n.expectServing("after the failure")
	n.tearDown()
	if len(n.client.ARP(netip.MustParseAddr(vip), 1)) > 0 {
		t.Error("after teardown, the node answers ARP for the VIP")
	}
}

// TestPersistIfupdown2: the routes exist after a boot, and no request fails during ifreload.
func TestPersistIfupdown2(t *testing.T) {
	const install = `cd "$0"
		cp -a usr/share/ifupdown2 /usr/share
		chmod +x /usr/share/ifupdown2/__main__.py
		cp -a etc/network etc/default /etc
		cp $(find . -name networking.service) /lib/systemd/system
		for name in ifup ifdown ifquery ifreload; do ln -sf /usr/share/ifupdown2/ifupdown2 /sbin/$name; done
		# Its unit is not ordered before network.target, and the web server binds to the VIPs.
		printf '[Unit]\nAfter=networking.service\n' >>/etc/systemd/system/web.service`
	for name, entry := range map[string]string{
		"plain": "", "address": " address $4/32\n address $6/128\n", "alias": aliasStanzas, "commands": upLines,
		"no-purge": " address-purge no\n",
	} {
		runRow(t, name, []string{"address"}, func(t *testing.T) {
			n := bootNode(t, ifupdown, nil)
			n.run("sh", "-ec", install, filepath.Join(os.Getenv(folderVar), "ifupdown2"))
			n.setUp(newer, "dr")
			n.reloadUnderLoad("after the setup")
			n.write(interfacesFile, withVIPs(loStanza+entry+eth0Stanzas+routeLines))
			n.reboot()
			n.expectRoutes("after a reboot")

			monitor := n.Start("ip", "-o", "monitor", "address", "dev", "lo")
			n.reloadUnderLoad("after a reboot")
			// Without "address" or "address-purge no", ifupdown2 itself deletes the VIPs that have no label.
			if changes := monitor.Output(); strings.Contains(entry, "address") && strings.Contains(changes, "Deleted") {
				t.Errorf("ifreload has deleted an address:\n%s", changes)
			}
			n.expectRoutes("after ifreload")

			n.write(interfacesFile, withVIPs(routedStanzas))
			n.reloadUnderLoad("without the entry")
			n.expectRoutesAfterDeletion("without the entry")
			n.tearDown()
		})
	}
}

// reloadUnderLoad runs ifreload while a client asks both VIPs. A request fails if one of its packets is lost.
func (n *rebootingNode) reloadUnderLoad(when string) {
	n.t.Helper()
	n.expectServing(when)
	var loads []*lab.Load
	for _, host := range []string{nodeVIPs[0], "[" + nodeVIPs[1] + "]"} {
		loads = append(loads, n.client.Load("http://"+host, lab.Every(10*time.Millisecond), lab.Deadline(900*time.Millisecond)))
	}
	n.run("sh", "-c", "mkdir -p /run/network; PATH=/usr/sbin:/usr/bin ifreload -a") // with Debian's Python
	for _, load := range loads {
		if r := load.Stop(); len(r.Failed) > 0 {
			n.t.Errorf("ifreload %s: %v", when, r)
		}
	}
}
