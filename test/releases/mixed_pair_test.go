package releases

import (
	"testing"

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

// TestNoProblemBesidePreviousRelease: neither director finds fault with the other one's messages or file.
func TestNoProblemBesidePreviousRelease(t *testing.T) {
	for name, groups := range groupTables {
		t.Run(name, func(t *testing.T) {
			c := newPair(t)
			own, other := c.Directors[0], c.Directors[1]
			start(own, thisTree, witnessedTable(c, 0)+groups+hashedServers)
			start(other, previous, witnessedTable(c, 1)+groups+hashedServers)
			for _, d := range c.Directors {
				lab.Eventually(t, d.Name+" has no problem", func() bool { return len(d.Status().Problems) == 0 })
			}
		})
	}
}
