package realserver

import (
	"net/netip"
	"testing"
)

func TestPortRulesOnNodeWithoutVIP(t *testing.T) {
	const (
		forVIP = "-A PREROUTING -d 192.168.0.105/32 -p tcp "
		https  = forVIP + "-m tcp --dport 443 -j REDIRECT --to-ports 8443\n"
		http   = forVIP + "-m tcp --dport 80 -j DNAT --to-destination 192.168.0.101:8080\n"
	)
	goal := mustGoal(t, Options{VIPs: []string{"192.168.0.105"}})
	for _, c := range []struct {
		name, listing      string
		ports              []uint16
		isQuiet, wantFault bool
	}{
		{"a port lacks a rule", https, []uint16{80, 8443}, true, true},
		{"the rule keeps its port", forVIP + "--dport 443 -j REDIRECT", []uint16{80, 443}, true, true},
		{"nftables", "ip daddr 192.168.0.105 tcp dport 443 redirect to :8443", []uint16{80, 8443}, true, true},
		{"a rule for UDP", "ip daddr 192.168.0.105 udp dport 53 redirect", []uint16{53}, true, true},
		{"a similar port", http, []uint16{808, 8080}, true, true},
		{"no server", https, nil, true, true},
		{"no sysctls", https, []uint16{80, 8443}, false, false},
		{"each server has a rule", https + http, []uint16{22, 8080, 8443}, true, false},
		{"an exporter", http, []uint16{8080, 9100}, true, false},
		{"a port lacks a rule beside an exporter", https, []uint16{80, 8443, 9100}, true, true},
		{"a list of ports", forVIP + "-m multiport --dports 80,443 -j REDIRECT", []uint16{80, 443}, true, false},
		{"a rule for all ports", https + forVIP + "-j REDIRECT", []uint16{80, 8443}, true, false},
		{"a range", forVIP + "-m tcp --dport 8080:8090 -j REDIRECT", []uint16{8080, 8081, 8090}, true, false},
		{"a range in a list", forVIP + "-m multiport --dports 80,8080:8090 -j REDIRECT", []uint16{80, 8081}, true, false},
		{"a range of nftables", "ip daddr 192.168.0.105 tcp dport { 80, 8080-8090 } redirect", []uint16{80, 8081}, true, false},
		{"a port beside the range", forVIP + "-m tcp --dport 8080:8090 -j REDIRECT", []uint16{8081, 8091}, true, true},
		{"a range of source ports", forVIP + "-m tcp --sport 1024:65535 --dport 80 -j REDIRECT", []uint16{80, 8081}, true, true},
		{"all ports but one", forVIP + "-m tcp ! --dport 22 -j REDIRECT", []uint16{80}, true, false},
		{"any address", "-A PREROUTING -p tcp -m tcp --dport 80 -j REDIRECT", []uint16{80, 9100}, true, false},
	} {
		have := newFake().withEthernet().state
		if c.isQuiet {
			setARPSysctls(have)
		}
		var rules ruleset
		rules.parse("iptables", c.listing)
		d := newDiagnosis(have, goal.VIPs[0], func() ruleset { return rules })
		for _, port := range c.ports {
			d.sockets = append(d.sockets, Socket{"tcp", netip.AddrPortFrom(netip.IPv4Unspecified(), port)})
		}
		d.run(goal, desiredFor(goal, d.have).Addrs)
		if hasFault := len(d.faults) > 0; hasFault != c.wantFault {
			t.Errorf("%s: faults %+v, want one: %v", c.name, d.faults, c.wantFault)
		}
	}
}
