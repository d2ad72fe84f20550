package farm

import (
	"fmt"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// Farm is a network with one director. Its field Host is the director's host.
type Farm struct {
	T *testing.T
	*Network
	*Director
}

// New builds the hosts of a farm with so many real servers. Nothing runs on them yet.
func New(t *testing.T, nodes int) *Farm {
	t.Helper()
	n := &Network{T: t, Net: lab.New(t)}
	n.Client = n.addHost("client", 1)
	f := n.WithDirector(n.addHost("director", 103))
	for i := range nodes {
		n.Nodes = append(n.Nodes, n.addHost(fmt.Sprint("web", i+1), 101+i))
	}
	return f
}

// NewDR builds a farm whose web servers run and accept VIP4 by direct routing. The director doesn't run yet.
func NewDR(t *testing.T, nodes int) (*Farm, []*lab.Web) {
	t.Helper()
	f := New(t, nodes)
	webs := f.StartWebs()
	f.SetUpNodes("dr", VIP4)
	return f, webs
}

// WithDirector returns a farm of this network and a new director on a host.
func (n *Network) WithDirector(h *lab.Host) *Farm {
	return &Farm{T: n.T, Network: n, Director: NewDirector(n.T, h)}
}

// RouteForNAT lets the web nodes' answers to the client pass through the director, as
// nat needs it. Only those with the node's own source address do, so that direct
// routing works beside it.
func (f *Farm) RouteForNAT() {
	f.T.Helper()
	for i, h := range f.Nodes {
		h.Run("ip", "rule", "add", "from", fmt.Sprintf("192.168.0.%d", 101+i), "to", "192.168.0.1", "table", "100")
		h.Run("ip", "route", "add", "192.168.0.1/32", "via", "192.168.0.103", "table", "100")
		h.Run("ip", "-6", "rule", "add", "from", fmt.Sprintf("fd00::%d", 101+i), "to", "fd00::1", "table", "100")
		h.Run("ip", "-6", "route", "add", "fd00::1/128", "via", "fd00::103", "dev", "eth0", "table", "100")
		h.SetSysctl("net.ipv4.conf.all.accept_redirects", "0")
		h.SetSysctl("net.ipv4.conf.eth0.accept_redirects", "0")
		h.SetSysctl("net.ipv6.conf.eth0.accept_redirects", "0")
	}
}
