package realserver

import (
	"net/netip"
	"slices"
	"testing"
)

func TestFirewallRules(t *testing.T) {
	drops, hides, redirects := []effect{dropsARPQuestions}, []effect{hidesARPSender}, []effect{redirectsPackets}
	const set = "table ip t {\n set v {\n type ipv4_addr\n elements = { 192.0.2.7,\n 192.0.2.1 }\n }\n"
	for _, c := range []struct {
		program, listing string
		want             []effect
	}{
		{"arptables", "Chain INPUT (policy ACCEPT)\n-j DROP -d 192.0.2.1", drops},
		{"arptables", "-A INPUT -j DROP -d 192.0.2.10", nil},
		{"arptables", "-A INPUT -j DROP ! -d 192.0.2.1", nil},
		{"arptables", "-A INPUT -j ACCEPT -d 192.0.2.1", nil},
		{"arptables", "-A INPUT -j DROP -s 192.0.2.1", nil},
		{"arptables", "-A OUTPUT -j DROP -d 192.0.2.1", nil},
		{"arptables", "-A OUTPUT -j mangle -s 192.0.2.1 --mangle-ip-s 192.0.2.7", hides},
		{"arptables", "-A OUTPUT -j mangle -s 192.0.2.7 --mangle-ip-s 192.0.2.1", nil},
		{"iptables", "-A PREROUTING -d 192.0.2.0/28 -j REDIRECT", redirects},
		{"iptables", "-A OUTPUT -d 192.0.2.1/32 -j REDIRECT", nil},
		{"iptables", "-A INPUT -d 192.0.2.1/32 -j DROP", nil},
		{"iptables", "-A DOCKER -p tcp -j DNAT --to-destination 172.17.0.2:80", nil},
		{"iptables", `-A INPUT -d 192.0.2.1/32 -m comment --comment "no redirect here" -j ACCEPT`, nil},
		{"iptables", "-A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER\n-A DOCKER -d 192.0.2.1/32 -j DNAT", nil},
		{"iptables", "-A C -d 192.0.2.1/32 -j DNAT\n-A B -g C\n-A A -j B\n-A PREROUTING -m addrtype --dst-type LOCAL -j A", nil},
		{"iptables", "-A PREROUTING -m addrtype ! --dst-type LOCAL -j A\n-A A -j B\n-A B -d 192.0.2.1/32 -j DNAT", redirects},
		{"iptables", "-A A -m addrtype --dst-type LOCAL -j B\n-A A -j C\n-A C -d 192.0.2.1/32 -j DNAT", redirects},
		{"iptables", "-A PREROUTING -d 192.0.2.1/32 -m addrtype --dst-type LOCAL -j REDIRECT", nil},
		{"nft", "chain b {\nip daddr 192.0.2.1 redirect\n}\nchain a {\ngoto b\n}\nchain pre {\nfib daddr type local jump a", nil},
		{"iptables", "-A PREROUTING -j WEB\n-A WEB -d 192.0.2.1/32 -j DNAT", redirects},
		{"nft", "chain DOCKER {\nip daddr 192.0.2.1 dnat to 172.17.0.2\n}\nchain pre {\nfib daddr type local counter jump DOCKER", nil},
		{"iptables", "-A PREROUTING -p tcp -m multiport --dports 80,443 -j REDIRECT", redirects},
		{"iptables", "-A PREROUTING -p tcp -m tcp --dport 80 -j REDIRECT --to-ports 80", redirects},
		{"iptables", "-A PREROUTING -p tcp -m tcp --dport 443 -j REDIRECT --to-ports 8443", nil},
		{"iptables", "-A PREROUTING -i docker0 -p udp -m udp --dport 53 -j REDIRECT", nil},
		{"ip6tables", "-A PREROUTING -p tcp -m tcp --dport 80 -j REDIRECT", nil},
		{"nft", "table inet t {\ntype nat hook prerouting\ntcp dport { 80, 443 } counter redirect", redirects},
		{"nft", "table ip6 t {\ntype nat hook prerouting\ntcp dport 80 redirect", nil},
		{"nft", "table ip t {\ntype nat hook output\ntcp dport 80 redirect", nil},
		{"nft", "arp daddr ip { 192.0.2.1, 192.0.2.7 } drop", drops},
		{"nft", "arp saddr ip 192.0.2.1 arp saddr ip set 192.0.2.7", hides},
		{"nft", "ip daddr != 192.0.2.1 redirect", nil},
		{"nft", "type nat hook output priority 0;\nip daddr 192.0.2.1 redirect", nil},
		{"nft", set + "ip daddr @v redirect", redirects},
		{"nft", set + "}\ntable ip other {\nip daddr @v redirect", nil},
	} {
		var r ruleset
		r.parse(c.program, c.listing)
		got := filter(slices.Concat(drops, hides, redirects), func(e effect) bool { return r.find(e, netip.MustParseAddr("192.0.2.1")) != "" })
		if !slices.Equal(got, c.want) {
			t.Errorf("%q: effects %v, want %v", c.listing, got, c.want)
		}
	}
}

func TestMarksBelowJumpForLocalAddresses(t *testing.T) {
	var r ruleset
	r.parse("iptables", "-A PREROUTING -m addrtype --dst-type LOCAL -j A\n-A A -j B\n-A B -j CONNMARK --set-xmark 0x7")
	if !r.setsMarks {
		t.Error("the rule that sets a mark doesn't count")
	}
}

func TestNeighborDiscoveryRules(t *testing.T) {
	const input, output = "type filter hook input\n", "type filter hook output\n"
	const own = output + "ip6 saddr fd00::1 icmpv6 type nd-neighbor-solicit drop\n"
	for listing, want := range map[string]bool{
		own: false,
		own + input + "icmpv6 type nd-neighbor-solicit icmpv6 taddr fd00::1 drop":                 true,
		own + input + "icmpv6 type nd-neighbor-solicit ip6 daddr fd00::1 drop":                    false,
		output + "ip6 saddr fd00::1 icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } drop": true,
	} {
		var r ruleset
		r.parse("nft", listing)
		d := newDiagnosis(State{}, VIP{netip.MustParseAddr("fd00::1"), DR}, func() ruleset { return r })
		if got := d.discoveryIsFiltered(); got != want {
			t.Errorf("%q hides the VIP: %v, want %v", listing, got, want)
		}
	}
}

func TestReadFirewall(t *testing.T) {
	const arp, redirect = "-j DROP -d 192.0.2.1", "-A PREROUTING -d 192.0.2.1/32 -j REDIRECT"
	const nft = "ip daddr 192.0.2.1 redirect"
	const anyAddress = "-A PREROUTING -p tcp -m tcp --dport 80 -j REDIRECT"
	for _, c := range []struct {
		name             string
		machine          fakeMachine
		command, listing string
		want, wantUnread string
	}{
		{name: "no programs"},
		{name: "iptables", command: "iptables-legacy-save", listing: redirect, want: "iptables-legacy: " + redirect},
		{name: "another IP version", command: "ip6tables-nft-save", listing: anyAddress},
		{name: "nft", command: "nft --stateless list ruleset", listing: nft, want: "nft: " + nft},
		{
			name: "not root", machine: fakeMachine{isUser: true}, command: "iptables-save", listing: redirect,
			wantUnread: "run this command as root to check the firewall's rules",
		},
		{name: "the listing would create the ARP table", command: "arptables-legacy -L -n", listing: arp},
		{
			name: "arptables-legacy", machine: fakeMachine{hasARPTables: true}, command: "arptables-legacy -L -n", listing: arp,
			want: "arptables-legacy: " + arp,
		},
		{name: "arptables", machine: fakeMachine{hasARPTables: true}, command: "arptables -L -n", listing: arp, want: "arptables: " + arp},
		{name: "no arptables", machine: fakeMachine{hasARPTables: true}, wantUnread: "install arptables to check the firewall's rules"},
	} {
		c.machine.listings = map[string]string{c.command: c.listing}
		r := State{machine: &c.machine}.readFirewall()
		vip := netip.MustParseAddr("192.0.2.1")
		if got := r.find(redirectsPackets, vip) + r.find(dropsARPQuestions, vip); got != c.want {
			t.Errorf("%s: rule %q, want %q", c.name, got, c.want)
		}
		if r.unread != c.wantUnread {
			t.Errorf("%s: unread %q, want %q", c.name, r.unread, c.wantUnread)
		}
	}
}
