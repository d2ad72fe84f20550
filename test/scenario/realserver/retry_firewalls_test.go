package realserver

import "testing"

// TestRetryBesideFirewalls: the filter works beside ufw and the rules of nftables.service, and outlives their reloads.
func TestRetryBesideFirewalls(t *testing.T) {
	const loadRules = `nft -f - <<END
flush ruleset
table inet filter {
	chain input {
		type filter hook input priority filter; policy drop;
		ct state established,related accept
		meta l4proto ipv6-icmp accept
		tcp dport { 80, 113 } accept
	}
}
END`
	for name, firewall := range map[string]struct{ start, reload string }{
		"ufw":      {"ufw logging off; ufw allow 80,113/tcp; ufw --force enable", "ufw reload"},
		"nftables": {loadRules, loadRules},
	} {
		t.Run(name, func(t *testing.T) {
			n := newRetryNode(t)
			saved := t.TempDir()
			n.Run("cp", "-a", "/etc/ufw", saved)
			defer n.Run("cp", "-a", saved+"/ufw", "/etc") // other tests share the machine
			n.sh(firewall.start)
			before := n.sh("nft --stateless list ruleset")
			setUpBothVIPs(n.Host, "--retry", "80")
			if got := n.sh("nft --stateless list ruleset"); got != before {
				t.Errorf("setup has changed the rules: got\n%swant\n%s", got, before)
			}
			n.sh(firewall.reload)
			expect(t, n.client, refused, 113, bothVIPs...)
			expect(t, n.client, waits, 80, bothVIPs...)
			n.expectNote(false)
			n.Web(":80", "web")
			expect(t, n.client, connects, 80, bothVIPs...)
		})
	}
}
