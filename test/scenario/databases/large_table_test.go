package databases

import (
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

const siteConnections = 100_000

var writerAndSite = oneWriter + scenario.OnBothNodes("web", `address = "192.168.0.105:80"`+"\npersistence = \"30m\"")

// fillSite gives the web site so many entries that the kernel's list is too slow. Each client has a template, too.
func fillSite(client *lab.Host, d *farm.Director) {
	const clients = siteConnections / 2
	client.Flood(lab.Flood{
		Via: d.Host.MAC(), To: netip.MustParseAddrPort(farm.VIP4 + ":80"),
		Flags: lab.SYN, Then: []byte{lab.ACK}, N: clients, Packets: clients, PerSecond: 20_000,
	})
}

func TestDoctorWarnsOfWriterBesideLargeTable(t *testing.T) {
	f, _ := writerFarm(t)
	f.StartReady(writerAndSite)
	if scenario.ExamineDirector(f.Director).Reports("writer-clients") {
		t.Error("the doctor warns of an empty table, want no finding")
	}
	fillSite(f.Client, f.Director)
	_, cure := scenario.ExamineDirector(f.Director).Finding("writer-clients")
	scenario.Says(t, cure, "a pair of directors")

	t.Log("the search for a server's clients says that it has given up")
	scenario.Says(t, f.Must("explain", scenario.Web1, "--timeout", "500ms"), "the list is incomplete", "198.18.")
}

// TestPairBesideLargeTable asks a pair about connections that the kernel can't list in time.
func TestPairBesideLargeTable(t *testing.T) {
	c := farm.NewCluster(t, 2)
	for _, node := range c.Nodes {
		node.QuietServer(":9")
	}
	c.StartServices(strings.Replace(writerAndSite, ":7", ":9", 1))
	active, standby := c.Directors[0], c.Directors[1]
	const db = farm.VIP4 + ":9"
	awaitWriter(t, active, scenario.Web1+":9")
	lab.Eventually(t, "the standby has all connections", standby.HasAllConnections)

	t.Log("a small table shows a handshake")
	beginHandshake(t, c.Client, db).Close()
	scenario.Says(t, active.Must("explain", c.Client.Addr("4").String()), "1 SYN_RECV")

	fillSite(c.Client, active)
	if scenario.ExamineDirector(active).Reports("writer-clients") {
		t.Error("the doctor warns of a pair, want no finding")
	}

	t.Log("both directors find a client")
	for _, d := range c.Directors {
		out := d.Must("explain", "198.18.0.7", "--timeout", "200ms")
		scenario.Says(t, out, "what connection sync knows", "1 ESTABLISHED", "Persistence keeps it")
		out = d.Must("explain", scenario.Web1, "--timeout", "200ms")
		scenario.Says(t, out, "what connection sync knows", ": 1 connection, 1 sticky session")
	}

	t.Log("a drain waits for a resting connection, but not for a handshake")
	resting := waitingClient(t, c.Client, db)
	beginHandshake(t, c.Client, db).Close()
	active.Must("drain", scenario.Web1+":9")
	time.Sleep(2 * switchTime)
	if got := farm.FindReal(active.Status(), "db", scenario.Web1+":9").State; got != "draining" {
		t.Fatalf("the writer is %s, want draining", got)
	}
	resting.Close()
	lab.Within(t, switchTime, "web2 is the writer", func() bool {
		return active.Status().Virtuals[0].Writer == scenario.Web2+":9"
	})

	t.Log("a cut resets all waiting clients")
	active.Must("enable", scenario.Web1+":9")
	var pool []net.Conn
	for range 50 {
		pool = append(pool, waitingClient(t, c.Client, db))
	}
	active.Must("disable", scenario.Web2+":9")
	if got := countResets(5*time.Second, pool...); got != len(pool) {
		t.Errorf("%d clients got a reset, want %d", got, len(pool))
	}
}
