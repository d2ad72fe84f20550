package farm

import (
	"fmt"
	"net/netip"
	"os"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// The VIPs of a farm.
const (
	VIP4 = "192.168.0.105"
	VIP6 = "fd00::105"
)

// The page that health checks request, as in the Debian tutorial.
const (
	TestPage = "/ldirector.html"
	TestBody = "Test Page"
)

// Network has the hosts of a farm other than its directors.
type Network struct {
	T      *testing.T
	Net    *lab.Net
	Client *lab.Host
	Nodes  []*lab.Host // the real servers
	Webs   []*lab.Web  // their web servers, after StartWebs
}

func (n *Network) addHost(name string, number int) *lab.Host {
	return n.Net.Host(name, fmt.Sprintf("192.168.0.%d/24", number), fmt.Sprintf("fd00::%d/64", number))
}

// Node returns the address of real server i with port 80. The first one has the index 0.
func (n *Network) Node(i int, ipv6 bool) string {
	if ipv6 {
		return fmt.Sprintf("[fd00::%d]:80", 101+i)
	}
	return fmt.Sprintf("192.168.0.%d:80", 101+i)
}

// StartWebs starts a web server on each real server. It answers with the host's name, and has the TestPage.
func (n *Network) StartWebs() (webs []*lab.Web) {
	n.T.Helper()
	for _, h := range n.Nodes {
		web := h.Web(":80", h.Name)
		web.Page(TestPage, 200, TestBody+"\n")
		webs = append(webs, web)
	}
	n.Webs = webs
	return webs
}

// SetUpNodes calls [SetUpNode] for each real server.
func (n *Network) SetUpNodes(method string, vips ...string) {
	for _, h := range n.Nodes {
		SetUpNode(h, method, vips...)
	}
}

// SetUpNode runs "ipvsd realserver setup" on a new real server. The method is "dr" or "tun".
func SetUpNode(h *lab.Host, method string, vips ...string) {
	IsolateRecord(h)
	argv := []string{Binary(), "realserver", "setup", "--method", method}
	for _, vip := range vips {
		argv = append(argv, "--vip", vip)
	}
	h.Run(argv...)
}

// IsolateRecord gives a host its own folders for the record of "ipvsd realserver". The machine of the tests may have one, too.
func IsolateRecord(h *lab.Host) {
	h.Private("/var/lib/ipvsd")
	const packaged = "/var/lib/ipvsd-realserver" // ipvsd prefers it if it exists
	if _, err := os.Stat(packaged); err == nil {
		h.Private(packaged)
	}
}

// SetUpNodeByHand prepares a real server for direct routing without ipvsd.
func SetUpNodeByHand(h *lab.Host, vips ...string) {
	h.SetSysctl("net.ipv4.conf.all.arp_ignore", "1")
	h.SetSysctl("net.ipv4.conf.all.arp_announce", "2")
	for _, vip := range vips {
		h.AddAddr("lo", fmt.Sprintf("%s/%d", vip, netip.MustParseAddr(vip).BitLen()))
	}
}
