package cluster

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestEndedDrainWithDiscovery has a drained server that leaves the lists of the directors, and whose address serves again.
func TestEndedDrainWithDiscovery(t *testing.T) {
	c := farm.NewCluster(t, 2)
	one, two := c.Directors[0], c.Directors[1]
	const first, both = `"192.168.0.101:80"`, `"192.168.0.101:80", "192.168.0.102:80"`
	list := func(targets string, directors ...*farm.Director) {
		for _, d := range directors {
			d.Save("list.json", `[{"targets": [`+targets+`], "labels": {"ipvsd_complete": "true"}}]`)
		}
		time.Sleep(4 * time.Second)
	}
	wantServers := func(want int) {
		t.Helper()
		load := c.Client.Load("http://"+farm.VIP4, lab.Every(100*time.Millisecond))
		time.Sleep(time.Second)
		if r := load.Stop(); len(r.Servers) != want {
			t.Fatalf("got %v, want answers of %d servers", r, want)
		}
	}
	list(both, one, two)
	c.StartWith(func(i int) string {
		keys := fmt.Sprintf("scheduler = \"rr\"\ndiscover = { file = %q }", c.Directors[i].Path("list.json"))
		return c.Head(i, farm.Witnessed) + farm.WebFile(keys)
	})
	one.Must("drain", "192.168.0.102", "--wait")

	t.Log("only the standby's list lacks the server for a while")
	list(first, two)
	list(both, two)
	one.Must("failover")
	wantServers(1)

	t.Log("both lists lack it, and the standby is reinstalled")
	list(first, one, two)
	one.Stop()
	one.Host.ForgetIPVS()
	if err := os.RemoveAll(one.StateDir()); err != nil {
		t.Fatal(err)
	}
	one.LaunchReady()
	c.AwaitHolder(two.Name)
	time.Sleep(3 * time.Second)

	t.Log("the server returns when no director is left that saw it leave")
	two.PowerOff()
	one.Await("loadb1 is active", func(s status.Status) bool { return s.Active })
	list(both, one)
	wantServers(2)
}
