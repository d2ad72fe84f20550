package scenario

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestLargeTable moves the address under 100,000 connections. The lab's kernel
// (6.1) needs so long to list them that the old director doesn't find all new ones
// in time. Neither a request nor a new connection fails, and each move ends
// within a second.
func TestLargeTable(t *testing.T) {
	c := newCluster(t, 2)
	c.startAll(witnessed + "\n" + withMulticast)
	c.fill(100_000)

	load := c.client.Load("http://192.168.0.105/", lab.Every(10*time.Millisecond))
	time.Sleep(100 * time.Millisecond)
	c.failover("loadb2")
	time.Sleep(time.Second)
	noneFailed(t, load.Stop())
	c.oneHolder("loadb2")

	var held []*lab.Hold
	for range 20 {
		held = append(held, c.client.Hold("tcp", "192.168.0.105:7", 500*time.Millisecond))
	}
	c.failover("loadb1")
	time.Sleep(6 * time.Second)

	c.lbs[0].host.Cut()
	c.lbs[0].proc.Kill()
	lab.Within(t, time.Second, "loadb2 takes over from the dead loadb1", c.lbs[1].hasVIP)
	time.Sleep(time.Second)
	for _, h := range held {
		r := h.Stop()
		t.Log(r)
		if r.Broken != nil {
			t.Error("a connection broke")
		}
	}
}
