package realserver

import (
	"strings"
	"testing"
)

// TestNodeRulesOfNftables checks the property of TestNodeProperty with rules in nftables.
func TestNodeRulesOfNftables(t *testing.T) {
	const onCard = "ip addr add $VIP/32 dev eth0; "
	for name, rules := range map[string]string{
		"arptables": onCard + "arptables-nft -A INPUT -d ADDR -j DROP; arptables-nft -A OUTPUT -s ADDR -j mangle --mangle-ip-s $LAN.101",
		"iptables":  "iptables-nft -t nat -A PREROUTING -d ADDR -p tcp -j REDIRECT",
		"nft arp": onCard + `nft 'table arp t { chain i { type filter hook input priority 0; arp daddr ip ADDR drop; };
			chain o { type filter hook output priority 0; arp saddr ip ADDR arp saddr ip set $LAN.101; }; }'`,
		"nft set": `nft 'table inet t { set vips { type ipv4_addr; elements = { 192.0.2.1, 192.0.2.2, ADDR }; };
			chain p { type nat hook prerouting priority -100; ip daddr @vips tcp dport 80 redirect; }; }'`,
	} {
		for addr, want := range map[string]string{"$VIP": "working", "$LAN.10": "fault"} {
			t.Run(name+"/"+want, func(t *testing.T) {
				r := &nodeRecipe{method: "dr", card: "eth0", flags: []string{"--vip", "$VIP"}}
				r.add("ip addr add $LAN.101/24 dev eth0", "ip route add default via $LAN.1", strings.ReplaceAll(rules, "ADDR", addr))
				if got := newNodeTrial(t, r).judge(); got != want {
					t.Errorf("the node's class is %q, want %q", got, want)
				}
			})
		}
	}
}
