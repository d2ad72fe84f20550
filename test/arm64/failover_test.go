//go:build arm64kernel

package arm64

import (
	"fmt"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

const vip = "192.0.2.100"

const configuration = `
cluster = { join = ["192.0.2.3", "192.0.2.4"], key_file = "/etc/ipvsd/cluster.key" }
pool = [{ name = "web", real = ["192.0.2.11", "192.0.2.12"] }]
virtual = [
  { address = "192.0.2.100:80", pool = "web", scheduler = "rr", check = { type = "http" } },
  { address = "192.0.2.100:7", pool = "web", scheduler = "rr", check = { type = "ping" } },
]
`

// TestFailover moves the VIP with ipvsd failover, and back by cutting the cable of the active director.
func TestFailover(t *testing.T) {
	t.Setenv(farm.BinaryVar, "ipvsd") // the package's, from PATH
	n := lab.New(t)
	client := n.Host("client", "192.0.2.1/24")
	t.Log(client.Run("ipvsd", "version"))
	for i, name := range []string{"web1", "web2"} {
		web := n.Host(name, fmt.Sprintf("192.0.2.%d/24", 11+i))
		web.Private("/run", "/var/lib")
		farm.SetUpNode(web, "dr", vip)
		web.Web(":80", name)
		web.Echo("tcp", ":7", name)
	}
	client.Run("ipvsd", "cluster", "keygen", "-o", "/etc/ipvsd/cluster.key")
	farm.WriteFile(t, "/etc/ipvsd/ipvsd.toml", configuration, 0o644)
	first := startDirector(t, n.Host("lb1", "192.0.2.3/24"))
	lab.Eventually(t, "lb1 holds the VIP", first.HoldsVIP)
	second := startDirector(t, n.Host("lb2", "192.0.2.4/24"))
	awaitNoProblem(t, first, second)

	load := client.Load("http://"+vip+"/", lab.Every(100*time.Millisecond))
	var connections []*lab.Hold
	for range 4 {
		connections = append(connections, client.Hold("tcp", vip+":7"))
	}
	awaitTraffic(t, "at first", load, connections)

	first.Must("failover")
	lab.Eventually(t, "only lb2 holds the VIP", func() bool { return second.HoldsVIP() && !first.HoldsVIP() })
	awaitTraffic(t, "after the planned failover", load, connections)
	awaitNoProblem(t, first, second)
	if r := load.Report(); len(r.Failed) > 0 {
		t.Errorf("requests failed in the planned failover: %v", r)
	}

	second.Host.Cut()
	lab.Eventually(t, "lb1 holds the VIP again", first.HoldsVIP)
	awaitTraffic(t, "after the cut", load, connections)
	t.Log(load.Stop())
}

func startDirector(t *testing.T, h *lab.Host) *farm.Director {
	h.Private("/run/ipvsd", "/var/lib/ipvsd")
	d := farm.NewDirector(t, h)
	d.DefaultPaths = true
	d.VIP = vip + "/32"
	d.Launch()
	return d
}

func awaitNoProblem(t *testing.T, directors ...*farm.Director) {
	t.Helper()
	for _, d := range directors {
		lab.Eventually(t, d.Name+" reports no problem", func() bool {
			time.Sleep(time.Second) // each command costs much real time
			_, code := d.Try("status")
			return code == 0
		})
	}
}

// awaitTraffic waits until both real servers have answered new requests, and each established connection has new answers.
func awaitTraffic(t *testing.T, when string, load *lab.Load, connections []*lab.Hold) {
	t.Helper()
	since := time.Now()
	for _, name := range []string{"web1", "web2"} {
		lab.Eventually(t, name+" answers "+when, func() bool { return load.Since(since, name) >= 10 })
	}
	for _, c := range connections {
		before := c.Report().Answered
		lab.Eventually(t, "an established connection works "+when, func() bool { return c.Report().Answered > before })
	}
}
