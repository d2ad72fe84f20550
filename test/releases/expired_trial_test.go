package releases

import (
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestStoredExpiredTrial: a release was cut off at the deadline of a trial, and has rolled it back. After the upgrade,
// that director follows the other one, which has confirmed the trial.
func TestStoredExpiredTrial(t *testing.T) {
	write := func(c *farm.Cluster, release string) {
		active, standby := c.Directors[0], c.Directors[1]
		start(active, release, weightedFile(c, 0, 1))
		lab.Eventually(c.T, "lb1 has the VIP", active.HoldsVIP)
		start(standby, release, weightedFile(c, 1, 1))
		c.AwaitHolder(active.Name)
		active.Write(noHTTP + weightedFile(c, 0, 2))
		active.Must("apply", "--all", "--confirm", "15s")
		standby.Host.Cut()
		time.Sleep(8 * time.Second)
		active.Must("confirm")
		lab.Eventually(c.T, "the standby notes its rollback", func() bool {
			_, err := os.Stat(standby.Config() + ".expired")
			return err == nil
		})
		standby.StopWith(syscall.SIGUSR2, stopLimit)
	}
	withStored(t, "0.13", write, func(c *farm.Cluster, _ string) {
		for _, d := range c.Directors {
			d.Binary = binaryOf(thisTree)
			d.Launch()
		}
		standby := c.Directors[1]
		time.Sleep(3 * time.Second)
		lab.Eventually(c.T, "the standby loads the confirmed file", func() bool {
			return reals(standby)["web 192.0.2.254:80"] == "weight 2"
		})
	})
}
