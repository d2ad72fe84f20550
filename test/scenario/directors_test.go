package scenario

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// cluster is the Debian tutorial's cluster: a client, two or more directors, and
// web nodes behind direct routing.
type cluster struct {
	*farm
	lbs []*lb
	key string
}

// newCluster builds the hosts; the directors' addresses begin at 192.168.0.111.
func newCluster(t *testing.T, directors int) *cluster {
	t.Helper()
	f, _ := drFarm(t, 2)
	return clusterOf(f, directors)
}

// clusterOf adds the directors to a farm.
func clusterOf(f *farm, directors int) *cluster {
	t := f.t
	t.Helper()
	c := &cluster{farm: f, key: filepath.Join(f.dir, "cluster.key")}
	f.director.Run(os.Getenv(binaryVar), "cluster", "keygen", "-o", c.key)
	for i := range directors {
		l := &lb{t: t, name: fmt.Sprintf("loadb%d", i+1), dir: t.TempDir()}
		l.host = f.net.Host(l.name, fmt.Sprintf("192.168.0.%d/24", 111+i), fmt.Sprintf("fd00::%d/64", 111+i))
		c.lbs = append(c.lbs, l)
	}
	for _, h := range f.nodes {
		h.Echo("tcp", ":7", h.Name)
	}
	return c
}

// startAll starts every director and waits until the cluster is whole. The first
// has the highest priority and holds the address at the end.
func (c *cluster) startAll(more string) {
	c.t.Helper()
	c.startWith(func(i int) string { return c.file(i, more) })
}

// startServices starts the directors with these virtual services in place of the tutorial's.
func (c *cluster) startServices(services string) {
	c.t.Helper()
	c.startWith(func(i int) string { return c.head(i) + services })
}

func (c *cluster) startWith(file func(i int) string) {
	c.t.Helper()
	for i, l := range c.lbs {
		l.start(file(i))
	}
	for _, l := range c.lbs {
		lab.Eventually(c.t, l.name+" is ready and sees all", func() bool {
			s := l.status()
			if !s.Ready || s.Cluster == nil {
				return false
			}
			alive := 0
			for _, m := range s.Cluster.Members {
				if m.State == "alive" {
					alive++
				}
			}
			return alive == len(c.lbs)
		})
	}
	// The director that heard the others first may be active.
	holder := ""
	lab.Eventually(c.t, "a director is active", func() bool {
		holder = c.lbs[0].status().Cluster.Groups[0].Holder
		return holder != ""
	})
	first := c.lbs[0].name
	if holder != first {
		if out, code := tryOn(c.t, c.lbs[0].host, "failover", "--to", first, "--socket", c.lbs[0].socket()); code != 0 {
			c.t.Fatalf("failover --to %s: exit %d\n%s", first, code, out)
		}
	}
	c.oneHolder(first)
}

// oneHolder waits until exactly one director has the address, that one, and
// every living one says so.
func (c *cluster) oneHolder(name string) {
	c.t.Helper()
	lab.Eventually(c.t, name+" alone holds the address", func() bool {
		for _, l := range c.lbs {
			if l.hasVIP() != (l.name == name) {
				return false
			}
			if !l.proc.Running() {
				continue
			}
			if s := l.status(); s.Cluster == nil || s.Cluster.Groups[0].Holder != name || s.Active != (l.name == name) {
				return false
			}
		}
		return true
	})
}
