package firewall

import (
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/table"
)

const markedPorts = `virtual = [{ name = "web", address = "192.0.2.10:80,5000-5999", protocol = ["udp", "tcp"], fwmark = 1, real = ["192.0.2.1"] }]`

func TestRulesOpenMarkedPorts(t *testing.T) {
	for format, want := range map[Format]string{
		UFW:       "ufw allow proto udp to 192.0.2.10 port 5000:5999",
		Firewalld: "port port=5000-5999 protocol=udp",
		Iptables:  "-d 192.0.2.10 -p udp --dport 5000:5999 -j ACCEPT",
		Nftables:  "ip daddr 192.0.2.10 udp dport 5000-5999 accept",
	} {
		if got := new(ruleset).rules(mustParse(t, markedPorts), format); !strings.Contains(got, want) {
			t.Errorf("got\n%swant %s", got, want)
		}
	}
}

func TestInspectTriesEachMarkedPort(t *testing.T) {
	isOpen := func(t *trial) truth { return truthOf(t.dstPort != 5000 || t.protocol != table.TCP) }
	rules := stateful(rule{isOpen, decide(verdict{outcome: accepted})})
	rules.helped = true
	got := inspect(mustParse(t, markedPorts), rules, &network{}, false).Problems
	if len(got) != 1 || !strings.Contains(got[0].Reason, "192.0.2.10:5000-5999/tcp") {
		t.Errorf("got %+v, want only the closed range", got)
	}
}

func TestICMPIsOnlyForMarkedVIPs(t *testing.T) {
	cfg := mustParse(t, strings.Replace(markedPorts, "192.0.2.10", "192.0.2.10-192.0.2.11", 1))
	rules := stateful(when(stateInvalid, dropped), when(^state(0), accepted))
	var own []string
	for _, c := range tableFor(table.IPv4, analyze(cfg, rules, &network{}).services, false).Chains {
		for _, r := range c.Rules {
			own = append(own, r.Comment)
		}
	}
	printed := strings.Split(new(ruleset).rules(cfg, Nftables), "\n")
	got := slices.DeleteFunc(append(own, printed...), func(line string) bool {
		return !strings.Contains(line, "untrack ICMP") && !strings.Contains(line, "icmp type")
	})
	want := []string{
		"192.0.2.10: untrack ICMP for the path MTU",
		"192.0.2.11: untrack ICMP for the path MTU",
		"insert rule inet filter input ip daddr 192.0.2.10 icmp type 3 icmp code 4 accept",
		"insert rule inet filter input ip daddr 192.0.2.11 icmp type 3 icmp code 4 accept",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestMarkedTCPIsHelpedBesideUDP: only TCP needs our rule for invalid packets, wherever the file has it.
func TestMarkedTCPIsHelpedBesideUDP(t *testing.T) {
	rules := stateful(when(stateInvalid, dropped), when(^state(0), accepted))
	if s := analyze(mustParse(t, markedPorts), rules, &network{}).services[0]; !s.untrack {
		t.Errorf("got no rule for %+v, want one for TCP", s.request)
	}
}
