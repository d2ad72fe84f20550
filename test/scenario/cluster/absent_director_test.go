package cluster

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

func TestConflictWithAbsentDirector(t *testing.T) {
	c := farm.NewCluster(t, 2)
	one, absent := c.Directors[0], c.Directors[1]
	one.Start(c.File(0, farm.Witnessed))
	lab.Eventually(t, "the director has the VIP", one.HoldsVIP)
	for _, other := range []*lab.Host{absent.Host, c.Nodes[1]} {
		other.AddAddr("eth0", farm.VIP4+"/32")
		one.Await("the conflict", func(s status.Status) bool { return s.Addresses[0].Conflict != "" })
		for _, command := range []string{"status", "doctor"} {
			out, _ := one.Try(command)
			named := strings.Contains(strings.Join(strings.Fields(out), " "), "keepalived, heartbeat or Pacemaker, left from a migration")
			if named != (other == absent.Host) {
				t.Errorf("%s has the VIP, and the %s names the old programs: %v\n%s", other.Name, command, named, out)
			}
		}
		other.DelAddr("eth0", farm.VIP4+"/32")
		one.Await("the end of the conflict", func(s status.Status) bool { return s.Addresses[0].Conflict == "" })
	}
}
