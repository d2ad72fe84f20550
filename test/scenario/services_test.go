package scenario

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

const (
	web1, web2, web3 = "192.168.0.101", "192.168.0.102", "192.168.0.104"
	sorryLine        = "-a -t 192.168.0.105:80 -r 127.0.0.1:80 -g -w 1"
)

const (
	echoService = `address = "192.168.0.105:7"`
	listedVIP   = "[[vip]]\naddress = \"192.168.0.105/32\"\ninterface = \"eth0\"\n"
)

// withMulticast lets a test fill the tables of the directors by multicast.
const withMulticast = "[cluster.sync]\nmulticast = true\n"

// pairFile is a virtual service with the first two web nodes.
func pairFile(keys string, ipv6 bool) string {
	address, reals := target(farm.VIP4, 80), `{ address = "192.168.0.101" }, { address = "192.168.0.102" }`
	if ipv6 {
		address, reals = target(farm.VIP6, 80), `{ address = "fd00::101" }, { address = "fd00::102" }`
	}
	if !strings.Contains(keys, "fwmark") {
		keys += fmt.Sprintf("\naddress = %q", address)
	}
	return fmt.Sprintf("[[virtual]]\nname = \"web\"\n%s\nreal = [%s]\n", keys, reals)
}

// onBothNodes is a virtual service with the first two web nodes, which count as up.
func onBothNodes(name, keys string) string {
	reals := `{ address = "192.168.0.101" }, { address = "192.168.0.102" }`
	if strings.Contains(keys, farm.VIP6) || strings.Contains(keys, "ipv6") {
		reals = `{ address = "fd00::101" }, { address = "fd00::102" }`
	}
	return fmt.Sprintf("[[virtual]]\nname = %q\n%s\ncheck = { type = \"on\" }\nreal = [%s]\n", name, keys, reals)
}

// target is host and port as in a URL and in ipvsadm's output.
func target(addr string, port uint16) string {
	return netip.AddrPortFrom(netip.MustParseAddr(addr), port).String()
}
