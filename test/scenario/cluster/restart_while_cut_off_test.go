package cluster

import (
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// A pair has no witness. The standby has the higher priority, and restarts while its port forwards nothing for a moment.
func TestRestartWhileCutOff(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll("")
	standby := c.Directors[0]
	standby.Must("failover")
	c.AwaitHolder("loadb2")
	time.Sleep(5 * time.Second)
	connection := c.Client.Hold("tcp", farm.VIP4+":7")

	standby.StopWith(syscall.SIGUSR2, 10*time.Second)
	standby.Host.LossIn(100)
	standby.Host.LossOut(100)
	standby.Launch()
	time.Sleep(2200 * time.Millisecond)
	if standby.HoldsVIP() {
		t.Error("the standby has taken the VIP, want it to listen for longer")
	}
	standby.Host.LossIn(0)
	standby.Host.LossOut(0)
	time.Sleep(3 * time.Second)

	c.AwaitHolder("loadb2")
	if err := connection.Stop().Broken; err != nil {
		t.Errorf("the connection broke: %v", err)
	}
}
