package farm

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// Cluster is a network with several directors.
type Cluster struct {
	*Network
	Directors []*Director
	Key       string // the path of the key file
}

// NewCluster builds a cluster with two web servers behind direct routing. The directors don't run yet.
func NewCluster(t *testing.T, directors int) *Cluster {
	t.Helper()
	f, _ := NewDR(t, 2)
	return ClusterOf(f, directors)
}

// ClusterOf adds new directors to the network of a farm, and an echo server on port 7 to each real server.
func ClusterOf(f *Farm, directors int) *Cluster {
	f.T.Helper()
	c := &Cluster{Network: f.Network, Key: NewKey(f.T, f.Host)}
	for i := range directors {
		c.Add(f.addHost(fmt.Sprint("loadb", i+1), 111+i))
	}
	for _, h := range f.Nodes {
		h.Echo("tcp", ":7", h.Name)
	}
	return c
}

// NewKey runs "ipvsd cluster keygen" on a host, and returns the path of the key file. All hosts can read it.
func NewKey(t *testing.T, h *lab.Host) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "cluster.key")
	h.Run(Binary(), "cluster", "keygen", "-o", path)
	return path
}

// Add adds a director on a host.
func (c *Cluster) Add(h *lab.Host) *Director {
	d := NewDirector(c.T, h)
	c.Directors = append(c.Directors, d)
	return d
}

// StartAll is like StartWith, and gives each director its [Cluster.File].
func (c *Cluster) StartAll(more string) {
	c.T.Helper()
	c.StartWith(func(i int) string { return c.File(i, more) })
}

// StartServices starts the directors with these virtual services in place of the tutorial's.
func (c *Cluster) StartServices(services string) {
	c.T.Helper()
	c.StartWith(func(i int) string { return c.Head(i, Witnessed) + services })
}

// StartWith starts each director with its file. It waits until all see each other, and makes the first one active.
func (c *Cluster) StartWith(file func(i int) string) {
	c.T.Helper()
	for i, d := range c.Directors {
		d.Start(file(i))
	}
	for _, d := range c.Directors {
		lab.Eventually(c.T, d.Name+" is ready and sees all", func() bool {
			s := d.Status()
			if !s.Ready || s.Cluster == nil {
				return false
			}
			alive := 0
			for _, m := range s.Cluster.Members {
				if m.State == "alive" {
					alive++
				}
			}
			return alive == len(c.Directors)
		})
	}
	// Any director can win the first election of a group, depending on when it started.
	var holders []string
	lab.Eventually(c.T, "each group has an active director", func() bool {
		holders = nil
		for _, g := range c.Directors[0].Status().Cluster.Groups {
			holders = append(holders, g.Holder)
		}
		return !slices.Contains(holders, "")
	})
	first := c.Directors[0].Name
	if slices.ContainsFunc(holders, func(name string) bool { return name != first }) {
		c.Directors[0].Must("failover", "--to", first)
	}
	c.AwaitHolder(first)
}

// AwaitHolder waits until only the named director has the VIP, and each running director reports that.
func (c *Cluster) AwaitHolder(name string) {
	c.T.Helper()
	lab.Eventually(c.T, name+" alone holds the address", func() bool {
		for _, d := range c.Directors {
			if d.HoldsVIP() != (d.Name == name) {
				return false
			}
			if !d.Proc.Running() {
				continue
			}
			if s := d.Status(); s.Cluster == nil || s.Cluster.Groups[0].Holder != name || s.Active != (d.Name == name) {
				return false
			}
		}
		return true
	})
}
