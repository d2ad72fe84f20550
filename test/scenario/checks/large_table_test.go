package checks

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestLargeTable moves the address under 100,000 connections. The lab's kernel
// (6.1) needs so long to list them that the old director doesn't find all new ones
// in time. Neither a request nor a new connection fails, and each move ends
// within a second.
func TestLargeTable(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll(farm.Witnessed + "\n" + scenario.WithMulticast)
	scenario.FillTables(c, 100_000)

	load := c.Client.Load("http://192.168.0.105/", lab.Every(10*time.Millisecond))
	time.Sleep(100 * time.Millisecond)
	scenario.ForceFailover(c, "loadb2")
	time.Sleep(time.Second)
	scenario.NoneFailed(t, load.Stop())
	c.AwaitHolder("loadb2")

	var held []*lab.Hold
	for range 20 {
		held = append(held, c.Client.Hold("tcp", "192.168.0.105:7", 500*time.Millisecond))
	}
	scenario.ForceFailover(c, "loadb1")
	time.Sleep(6 * time.Second)

	c.Directors[0].PowerOff()
	lab.Within(t, time.Second, "loadb2 takes over from the dead loadb1", c.Directors[1].HoldsVIP)
	time.Sleep(time.Second)
	for _, h := range held {
		r := h.Stop()
		t.Log(r)
		if r.Broken != nil {
			t.Error("a connection broke")
		}
	}
}
