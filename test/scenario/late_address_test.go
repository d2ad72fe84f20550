package scenario

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestOwnAddressComesLate starts a director that finds itself in join before its interface is configured.
func TestOwnAddressComesLate(t *testing.T) {
	c := newCluster(t, 2)
	l := c.lbs[0]
	file := strings.Replace(c.file(0, witnessed), "listen = ", "# listen = ", 1)
	refused := func(what string, limit time.Duration) {
		t.Helper()
		l.start(file)
		err := l.proc.Wait(limit)
		if !strings.Contains(fmt.Sprint(err), "exit status 1") || !strings.Contains(l.proc.Output(), "no address in join") {
			t.Errorf("%s: %v", what, err)
		}
	}
	l.host.DelAddr("eth0", "192.168.0.111/24")
	l.host.AddAddr("eth0", "192.168.0.99/24")
	refused("with another address", 3*time.Second)
	l.host.DelAddr("eth0", "192.168.0.99/24")
	refused("without an address", 40*time.Second)

	l.start(file)
	time.Sleep(6 * time.Second)
	if log := l.proc.Output(); !l.proc.Running() || strings.Count(log, "\n") != 1 || !strings.Contains(log, "waiting for the network") {
		t.Errorf("want one line from a director that waits:\n%s", log)
	}
	l.host.AddAddr("eth0", "192.168.0.111/24")
	lab.Eventually(t, "it serves", func() bool {
		_, err := c.client.Get("http://192.168.0.105/", time.Second)
		return err == nil
	})
}
