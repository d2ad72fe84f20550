package cluster

import (
	"slices"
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

// A director that has died is silent, then suspect, and then dead. It is lost for all of that time.
func TestSuspectDirectorIsLost(t *testing.T) {
	c := farm.NewCluster(t, 3)
	c.StartAll("")
	lost := c.Directors[2]
	lost.PowerOff()

	var observer *farm.Director // only one of the two has to pass through that state
	var seen status.Status
	lab.Eventually(t, "a director suspects the lost one", func() bool {
		return slices.ContainsFunc(c.Directors[:2], func(d *farm.Director) bool {
			observer, seen = d, d.Status()
			return seen.Cluster.Members[2].State == "suspect"
		})
	})
	if !slices.ContainsFunc(seen.Problems, func(p status.Problem) bool { return p.Code == "director_lost" && p.Kind == "suspect" }) {
		t.Errorf("the problems lack the suspect director: %+v", seen.Problems)
	}
	file := c.File(slices.Index(c.Directors, observer), "")
	observer.Write(strings.Replace(file, seen.Cluster.Members[2].Address, "192.168.0.119:7946", 1))
	if out := observer.Must("apply", "--all"); !strings.Contains(out, "removes "+lost.Name+" from join") {
		t.Errorf("apply --all doesn't name the replaced director:\n%s", out)
	}
}
