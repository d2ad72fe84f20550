package releases

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// groupTables are the two kinds of groups.
var groupTables = map[string]string{
	"one holder":    vipTable,
	"active-active": "[[group]]\nname = \"edge\"\nvips = [\"192.0.2.10\"]\nholders = \"all\"\n" + vipTable + "interface = \"lo\"\n",
}

var hashedServers = service("web", 80, `real = ["192.0.2.11"]
scheduler = "mh"
scheduler_flags = ["mh-port", "mh-fallback"]`)

// TestPreviousReleaseIsNotTooOld watches this tree's status while the previous release starts and joins.
func TestPreviousReleaseIsNotTooOld(t *testing.T) {
	for name, groups := range groupTables {
		t.Run(name, func(t *testing.T) {
			c := newPair(t)
			own, other := c.Directors[0], c.Directors[1]
			start(own, thisTree, witnessedTable(c, 0)+groups+hashedServers)
			other.Binary = binaryOf(previous)
			other.Start(noHTTP + witnessedTable(c, 1) + groups + hashedServers)
			for range 100 {
				for _, p := range own.Status().Problems {
					if p.Code == "director_too_old" {
						t.Fatalf("got the problem %q, want none about the release", p.Text)
					}
				}
				time.Sleep(50 * time.Millisecond)
			}
			lab.Eventually(t, "lb1 has no problem", func() bool { return len(own.Status().Problems) == 0 })
		})
	}
}
