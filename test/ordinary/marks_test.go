package ordinary

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/test/lab"
)

// alsoMarked names the set-ups that go through all chores a second time, with their ports behind one firewall mark.
// The values are the samples of that form.
var alsoMarked = map[string]string{
	"dr":          "replace-server",
	"ipv6-nat":    "firewall-reload",
	"udp":         "flapping-check",
	"persistence": "failover-and-back dead-server",
	"one-writer":  "drain",
	"discovery":   "add-server",
	"snat":        "replace-vip",
}

func markedSetups() (list []setup) {
	for _, s := range setups {
		if sample, ok := alsoMarked[s.name]; ok {
			s.name, s.sample = "marked-"+s.name, sample
			s.marked, s.ldirectord = true, ""
			list = append(list, s)
		}
	}
	return list
}

// markedMatches is [testFarm.matches] for a marked set-up.
func (f *testFarm) markedMatches(vip string) []string {
	address := hostPort(vip, webPort)
	for _, port := range slices.Concat(f.ports()[1:], []int{httpsPort}) {
		address += fmt.Sprint(",", port)
	}
	mark := int(netip.MustParseAddr(vip).As16()[15]) + 1000
	web := fmt.Sprintf("address = %q\nfwmark = %d", address, mark)
	if f.udp {
		web += "\nprotocol = [\"tcp\", \"udp\"]"
	}
	if !f.phones {
		return []string{web}
	}
	return []string{web, fmt.Sprint(f.phoneService(vip), "\nfwmark = ", mark+1000)}
}

// alsoServe gives the program that users visit another port.
func (s *server) alsoServe(port int) {
	web := s.Web(hostPort("", port), s.Name)
	stop, start := s.stop, s.start
	s.stop = func() { stop(); web.Close() }
	s.start = func() { start(); web.Reopen() }
}

// startHTTPSClient visits the second port of a marked set-up. The result stops and judges that client.
func (f *testFarm) startHTTPSClient() (expectServed func()) {
	if !f.marked {
		return func() {}
	}
	load := f.client.Load("http://"+hostPort(f.vip, httpsPort), lab.Every(f.pace))
	return func() {
		f.t.Helper()
		f.expectLoss(load.Stop(), f.outage)
	}
}
