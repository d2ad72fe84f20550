package install

import (
	"strings"
	"testing"
)

// operatorScripts add or use the VIPs where no hook can see it.
var operatorScripts = map[string]string{
	"/etc/add-vips":   withVIPs("set -e\nip address add $4/32 dev lo\nip address add $6/128 dev lo\n"),
	"/etc/del-vips":   withVIPs("set -e\nip address del $4/32 dev lo\nip address del $6/128 dev lo\n"),
	"/etc/add-routes": withVIPs("set -e\n" + strings.ReplaceAll(routeLines, " up ", "")),
}

// TestPersistScripts: the operator's stanzas run scripts that add the VIPs, need them, or both.
func TestPersistScripts(t *testing.T) {
	const (
		adds  = " up sh /etc/add-vips\n down sh /etc/del-vips\n"
		needs = " up sh /etc/add-routes\n"
		preUp = " pre-up sh /etc/add-vips\n down sh /etc/del-vips\n"
		loop  = " up for a in $4 $6; do ip address add $a dev lo; done\n down sh /etc/del-vips\n"
		binds = " up nginx -c /etc/systemd/system/nginx.conf -t\n up ip route get $6 | grep -q ^local\n"
	)
	for name, lines := range map[string]string{
		"adds":           adds + routeLines,
		"needs":          needs + binds,
		"needs-and-adds": needs + adds,
		"pre-up":         preUp + routeLines,
		"variable":       loop + routeLines,
		"other-spelling": strings.ReplaceAll(routeLines, "$6", "FD00:0::0105"),
	} {
		runRow(t, name, []string{"needs-and-adds"}, func(t *testing.T) {
			n := bootNode(t, ifupdown, operatorScripts)
			n.setUp(newer, "dr")
			n.write(interfacesFile, withVIPs(loStanza+eth0Stanzas+lines))
			n.reboot()
			n.expectRoutes("after a reboot")
			n.change(ifupdown.restart)
			n.expectRoutes("after a restart")
		})
	}
}

// TestPersistStandInLeft: ifup fails while the temporary interface has the IPv6 VIP. Setup and teardown still work.
func TestPersistStandInLeft(t *testing.T) {
	n := bootNode(t, ifupdown, map[string]string{"/etc/network/interfaces.d/bad": "iface lo:1 inet manual\n up false\n"})
	n.setUp(newer, "dr")
	n.change(withVIPs("ip address del $6/128 dev lo; ifup lo:1 || ip link show ipvsd-vips"))
	if _, err := n.client.Get(withVIPs("http://[$6]"), patience); err != nil {
		t.Errorf("a request before the setup: %v, want an answer", err)
	}
	n.run("ipvsd", "realserver", "setup")
	n.expectServing("after the setup", nodeVIPs...)
	n.tearDown()
}
