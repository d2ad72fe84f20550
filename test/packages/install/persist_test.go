package install

import (
	"cmp"
	"flag"
	"slices"
	"strings"
	"testing"
)

var allNodes = flag.Bool("all-nodes", false, "run the whole table of TestPersist…, not only a sample")

// loEntry is a file in which an operator gives lo the addresses $4 and $6.
type loEntry struct {
	name     string
	software networkSoftware
	file     string
	text     string
	down, up string // commands that switch only this entry off and on
}

const (
	aliasStanzas = "auto lo:0\niface lo:0 inet static\n address $4\n netmask 255.255.255.255\n" +
		"iface lo:0 inet6 static\n address $6/128\n"
	upLines   = " up ip addr add $4/32 dev lo\n post-up ip -6 addr add $6/128 dev lo\n"
	downLines = " down ip addr del $4/32 dev lo\n down ip -6 addr del $6/128 dev lo\n"
	loStanzas = "iface lo inet static\n address $4/32\niface lo inet6 static\n address $6/128\n"
	loNetwork = "[Match]\nName=lo\n[Network]\nAddress=$4/32\nAddress=$6/128\n"
	loNetplan = "addresses: [$4/32, '$6/128']}}}\n"
	restartLo = "ifdown lo; ifup lo" // networking.service leaves lo up
)

var loEntries = []loEntry{
	{"alias-below", ifupdown, interfacesFile, sourceLine + loStanza + eth0Stanzas + aliasStanzas, "ifdown lo:0", "ifup lo:0"},
	{"alias-above", ifupdown, interfacesFile, loStanza + aliasStanzas + sourceLine + eth0Stanzas, "", ""},
	{"alias-no-source", ifupdown, interfacesFile, loStanza + eth0Stanzas + aliasStanzas, "", ""},
	{"alias-sourced", ifupdown, "/etc/network/interfaces.d/lvs", aliasStanzas, "ifdown lo:0", ""},
	{"lo-commands", ifupdown, interfacesFile, sourceLine + loStanza + upLines + downLines + eth0Stanzas, "", restartLo},
	{"lo-stanzas", ifupdown, interfacesFile, sourceLine + loStanza + loStanzas + eth0Stanzas, "", restartLo},
	{"eth0-commands", ifupdown, interfacesFile, sourceLine + loStanza + eth0Stanzas + upLines + downLines, "", ""},
	{"alias-networkd", networkdAndIfupdown, "/etc/network/interfaces.d/lvs", aliasStanzas, "ifdown lo:0", "ifup lo:0"},
	{"netplan-lo", netplan, "/etc/netplan/60-lo.yaml", "network: {ethernets: {lo: {" + loNetplan, "", ""},
	{"netplan-match", netplan, "/etc/netplan/60-lo.yaml", "network: {ethernets: {vips: {match: {name: lo}, " + loNetplan, "", ""},
	{"networkd-first", networkd, "/etc/systemd/network/00-vips.network", loNetwork, "", ""},
	{"networkd-last", networkd, "/etc/systemd/network/zz.network", loNetwork, "", ""},
}

// runRow runs a row if it is in the sample, or with -all-nodes.
func runRow(t *testing.T, name string, sample []string, test func(*testing.T)) {
	if *allNodes || slices.Contains(sample, name) {
		t.Run(name, test)
	}
}

// runEntries runs a test for the entries, once with the VIPs in them and once with other addresses.
func runEntries(t *testing.T, sample []string, test func(t *testing.T, e loEntry, addresses []string)) {
	for _, entry := range loEntries {
		for kind, addresses := range map[string][]string{"vip": nodeVIPs, "other": {"192.0.2.7", "2001:db8::7"}} {
			e := entry
			e.text = strings.NewReplacer("$4", addresses[0], "$6", addresses[1]).Replace(e.text)
			runRow(t, e.name+","+kind, sample, func(t *testing.T) { test(t, e, addresses) })
		}
	}
}

// TestPersistEntryRemoved: the operator's entry exists before the setup, and is removed later.
func TestPersistEntryRemoved(t *testing.T) {
	runEntries(t, []string{"netplan-lo,vip"}, func(t *testing.T, e loEntry, addresses []string) {
		n := bootNode(t, e.software, map[string]string{e.file: e.text})
		n.setUp(newer, "dr")
		n.change(e.software.restart)
		n.expectServing("after a restart", addresses...)
		n.reboot()
		n.expectServing("after a reboot", addresses...)

		if e.down != "" {
			n.change(e.down)
			n.expectServing("after " + e.down)
		}
		if plain, ok := e.software.files[e.file]; ok {
			n.write(e.file, plain)
		} else {
			n.run("rm", e.file)
		}
		n.change(e.software.apply)
		n.expectServing("without the entry")
		n.reboot()
		n.expectServing("after a reboot without the entry")
		n.tearDown()
	})
}

// TestPersistEntryAdded: the operator adds an entry after the setup.
func TestPersistEntryAdded(t *testing.T) {
	runEntries(t, []string{"alias-below,vip"}, func(t *testing.T, e loEntry, addresses []string) {
		n := bootNode(t, e.software, nil)
		n.setUp(newer, "dr")
		n.write(e.file, e.text)
		n.change(cmp.Or(e.up, e.software.apply))
		n.expectServing("with the entry", addresses...)
		n.change(e.software.restart)
		n.expectServing("after a restart", addresses...)
		n.reboot()
		n.expectServing("after a reboot", addresses...)
		n.tearDown(addresses...)
	})
}

// TestPersistIfup: other runs of ifup fail, or overlap with the one that adds the VIP, as with allow-hotplug and DHCP.
func TestPersistIfup(t *testing.T) {
	const (
		failing = "auto lo:0\niface lo:0 inet static\n address " + vip + "/32\n scope wrong\n"
		slow    = "iface lo:1 inet manual\n up touch /run/waiting; until [ -e /run/go ]; do sleep 1; done\n" +
			" up ip addr add " + vip + "/32 dev lo\n"
		early = "iface lo:1 inet manual\n pre-up ip addr add " + vip + "/32 dev lo\n down ip addr del " + vip + "/32 dev lo\n"
	)
	n := bootNode(t, ifupdown, nil)
	n.setUp(newer, "dr")
	n.write("/etc/network/interfaces.d/lvs", failing)
	if n.is("ifup", "-a") {
		t.Error("ifup accepts the wrong stanza")
	}
	n.expectServing("after a stanza has failed")

	n.write("/etc/network/interfaces.d/lvs", slow)
	n.change(`ip address del ` + vip + `/32 dev lo
		ifup lo:1 &
		until [ -e /run/waiting ]; do sleep 1; done
		ifdown eth0
		ifup eth0
		touch /run/go
		wait $!`)
	n.expectServing("after overlapping runs")

	n.write("/etc/network/interfaces.d/lvs", early)
	n.change("ifdown lo:1; ifup lo:1")
	n.expectServing("after a stanza with a pre-up command")

	n.change("ip address del " + vip + "/32 dev lo; PHASE=up IFACE=eth0 /etc/network/if-up.d/ipvsd-realserver")
	n.expectServing("after a call of the hook as ifupdown2 makes it")
}

// TestPersistUpgrade: the files of an earlier release keep working, until setup --persist replaces them.
func TestPersistUpgrade(t *testing.T) {
	for name, software := range map[string]networkSoftware{"ifupdown": ifupdown, "networkd": networkd} {
		for _, release := range differingReleases("0.1", name) {
			runRow(t, name+","+release, []string{"networkd," + releases[0]}, func(t *testing.T) {
				n := bootNode(t, software, nil)
				n.setUpRelease(release, name)
				n.change(software.apply)
				n.install(newer)
				n.change(software.restart)
				n.expectServing("with the old files")
				n.run("ipvsd", "realserver", "setup", "--persist")
				const current = "zzzzz-ipvsd-realserver.network"
				if left := n.run("find", "/etc/network/interfaces.d", "/etc/systemd/network", "-name", "*ipvsd*", "!", "-name", current); left != "" {
					t.Errorf("setup left:\n%s", left)
				}
				n.change(software.apply)
				n.expectServing("with the new files")
				n.reboot()
				n.expectServing("after a reboot")
				n.tearDown()
			})
		}
	}
}

// TestPersistTunnel: the tunnel's interfaces have the VIPs after a reboot.
func TestPersistTunnel(t *testing.T) {
	for name, software := range map[string]networkSoftware{"ifupdown": ifupdown, "networkd": networkd} {
		for _, method := range []string{"tun", "gue", "gre"} {
			runRow(t, name+","+method, []string{"networkd,gue"}, func(t *testing.T) {
				n := bootNode(t, software, nil)
				n.setUp(newer, method)
				n.reboot()
				n.expectServing("after a reboot")
				n.change(software.restart)
				n.expectServing("after a restart")
			})
		}
	}
}

// TestPersistTunnelInStanza: a stanza of the operator needs the tunnel's interface at boot.
func TestPersistTunnelInStanza(t *testing.T) {
	text := sourceLine + loStanza + eth0Stanzas + " post-up ip route add 192.0.2.0/24 dev tunl0\n"
	n := bootNode(t, ifupdown, nil)
	n.setUp(newer, "tun")
	n.write(interfacesFile, text)
	n.reboot()
	n.expectServing("after a reboot")
}
