package scenario

import (
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// InIPv6 replaces the farm's IPv4 addresses by their likes.
func InIPv6(text string) string {
	text = regexp.MustCompile(`192\.168\.0\.(\d+):(\d+)`).ReplaceAllString(text, "[fd00::$1]:$2")
	return regexp.MustCompile(`192\.168\.0\.(\d+)`).ReplaceAllString(text, "fd00::$1")
}

func WatchedFile(l *farm.Director) string { return l.Path("watched") }
func HookFile(l *farm.Director) string    { return l.Path("hook") }

// WebBy returns a virtual service with one real server.
func WebBy(forward, real, more string) string {
	return fmt.Sprintf("[[virtual]]\nname = \"web\"\naddress = \"192.168.0.105:80\"\nforward = %q\nreal = [{ address = %q }]\n%s\n",
		forward, real, more)
}

var WebByDR, WebByNAT = WebBy("dr", "192.168.0.101", ""), WebBy("nat", "10.0.0.11", "")

const (
	SHFlags = "scheduler_flags = [\"sh-port\", \"sh-fallback\"]\nquiescent = true"
	MHFlags = "scheduler_flags = [\"mh-port\", \"mh-fallback\"]\nquiescent = true"

	ShortUDP = "[ipvs]\nudp_timeout = \"2s\"\n"
)

// tutorial is the set-up of Debian's tutorial: two web servers, round robin, a
// check every 2 s of a page for a text, and the director itself as fallback. The
// verbs are the VIP, the forwarding method, the addresses of the two web nodes
// and of the fallback.
const tutorial = `
[check]
type = "http"
request = "/ldirector.html"
receive = "Test Page"
interval = "2s"
timeout = "1s"

[[virtual]]
name = "web"
address = %q
scheduler = "rr"
forward = %q
fallback = { address = %q, forward = "dr" }
  [[virtual.real]]
  address = %q
  [[virtual.real]]
  address = %q
`

func TutorialFile(method string, ipv6 bool) string {
	if ipv6 {
		return fmt.Sprintf(tutorial, Target(farm.VIP6, 80), method, "[::1]:80", "fd00::101", "fd00::102")
	}
	return fmt.Sprintf(tutorial, Target(farm.VIP4, 80), method, "127.0.0.1:80", "192.168.0.101", "192.168.0.102")
}

// EachMode runs a test by every forwarding method: nat with IPv6 and the others with IPv4, or each with the other family.
func EachMode(t *testing.T, otherFamily bool, life func(t *testing.T, method string, ipv6 bool)) {
	for _, mode := range []struct {
		method string
		ipv6   bool
	}{{"dr", false}, {"nat", false}, {"tun", false}, {"dr", true}, {"nat", true}, {"tun", true}} {
		if other := mode.ipv6 != (mode.method == "nat"); other != otherFamily {
			continue
		}
		name := mode.method + "-ipv4"
		if mode.ipv6 {
			name = mode.method + "-ipv6"
		}
		t.Run(name, func(t *testing.T) { life(t, mode.method, mode.ipv6) })
	}
}

const LeaveAddresses = "manage_addresses = false"

const SorryKey = "fallback = { address = \"127.0.0.1\" }\n"

// PassChecks and FailChecks are what the check sees; clients are served all the same, so that
// each of their failures is the director's.
func PassChecks(webs ...*lab.Web) { pages(200, farm.TestBody, webs) }
func FailChecks(webs ...*lab.Web) { pages(503, "overloaded", webs) }

func pages(status int, body string, webs []*lab.Web) {
	for _, w := range webs {
		w.Page(farm.TestPage, status, body)
	}
}

// RealLine is the line of a real server in the table.
func RealLine(addr string, weight int) string {
	return fmt.Sprintf("-a -t 192.168.0.105:80 -r %s:80 -g -w %d", addr, weight)
}

const (
	Web1, Web2, Web3 = "192.168.0.101", "192.168.0.102", "192.168.0.104"
	SorryLine        = "-a -t 192.168.0.105:80 -r 127.0.0.1:80 -g -w 1"
)

const (
	EchoService = `address = "192.168.0.105:7"`
	ListedVIP   = "[[vip]]\naddress = \"192.168.0.105/32\"\ninterface = \"eth0\"\n"
)

// WithMulticast lets a test fill the tables of the directors by multicast.
const WithMulticast = "[cluster.sync]\nmulticast = true\n"

// PairFile is a virtual service with the first two web nodes.
func PairFile(keys string, ipv6 bool) string {
	address, reals := Target(farm.VIP4, 80), `{ address = "192.168.0.101" }, { address = "192.168.0.102" }`
	if ipv6 {
		address, reals = Target(farm.VIP6, 80), `{ address = "fd00::101" }, { address = "fd00::102" }`
	}
	if !strings.Contains(keys, "fwmark") {
		keys += fmt.Sprintf("\naddress = %q", address)
	}
	return fmt.Sprintf("[[virtual]]\nname = \"web\"\n%s\nreal = [%s]\n", keys, reals)
}

// OnBothNodes is a virtual service with the first two web nodes, which count as up.
func OnBothNodes(name, keys string) string {
	reals := `{ address = "192.168.0.101" }, { address = "192.168.0.102" }`
	if strings.Contains(keys, farm.VIP6) || strings.Contains(keys, "ipv6") {
		reals = `{ address = "fd00::101" }, { address = "fd00::102" }`
	}
	return fmt.Sprintf("[[virtual]]\nname = %q\n%s\ncheck = { type = \"on\" }\nreal = [%s]\n", name, keys, reals)
}

// Target is host and port as in a URL and in ipvsadm's output.
func Target(addr string, port uint16) string {
	return netip.AddrPortFrom(netip.MustParseAddr(addr), port).String()
}
