package scenario

import (
	"fmt"
	"net/netip"
	"os"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// The addresses of every farm. Web node n is 192.168.0.10n and fd00::10n.
const (
	vip4 = "192.168.0.105"
	vip6 = "fd00::105"

	testPage = "/ldirector.html" // the page of the Debian tutorial
	testBody = "Test Page"
)

// farm is a web farm: a client, one director and some web nodes on one segment,
// with the real ipvsd on the director.
type farm struct {
	t        *testing.T
	net      *lab.Net
	client   *lab.Host
	director *lab.Host
	nodes    []*lab.Host
	dir      string
	proc     *lab.Proc

	directorKeys string // more lines of [director]
}

// newFarm builds the hosts. How the web nodes get the VIP is up to the mode.
func newFarm(t *testing.T, nodes int) *farm {
	t.Helper()
	f := &farm{t: t, net: lab.New(t), dir: t.TempDir()}
	f.client = f.net.Host("client", "192.168.0.1/24", "fd00::1/64")
	f.director = f.net.Host("director", "192.168.0.103/24", "fd00::103/64")
	for i := range nodes {
		f.nodes = append(f.nodes, f.net.Host(fmt.Sprintf("web%d", i+1),
			fmt.Sprintf("192.168.0.%d/24", 101+i), fmt.Sprintf("fd00::%d/64", 101+i)))
	}
	return f
}

// webs starts a web server with the tutorial's page on every node.
func (f *farm) webs() []*lab.Web {
	f.t.Helper()
	var out []*lab.Web
	for _, h := range f.nodes {
		w := h.Web(":80", h.Name)
		w.Page(testPage, 200, testBody+"\n")
		out = append(out, w)
	}
	return out
}

// setup runs `ipvsd realserver setup` on every node, each with a record of its own.
func (f *farm) setup(method string, vips ...string) {
	f.t.Helper()
	for _, h := range f.nodes {
		h.Private("/var/lib/ipvsd")
		args := []string{os.Getenv(binaryVar), "realserver", "setup", "--method", method}
		for _, v := range vips {
			args = append(args, "--vip", v)
		}
		h.Run(args...)
	}
}

// node is the address and port 80 of a web node.
func (f *farm) node(i int, ipv6 bool) string {
	if ipv6 {
		return target(fmt.Sprintf("fd00::%d", 101+i), 80)
	}
	return target(fmt.Sprintf("192.168.0.%d", 101+i), 80)
}

// behind lets the web nodes' answers to the client pass through the director, as
// nat needs it. Only those with the node's own source address do, so that direct
// routing works beside it.
func (f *farm) behind() {
	f.t.Helper()
	for i, h := range f.nodes {
		h.Run("ip", "rule", "add", "from", fmt.Sprintf("192.168.0.%d", 101+i), "to", "192.168.0.1", "table", "100")
		h.Run("ip", "route", "add", "192.168.0.1/32", "via", "192.168.0.103", "table", "100")
		h.Run("ip", "-6", "rule", "add", "from", fmt.Sprintf("fd00::%d", 101+i), "to", "fd00::1", "table", "100")
		h.Run("ip", "-6", "route", "add", "fd00::1/128", "via", "fd00::103", "dev", "eth0", "table", "100")
		h.SetSysctl("net.ipv4.conf.all.accept_redirects", "0")
		h.SetSysctl("net.ipv4.conf.eth0.accept_redirects", "0")
		h.SetSysctl("net.ipv6.conf.eth0.accept_redirects", "0")
	}
}

// target is host and port as in a URL and in ipvsadm's output.
func target(addr string, port uint16) string {
	return netip.AddrPortFrom(netip.MustParseAddr(addr), port).String()
}

// drFarm is a farm with the tutorial's web servers behind direct routing.
func drFarm(t *testing.T, nodes int) (*farm, []*lab.Web) {
	t.Helper()
	f := newFarm(t, nodes)
	webs := f.webs()
	f.setup("dr", vip4)
	return f, webs
}
