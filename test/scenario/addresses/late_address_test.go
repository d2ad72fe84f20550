package addresses

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestOwnAddressComesLate starts a director that finds itself in join before its interface is configured.
func TestOwnAddressComesLate(t *testing.T) {
	c := farm.NewCluster(t, 2)
	l := c.Directors[0]
	file := strings.Replace(c.File(0, farm.Witnessed), "listen = ", "# listen = ", 1)
	refused := func(what string, limit time.Duration) {
		t.Helper()
		l.Start(file)
		err := l.Proc.Wait(limit)
		if !strings.Contains(fmt.Sprint(err), "exit status 1") || !strings.Contains(l.Proc.Output(), "no address in join") {
			t.Errorf("%s: %v", what, err)
		}
	}
	l.Host.DelAddr("eth0", "192.168.0.111/24")
	l.Host.AddAddr("eth0", "192.168.0.99/24")
	refused("with another address", 3*time.Second)
	l.Host.DelAddr("eth0", "192.168.0.99/24")
	refused("without an address", 40*time.Second)

	l.Start(file)
	time.Sleep(6 * time.Second)
	if log := l.Proc.Output(); !l.Proc.Running() || strings.Count(log, "\n") != 1 || !strings.Contains(log, "waiting for the network") {
		t.Errorf("want one line from a director that waits:\n%s", log)
	}
	l.Host.AddAddr("eth0", "192.168.0.111/24")
	lab.Eventually(t, "it serves", func() bool {
		_, err := c.Client.Get("http://192.168.0.105/", time.Second)
		return err == nil
	})
}
