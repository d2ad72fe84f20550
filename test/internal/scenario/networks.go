package scenario

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// EdgeVIP is in no subnet of the lab: clients reach it by a route to a director, as
// a router has it.
const (
	EdgeVIP  = "203.0.113.10"
	EdgeVIP6 = "2001:db8:ed9e::10"
)

// RouteEdge lets the client reach EdgeVIP through one director.
func RouteEdge(c *farm.Cluster, l *farm.Director) {
	c.T.Helper()
	c.Client.Route(EdgeVIP+"/32", l.Host.Addr("4").String())
}

// NewTwoMachines builds two machines that are both web server and director, and a
// client. It follows docs/two-servers.md with the example file.
func NewTwoMachines(t *testing.T) (*farm.Cluster, []*lab.Web) {
	t.Helper()
	f, webs := farm.NewDR(t, 2)
	c := farm.ClusterOf(f, 0)
	for _, h := range f.Nodes {
		c.Add(h)
	}
	c.StartWith(func(i int) string { return TwoMachinesFile(c, i) })
	return c, webs
}

// TwoMachinesFile is the example file with the lab's addresses and directories,
// and with another virtual service for connections that stay open.
func TwoMachinesFile(c *farm.Cluster, i int) string {
	c.T.Helper()
	example := farm.ReadFile(c.T, "../../../deploy/examples/two-servers.toml")
	file := strings.NewReplacer(
		"192.168.0.103", "192.168.0.101", "192.168.0.104", "192.168.0.102", "/etc/ipvsd/cluster.key", c.Key,
		"[cluster]\n", fmt.Sprintf("[director]\nstate_dir = %q\n\n[cluster]\nname = %q\nwitnesses = [\"192.168.0.1\"]\n",
			c.Directors[i].StateDir(), c.Directors[i].Name),
	).Replace(example)
	return file + `
[[virtual]]
name = "echo"
address = "192.168.0.105:7"
scheduler = "rr"
check = { type = "connect" }
real = [{ address = "192.168.0.101" }, { address = "192.168.0.102" }]
`
}

// IntoVRF creates the VRF blue and moves eth0 into it, with its addresses.
func IntoVRF(h *lab.Host) {
	h.SetSysctl("net.ipv6.conf.eth0.keep_addr_on_down", "1")
	IPBatch(h, "link add blue type vrf table 10\nlink set blue up\nlink set eth0 master blue")
}
