package keepalived

import "testing"

func TestRoutesAndRules(t *testing.T) {
	block := func(name, lines string) string { return name + " {\n" + lines + "\n}\n" }
	v4, v6 := block("virtual_ipaddress", "192.0.2.10/24\n192.0.2.11/24"), block("virtual_ipaddress_excluded", "2001:db8::10/64")
	routes := func(lines string) string { return block("virtual_routes", lines) }
	rules := func(lines string) string { return block("virtual_rules", lines) }
	for _, c := range []keyword{
		{
			name: "keepalived's words",
			conf: v4 + routes("default gw 192.0.2.1\n10.0.0.0/8 oif eth1 priority 5 scope universe\nblackhole 10.1.0.0/16\nany dev gw"),
			want: `routes = ["default via 192.0.2.1", "10.0.0.0/8 dev eth1 metric 5 scope global", "blackhole 10.1.0.0/16", "default dev gw"]`,
		},
		{
			name: "at the address that it names",
			conf: v4 + routes("src 192.0.2.11 to 10.0.0.0/8 via 192.0.2.1") + rules("from 192.0.2.11/32 table 7"),
			want: `address = "192.0.2.11/24"` + "\n" + `routes = ["src 192.0.2.11 to 10.0.0.0/8 via 192.0.2.1"]` + "\n" +
				`rules = ["from 192.0.2.11/32 table 7"]`,
			not: "address = \"192.0.2.10/24\"\ninterface = \"eth0\"\nr",
		},
		{name: "IPv6", conf: v6 + routes("default6 via inet6 fe80::1 dev eth0"), want: `routes = ["default via fe80::1 dev eth0"]`},
		{
			name: "IPv4 at an IPv6 address", conf: v6 + routes("default dev eth1") + rules("fwmark 1 table 7\nfrom all table 8"),
			want: `routes = ["0.0.0.0/0 dev eth1"]` + "\n" + `rules = ["from 0.0.0.0/0 fwmark 1 table 7", "from 0.0.0.0/0 table 8"]`,
		},
		{name: "IPv6 at an IPv4 address", conf: v4 + rules("inet6 fwmark 1 table 7"), want: `rules = ["from ::/0 fwmark 1 table 7"]`},
		{name: "no_track", conf: v4 + rules("to 10.0.0.0/8 table 1 no_track"), want: `rules = ["to 10.0.0.0/8 table 1"]`, told: "no_track"},
		{
			name: "protocol", conf: v4 + routes("10.0.0.0/8 dev eth1 proto bird"),
			want: `routes = ["10.0.0.0/8 dev eth1"]`, lost: []string{"proto bird"},
		},
		{
			name: "not supported",
			conf: v4 + routes("10.0.0.0/8 via 192.0.2.1 or 192.0.2.2\n10.1.0.0/16 dev eth1") + rules("to 10.0.0.1 table small"),
			want: `routes = ["10.1.0.0/16 dev eth1"]` + "\n# not in routes: 10.0.0.0/8 via 192.0.2.1 or 192.0.2.2", not: "rules",
			lost: []string{`"or" is not known`, "rt_tables"},
		},
		{name: "no address", conf: routes("default via 192.0.2.9"), want: `routes = ["default via 192.0.2.9"]`, told: "belong to a VIP"},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.run(t, block("vrrp_instance VI", "interface eth0\nunicast_src_ip 192.0.2.3\n"+block("unicast_peer", "192.0.2.4")+c.conf))
		})
	}
}
