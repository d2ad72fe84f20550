package forwarding

import (
	"slices"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

const httpsURL = "http://" + farm.VIP4 + ":443/"

func newPortsPair(t *testing.T) (c *farm.Cluster, active, standby *farm.Director) {
	c = farm.NewCluster(t, 2)
	for _, h := range c.Nodes {
		h.Web(":443", h.Name)
	}
	c.StartServices(webPorts("80,443", "fwmark = 1", `scheduler = "rr"`, `persistence = "30m"`))
	for _, d := range c.Directors {
		d.AwaitState("web", "192.168.0.101:0", status.StateUp)
		d.AwaitState("web", "192.168.0.102:0", status.StateUp)
	}
	return c, c.Directors[0], c.Directors[1]
}

// TestOneServiceFailsOver: the standby has the rules and the sticky sessions before it gets the VIP.
func TestOneServiceFailsOver(t *testing.T) {
	c, active, standby := newPortsPair(t)
	users := scenario.NewStickyUsers(c.Network, 2)
	users.Settle()
	load := c.Client.Load(httpsURL, lab.Every(100*time.Millisecond))
	time.Sleep(2 * time.Second)

	active.Must("failover", "--lossless")
	c.AwaitHolder(standby.Name)
	wantOneServer(t, "after the failover", users, httpsURL)
	scenario.NoneFailed(t, load.Stop())
}

// TestOneServiceOnStandbyWithoutRules: another program owns the table there, so no VIP may move.
func TestOneServiceOnStandbyWithoutRules(t *testing.T) {
	_, active, standby := newPortsPair(t)
	standby.Host.Start("sh", "-c",
		"{ echo 'delete table ip ipvsd_marks; add table ip ipvsd_marks { flags owner; }'; sleep 600; } | nft -i")
	active.Await("the standby would not serve", func(s status.Status) bool {
		return slices.ContainsFunc(s.Problems, func(p status.Problem) bool { return p.Code == "would_not_serve" })
	})
	scenario.Says(t, active.WantExit(1, "failover"), "firewall mark")
	if !active.HoldsVIP() {
		t.Error("the VIP has moved, want it to stay")
	}
}

// TestOneServiceDrainWaitsForUDP: a flow has no open connection, but its client would notice the end of the drain.
func TestOneServiceDrainWaitsForUDP(t *testing.T) {
	f, _ := newPortsFarm(t)
	for _, h := range f.Nodes {
		h.Echo("udp", farm.VIP4+":443", h.Name)
	}
	f.StartReady(webPorts("80,443", "fwmark = 1", `protocol = ["tcp", "udp"]`))
	awaitServing(f, 2)
	f.Must("disable", "192.168.0.102")
	conn, err := f.Client.Dial("udp", farm.VIP4+":443", time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	send := func() {
		if _, err := conn.Write([]byte("hello\n")); err != nil {
			t.Fatal(err)
		}
	}
	send()
	f.Must("enable", "192.168.0.102", "--wait")
	f.Must("drain", "192.168.0.101")
	for range 20 {
		send()
		time.Sleep(500 * time.Millisecond)
	}
	if got := farm.FindReal(f.Status(), "web", "192.168.0.101:0").State; got != status.StateDraining {
		t.Errorf("while the client sends: got %s, want draining", got)
	}
}
