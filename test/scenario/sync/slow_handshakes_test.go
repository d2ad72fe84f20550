package sync

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// checkedFailover moves the address as an operator does, and wants the clients to be judged.
func checkedFailover(c *farm.Cluster, to string) {
	c.T.Helper()
	out, code := c.Directors[0].Try("failover", "--to", to)
	if c.T.Log(out); code != 0 || !strings.Contains(out, "got an answer") {
		c.T.Errorf("failover to %s: exit %d", to, code)
	}
}

// distantClient returns a host that is 200 ms away. The farm's client is its router.
func distantClient(c *farm.Cluster) *lab.Host {
	c.Client.Attach("far", "eth1", "198.51.100.1/24", "2001:db8::1/64")
	c.Client.SetSysctl("net.ipv4.ip_forward", "1")
	c.Client.SetSysctl("net.ipv6.conf.all.forwarding", "1")
	far := c.Net.Bare("far").Attach("far", "eth0", "198.51.100.2/24", "2001:db8::2/64")
	far.Route("default", "198.51.100.1")
	far.Route("default", "2001:db8::1")
	for _, h := range slices.Concat(c.Nodes, []*lab.Host{c.Directors[0].Host, c.Directors[1].Host}) {
		h.Route("default", "192.168.0.1")
		h.Route("default", "fd00::1")
	}
	far.Delay(200 * time.Millisecond)
	return far
}

// duringMove lets a distant client open 50 connections a second to each URL, so that the move finds many in the middle
// of their handshake. None may fail or take more than a second; two round trips are the least.
func duringMove(c *farm.Cluster, far *lab.Host, what string, move func(), urls ...string) {
	c.T.Helper()
	for _, url := range urls { // fills the neighbor caches
		if _, err := far.Get(url, 5*time.Second); err != nil {
			c.T.Fatal(err)
		}
	}
	var loads []*lab.Load
	for _, url := range urls {
		loads = append(loads, far.Load(url, lab.Deadline(5*time.Second)))
	}
	time.Sleep(time.Second)
	began := time.Now()
	move()
	took := time.Since(began)
	time.Sleep(300 * time.Millisecond)
	for i, load := range loads {
		r := load.Stop()
		c.T.Logf("%s took %v; %s: %v", what, took, urls[i], r)
		if len(r.Failed) > 0 || len(r.Servers) != 2 || r.Slowest > time.Second {
			c.T.Errorf("%s: %s: want answers of both servers, no failure, and none slower than 1 s", what, urls[i])
		}
	}
}

// TestSlowHandshakesInLargeTable has a table that the old director can't search in time, and each way to forward.
func TestSlowHandshakesInLargeTable(t *testing.T) {
	f := farm.New(t, 2)
	f.StartWebs()
	f.SetUpNodes("tun", farm.VIP4, farm.VIP6)
	const gateway = "192.168.0.106"
	for _, h := range f.Nodes {
		h.Run("ip", "rule", "add", "ipproto", "tcp", "sport", "82", "table", "100")
		h.Run("ip", "route", "add", "default", "via", gateway, "table", "100")
		h.SetSysctl("net.ipv4.conf.all.accept_redirects", "0")
		h.SetSysctl("net.ipv4.conf.eth0.accept_redirects", "0")
		for _, port := range []string{":81", ":82", ":83"} {
			h.Web(port, h.Name)
		}
	}
	c := farm.ClusterOf(f, 2)
	far := distantClient(c)
	markPort(c, "iptables", 83, 5)
	c.StartServices(scenario.WithMulticast + scenario.OnBothNodes("web", "address = \"192.168.0.105:80\"\nscheduler = \"rr\"") +
		scenario.OnBothNodes("tun", "address = \"[fd00::105]:81\"\nforward = \"tun\"") +
		scenario.OnBothNodes("nat", "address = \""+gateway+":82\"\nforward = \"nat\"") +
		scenario.OnBothNodes("mark", "fwmark = 5\nfamily = \"ipv4\""))
	scenario.FillTables(c, 100_000)
	urls := []string{"http://" + farm.VIP4, "http://[fd00::105]:81", "http://" + gateway + ":82", "http://" + farm.VIP4 + ":83"}
	duringMove(c, far, "failover", func() { checkedFailover(c, "loadb2") }, urls...)
	duringMove(c, far, "stop", c.Directors[1].Stop, urls[0])
}
