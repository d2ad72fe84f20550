package firewall

import (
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

// TestMarkedTCPIsHelpedBesideUDP: only TCP needs our rule for invalid packets, wherever the file has it.
func TestMarkedTCPIsHelpedBesideUDP(t *testing.T) {
	rules := stateful(when(stateInvalid, dropped), when(^state(0), accepted))
	if s := analyze(mustParse(t, markedPorts), rules, &network{}).services[0]; !s.untrack {
		t.Errorf("got no rule for %+v, want one for TCP", s.request)
	}
}
