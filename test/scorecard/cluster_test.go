package scorecard

import (
	"fmt"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// firstDirector is the last byte of the first director's addresses. The others follow it.
const firstDirector = 2

// checkPort has the page of each real server. The virtual service's port has an echo server.
const checkPort = 8080

// serversGateway is the router, or with nat a second VIP.
var serversGateway = inside(1)

// cluster is a farm with several directors. Its client is behind a router.
// With nat, the real servers have a network of their own, which the directors reach with eth1.
type cluster struct {
	t     *testing.T
	setup setup
	net   *lab.Net
	key   string

	client  *lab.Host
	router  *lab.Host // its eth0 is on the directors' switch
	servers []*lab.Host
	members []*member // they start in this order, so the first one is active when the story begins
}

func newCluster(t *testing.T, s setup) *cluster {
	c := &cluster{t: t, setup: s, net: lab.New(t)}
	c.client = c.net.Bare("client").Attach("clients", "eth0", "203.0.113.2/24")
	c.client.Route("default", "203.0.113.1")
	c.router = c.net.Host("router", inSubnet(s.front(1))).Attach("clients", "eth1", "203.0.113.1/24")
	c.router.SetSysctl("net.ipv4.ip_forward", "1")
	for _, addr := range serverAddrs {
		h := c.net.Bare("server-" + addr.String())
		if s.forward == "nat" {
			h.Attach("inner", "eth0", inSubnet(addr))
		} else {
			h.Attach("lan", "eth0", inSubnet(addr))
			farm.SetUpNodeByHand(h, s.vip().String())
		}
		h.Route("default", serversGateway.String())
		h.Echo("tcp", fmt.Sprint(":", port), h.Name)
		h.Web(fmt.Sprint(":", checkPort), h.Name)
		c.servers = append(c.servers, h)
	}
	if programOf(farm.Binary()) == ipvsd {
		c.key = farm.NewKey(t, c.client)
	}
	for i := range s.directors() {
		c.addMember(firstDirector + byte(i))
	}
	return c
}

// addMember adds a director that doesn't run yet. The number is the last byte of its addresses.
func (c *cluster) addMember(number byte) *member {
	m := &member{cluster: c, number: number}
	h := c.net.Host(m.name(), inSubnet(c.setup.front(number)))
	h.Route("default", c.setup.front(1).String())
	if c.setup.forward == "nat" {
		h.Attach("inner", "eth1", inSubnet(inside(number)))
		h.SetSysctl("net.ipv4.ip_forward", "1")
	}
	m.Director = farm.NewDirector(c.t, h)
	m.VIP = c.setup.vip().String()
	h.Private(m.StateDir())
	m.addresses = h.Start("ip", "-4", "-oneline", "monitor", "address")
	c.members = append(c.members, m)
	return m
}

// active and standby name the roles at the beginning of the story.
func (c *cluster) active() *member  { return c.members[0] }
func (c *cluster) standby() *member { return c.members[1] }

// takeovers returns how often a director has added the VIP.
func (c *cluster) takeovers() (n int) {
	for _, m := range c.members {
		n += m.takeovers()
	}
	return n
}
