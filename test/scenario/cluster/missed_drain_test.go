package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// TestStandbyMissesDrain: a real server asks for a drain and stops while the standby's daemon is away.
func TestStandbyMissesDrain(t *testing.T) {
	c := farm.NewCluster(t, 2)
	active, standby := c.Directors[0], c.Directors[1]
	web := farm.WebFile("", farm.Real1, farm.Real2)
	web = strings.Replace(web, "[check]\n", "[check]\ndrain_status = 410\n", 1)
	file := func(i int) string { return c.Head(i, farm.Witnessed) + web }
	c.StartWith(file)
	await := func(d *farm.Director, want string) {
		t.Helper()
		d.Await(want, func(s status.Status) bool {
			r := farm.FindReal(s, "web", c.Node(0, false))
			return fmt.Sprintf("%s, %d problems", r.ShownState(), len(s.Problems)) == want
		})
	}
	standby.Stop()
	c.Webs[0].Page("/ldirector.html", 410, "")
	await(active, "draining, 1 problems") // the standby is stopped
	c.Webs[0].Close()
	standby.Start(file(1))
	await(standby, "draining, 0 problems")
	await(active, "draining, 0 problems")

	c.Webs[0].Page("/ldirector.html", 200, "Test Page")
	c.Webs[0].Reopen()
	await(active, "up, 0 problems")
	await(standby, "up, 0 problems")
	c.Webs[0].Close()
	await(standby, "down, 2 problems")
}
