package scenario

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestExample is a scenario to copy: the active director loses power, and the standby takes over its clients.
func TestExample(t *testing.T) {
	c := farm.NewCluster(t, 2) // a client, two directors and two web servers
	c.StartAll(farm.Witnessed)
	active, standby := c.Directors[0], c.Directors[1]

	load := c.Client.Load("http://" + farm.VIP4 + "/") // a new connection every 20 ms
	lab.Eventually(t, "both web servers answer", func() bool { return len(load.Report().Servers) == 2 })

	active.PowerOff()
	lab.Within(t, 3*time.Second, "the standby has the VIP", standby.HoldsVIP)
	time.Sleep(time.Second) // for more requests; the lab's clock skips idle time

	report := load.Stop() // where no request may be lost, check len(report.Failed)
	if report.Outage.Open {
		t.Errorf("requests still fail, want answers: %v", report)
	}
	if got, want := report.Outage.Duration(), 1500*time.Millisecond; got > want {
		t.Errorf("the outage lasted %v, want at most %v", got, want)
	}
}
