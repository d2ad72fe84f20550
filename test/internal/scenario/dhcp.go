package scenario

import (
	"net"
	"net/netip"
	"path/filepath"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// The client's host is also the gateway, and the outside world has these addresses on it.
const (
	Gateway4, Gateway6 = "192.168.0.1", "fd00::1"
	Outside4, Outside6 = "198.51.100.1", "2001:db8:f::1"

	PrefixedVIPs = `
[[vip]]
address = "192.168.0.105/24"
interface = "eth0"
[[vip]]
address = "192.168.0.106/24"
interface = "eth0"
[[vip]]
address = "fd00::105/64"
interface = "eth0"
`
)

// IPBatch runs commands of ip, separated by semicolons, without any pause between them. Each must succeed.
func IPBatch(h *lab.Host, commands string) {
	h.Run("sh", "-c", `echo "$0" | tr ';' '\n' | ip -batch -`, commands)
}

// SourceFor returns the address from which a host connects to another, or "" if it has no route.
func SourceFor(h *lab.Host, to string) string {
	c, err := h.Dial("udp", net.JoinHostPort(to, "9"), time.Second)
	if err != nil {
		return ""
	}
	defer c.Close()
	return netip.MustParseAddrPort(c.LocalAddr().String()).Addr().String()
}

// DHCPServer starts dnsmasq on the client's host. Each of hosts is a client and its address, as in dnsmasq's --dhcp-host.
func DHCPServer(f *farm.Network, hosts ...string) {
	dir := f.T.TempDir()
	args := []string{
		"dnsmasq", "-k", "-C", "/dev/null", "-p0", "-u", "root", "-x", filepath.Join(dir, "dnsmasq.pid"), "--no-ping",
		"-l", filepath.Join(dir, "leases"), "-F", "192.168.0.110,192.168.0.120,1h", "--dhcp-authoritative",
	}
	for _, h := range hosts {
		args = append(args, "-G", h)
	}
	f.Client.Start(args...)
}

func DHClient(l *farm.Director, args ...string) *lab.Proc {
	files := []string{"dhclient", "-4", "-d", "-pf", l.Path("dhclient.pid"), "-lf", l.Path("lease"), "eth0"}
	return l.Host.Start(append(files, args...)...)
}
