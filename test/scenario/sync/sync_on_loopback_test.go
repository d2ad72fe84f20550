package sync

import (
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// NAT rules that name no interface. The first changes only the master's messages, the second only the relay's.
const (
	snatRule       = "POSTROUTING -t nat -s 192.168.0.0/24 ! -d 192.168.0.0/24 -j SNAT --to-source 192.0.2.1"
	masqueradeRule = "POSTROUTING -t nat -p udp ! -d 192.168.0.0/24 -j MASQUERADE"
)

func shell(l *farm.Director, command string) string { return l.Host.Run("sh", "-ec", command) }

// startQuietPair starts two directors with a virtual service on port 9, after a command on each.
func startQuietPair(t *testing.T, command string) (c *farm.Cluster, active, standby *farm.Director) {
	c = farm.NewCluster(t, 2)
	for i, l := range c.Directors {
		shell(l, command)
		c.Nodes[i].QuietServer(":9")
	}
	c.StartServices(scenario.OnBothNodes("quiet", quietService))
	return c, c.Directors[0], c.Directors[1]
}

func awaitQuiet(l *farm.Director, when string, want uint32) {
	l.T.Helper()
	lab.Within(l.T, 15*time.Second, "the standby has all connections "+when, func() bool {
		n, _ := l.Connections("quiet")
		return n == want && l.HasAllConnections()
	})
}

// masterSocket returns a socket that can send to the master's group, as any local user can.
func masterSocket(l *farm.Director) (net.PacketConn, net.Addr) {
	l.T.Helper()
	port := regexp.MustCompile(`group=239\.255\.81\.1, port=(\d+)`).FindStringSubmatch(shell(l, "ipvsadm -L --daemon"))[1]
	group, _ := net.ResolveUDPAddr("udp4", "239.255.81.1:"+port)
	socket, err := l.Host.ListenPacket("udp4", "127.0.0.1:"+port)
	if err != nil {
		l.T.Fatal(err)
	}
	return socket, group
}

// forgeMasterMessages sends one message a second to the master's group.
func forgeMasterMessages(l *farm.Director, n int) {
	l.T.Helper()
	socket, group := masterSocket(l)
	defer socket.Close()
	for range n {
		if _, err := socket.WriteTo(lab.SyncMessage(0, 1, "192.168.0.105:9", "192.168.0.101:9"), group); err != nil {
			l.T.Fatal(err)
		}
		time.Sleep(time.Second)
	}
}

// TestSyncOnOddLoopback: lo has a small MTU, and NAT rules apply to it. The lab's kernel has no nftables for IPv4,
// so the status must name the rule, and both of its cures must work.
func TestSyncOnOddLoopback(t *testing.T) {
	c, active, standby := startQuietPair(t, "ip link set lo mtu 1500; iptables -A "+snatRule)
	if _, err := active.Host.Try("modprobe", "nft_chain_nat"); err == nil {
		t.Skip("this kernel has nftables: see TestSyncUnderNAT")
	}
	problems := func() string { return fmt.Sprint(active.Status().Problems) }
	lacks := func(cause string) {
		t.Helper()
		lab.Within(t, 15*time.Second, "the status says: "+cause, func() bool { return strings.Contains(problems(), cause) && !standby.HasAllConnections() })
	}
	resting := c.Client.Rest(60, farm.VIP4+":9") // their table is longer than the MTU
	lacks("limit that rule to an interface with -o")
	for _, l := range c.Directors {
		shell(l, "iptables -D "+snatRule+"; iptables -A "+snatRule+" -o eth1")
	}
	awaitQuiet(standby, "with -o", 60)

	shell(standby, "iptables -A "+masqueradeRule)
	standby.Reboot()
	const notrack = "iptables -t raw -I OUTPUT -o lo -d 239.255.81.0/30 -j CT --notrack"
	lacks(notrack)
	shell(standby, notrack)
	awaitQuiet(standby, "with notrack", 60)

	tables := func() int { return strings.Count(active.Proc.Output(), "connection table sent") }
	before := tables()
	forgeMasterMessages(active, 5)
	if n := tables() - before; n > 0 || !standby.HasAllConnections() {
		t.Errorf("forged messages caused %d more tables, and the problems %s", n, problems())
	}

	shell(active, "iptables -A INPUT -d 239.255.81.1 -j DROP") // only the master's messages
	young := c.Client.Rest(5, farm.VIP4+":9")
	lacks("can't send its connections: messages from the kernel's IPVS sync daemon (master)")
	shell(active, "iptables -F INPUT")
	awaitQuiet(standby, "without the firewall", 65)

	active.PowerOff()
	lab.Eventually(t, "the standby takes over", standby.HoldsVIP)
	scenario.AtMostBroken(t, "old connections", resting, 0)
	scenario.AtMostBroken(t, "young connections", young, 0)
}
