package install

import (
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

const localClientsFile = `
[director]
local_clients = true

[[virtual]]
address = "192.168.0.105:80"
real = ["192.168.0.102"]

[[virtual]]
address = "[fd00::105]:80"
real = ["fd00::102"]
`

func TestLocalClientsBesideNetworkd(t *testing.T) {
	const foreign = "ip rule add pref 500 lookup 8; " // it shows that networkd does remove rules
	bootNode(t, networkd, nil).keepsLocalClients(foreign+networkd.restart, "networkctl reconfigure eth0",
		"networkctl down eth0; sleep 1; networkctl up eth0")
}

func TestLocalClientsBesideNetworkManager(t *testing.T) {
	bootManagedNode(t, networkSoftware{}).keepsLocalClients("systemctl restart NetworkManager; nm-online --wait-for-startup",
		"nmcli device reapply eth0", "nmcli networking off; sleep 1; nmcli networking on")
}

// keepsLocalClients makes the node a director with local_clients, and runs the commands of its network software.
// The daemon is paused meanwhile, so that it can't hide a loss. The package's removal then restores the kernel's rules.
func (n *rebootingNode) keepsLocalClients(commands ...string) {
	t := n.t
	web := n.client.Net().Host("real", "192.168.0.102/24", "fd00::102/64")
	web.SetSysctl("net.ipv4.conf.all.arp_ignore", "1")
	web.SetSysctl("net.ipv4.conf.all.arp_announce", "2")
	web.AddAddr("lo", nodeVIPs[0]+"/32")
	web.AddAddr("lo", nodeVIPs[1]+"/128")
	web.Web(":80", web.Name)
	served := func(when string, from *lab.Host, addresses ...string) {
		t.Helper()
		for _, address := range addresses {
			url := "http://" + netip.AddrPortFrom(netip.MustParseAddr(address), 80).String()
			lab.Within(t, patience, when+": "+url+" answers "+from.Name, func() bool {
				_, err := from.Get(url, time.Second)
				return err == nil
			})
		}
	}
	rules := func() string { return n.Run("sh", "-c", "ip rule; ip -6 rule") }

	kernels := rules()
	n.dpkg("-i", deb(newer))
	n.write("/etc/ipvsd/ipvsd.toml", localClientsFile)
	n.run("systemctl", "start", "ipvsd")
	served("at the start", n.Host, nodeVIPs...)
	ours := rules()
	for _, command := range commands {
		n.run("systemctl", "kill", "-s", "STOP", "ipvsd")
		n.change(command)
		if got := rules(); got != ours {
			t.Errorf("after %s, the rules are\n%s\nwant\n%s", command, got, ours)
		}
		n.run("systemctl", "kill", "-s", "CONT", "ipvsd")
		served("after "+command, n.client, nodeVIPs...)
		served("after "+command, n.Host, nodeVIPs...)
	}

	n.dpkg("-r", "ipvsd")
	n.change(commands[0])
	if got := rules(); got != kernels {
		t.Errorf("after the removal, the rules are\n%s\nwant\n%s", got, kernels)
	}
}
