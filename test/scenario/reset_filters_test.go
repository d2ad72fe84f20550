package scenario

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestResetFiltersAreRepaired takes the filters from the standby in several ways. Each time,
// the next planned failover keeps the new connections.
func TestResetFiltersAreRepaired(t *testing.T) {
	long(t)
	c := newCluster(t, 2)
	// The directors' addresses move from eth0 to an interface on top of it.
	create := func(i int, name string) {
		h := c.lbs[i].host
		h.Run("ip", "link", "add", name, "link", "eth0", "type", "macvlan", "mode", "bridge")
		h.Run("ip", "link", "set", name, "up")
		h.AddAddr(name, fmt.Sprintf("192.168.0.%d/24", 111+i))
	}
	for i, l := range c.lbs {
		l.host.Run("ip", "addr", "flush", "dev", "eth0")
		l.host.SetSysctl("net.ipv4.conf.eth0.arp_ignore", "1")
		create(i, "lan")
		l.start(strings.Replace(c.head(i), "interface = \"eth0\"\n", "", 1) + onBothNodes("echo", echoService))
	}
	ready := func(active *lb) {
		t.Helper()
		time.Sleep(10 * time.Second)
		for _, l := range c.lbs {
			if s := l.status(); s.Active != (l == active) || s.Cluster.Sync.Error != "" {
				t.Fatalf("%s: active %v, sync %+v", l.name, s.Active, s.Cluster.Sync)
			}
		}
	}
	one, two := c.lbs[0], c.lbs[1]
	ready(one)

	two.host.Run("ip", "link", "del", "lan")
	time.Sleep(2 * time.Second)
	create(1, "lan")
	ready(one)
	c.lateFailover("the interface was created again", two)

	one.host.Run("tc", "qdisc", "del", "dev", "lan", "clsact")
	time.Sleep(3 * time.Second)
	c.lateFailover("the qdisc was deleted", one)

	two.host.Run("ip", "link", "del", "lan")
	create(1, "other")
	ready(one)
	c.lateFailover("the address is on a new interface", two)
}
