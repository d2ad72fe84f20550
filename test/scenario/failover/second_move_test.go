package failover

import (
	"fmt"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestMovesWithoutPause: a script begins each move as soon as the one before has returned.
func TestMovesWithoutPause(t *testing.T) {
	for directors, more := range map[int]string{2: farm.Witnessed, 3: ""} {
		t.Run(fmt.Sprint(directors), func(t *testing.T) {
			c := farm.NewCluster(t, directors)
			c.StartAll(more)
			time.Sleep(scenario.SyncDelay)
			load := c.Client.Load("http://192.168.0.105/", lab.Every(5*time.Millisecond))
			for range 3 {
				scenario.ForceFailover(c, "loadb2")
				scenario.ForceFailover(c, "loadb1")
			}
			c.AwaitHolder("loadb1")
			scenario.ForceFailover(c, "loadb2")
			c.Directors[1].Stop()
			c.AwaitHolder("loadb1")
			time.Sleep(time.Second)
			r := load.Stop()
			t.Log(r)
			scenario.NoneFailed(t, r)
		})
	}
}
