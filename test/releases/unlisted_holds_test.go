package releases

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// TestStoredUnlistedHold: a release has kept the drain of a named server that left its list. It counts when that server returns.
func TestStoredUnlistedHold(t *testing.T) {
	const (
		stays  = `{"targets": ["192.0.2.21:80"]}`
		leaves = `{"targets": ["192.0.2.22:80"], "labels": {"ipvsd_id": "web2"}}`
	)
	file := func(d *farm.Director) string {
		return service("web", 80, fmt.Sprintf("discover = { file = %q }", d.Path("list.json")))
	}
	write := func(c *farm.Cluster, release string) {
		d := c.Directors[0]
		d.Save("list.json", "["+stays+", "+leaves+"]")
		start(d, release, file(d))
		d.Must("drain", "192.0.2.22", "--move-sessions", "--reason", "repair")
		d.Save("list.json", "["+stays+"]")
		time.Sleep(10 * time.Minute) // longer than the hold of a server without a name lasts
		expectReals(d, map[string]string{"web 192.0.2.21:80": "weight 1"})
		d.StopWith(syscall.SIGTERM, stopLimit)
	}
	withStored(t, "0.13", write, func(c *farm.Cluster, _ string) {
		d := c.Directors[0]
		start(d, thisTree, file(d))
		d.Save("list.json", "["+stays+", "+leaves+"]")
		time.Sleep(5 * time.Second)
		expectReals(d, map[string]string{"web 192.0.2.21:80": "weight 1", "web 192.0.2.22:80": "weight 0, drain for repair"})
		if hold := farm.FindReal(d.Status(), "web", "192.0.2.22:80").Hold; !hold.MoveSessions {
			c.T.Errorf("got %+v, want a drain that moves sessions", hold)
		}
	})
}
