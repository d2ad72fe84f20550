package keepalived

import (
	"fmt"
	"strings"
	"testing"
)

func TestGroupWithNftablesIPVS(t *testing.T) {
	const (
		on     = "global_defs {\n nftables_ipvs\n}\n"
		web    = "192.0.2.10 443, 192.0.2.10 80"
		sticky = "protocol TCP\npersistence_timeout 600"
		split  = "each gets its own persistence"
	)
	group := func(name, entries, keys string) string {
		server := "192.0.2.101"
		if strings.Contains(entries, "::") {
			server = "2001:db8::101"
		}
		return fmt.Sprintf("virtual_server_group %s {\n%s\n}\nvirtual_server group %[1]s {\nlb_kind DR\n%[3]s\n"+
			"real_server %s 8080 {\nTCP_CHECK {\n}\n}\n}\n", name, strings.ReplaceAll(entries, ", ", "\n"), keys, server)
	}
	single := "virtual_server 192.0.2.10 80 {\nprotocol TCP\nreal_server 192.0.2.101 80 {\n}\n}\n"
	for _, c := range []keyword{
		{
			name: "two ports", conf: on + group("a", web, sticky+"\nsnmp_name shop"), not: "family",
			want: "name = \"shop\"\naddress = \"192.0.2.10:80,443\"\nfwmark = 1000\nport = 8080",
		},
		{
			name: "a port that the kernel ignores", conf: on + group("a", web, sticky+"\nlb_kind NAT"),
			want: "port = 8080\naddress = \"192.0.2.101\"", told: "only checks use port 8080",
		},
		{
			name: "the same in a group that is split", conf: on + group("a", web+", 192.0.2.11 80", sticky+"\nlb_kind NAT"),
			want: "port = 8080\naddress = \"192.0.2.101\"", not: `address = "192.0.2.101:`, lost: []string{split},
		},
		{
			name: "without nftables_ipvs, nat changes the port", conf: group("a", web, sticky+"\nlb_kind NAT"),
			want: `address = "192.0.2.101:8080"`,
		},
		{
			name: "a fallback's port that the kernel ignores",
			conf: on + group("a", web, sticky+"\nlb_kind NAT\nsorry_server 192.0.2.9 8081"),
			want: `fallback = { address = "192.0.2.9", forward = "nat" }`,
		},
		{
			name: "without persistence, nat changes the port", conf: on + group("a", web, "protocol TCP\nlb_kind NAT"),
			want: `address = "192.0.2.101:8080"`,
		},
		{name: "without nftables_ipvs", conf: group("a", web, sticky), want: `address = "192.0.2.10:443"`, not: "fwmark"},
		{name: "no group", conf: on + single, not: "fwmark"},
		{
			name: "ranges, IPv6 and UDP",
			conf: on + group("a", "2001:db8::10-12 53, 2001:db8::10-12 853", "protocol UDP\nops"),
			want: "address = \"[2001:db8::10-2001:db8::12]:53,853\"\nprotocol = \"udp\"\none_packet = true",
			lost: []string{"TCP_CHECK"},
		},
		{name: "ops with TCP", conf: on + group("a", web, "protocol TCP\nops"), lost: []string{"only with udp"}},
		{
			name: "keepalived's numbers, also after a group that is split",
			conf: "global_defs {\n nftables_ipvs\n nftables_ipvs_start_fwmark 50\n}\n" +
				group("a", "192.0.2.20 80, 192.0.2.22 80", "protocol TCP") + group("b", web, sticky),
			want: "fwmark = 51", not: "fwmark = 50",
		},
		{
			name: "the file has keepalived's numbers",
			conf: on + group("a", web, sticky) + group("b", "fwmark 1001", sticky) +
				"virtual_server fwmark 1000 {\nreal_server 192.0.2.101 80 {\n}\n}\n",
			want: "fwmark = 1002",
		},
		{name: "FTP", conf: on + group("a", "192.0.2.10-11 21", sticky), not: "fwmark"},
		{
			name: "checks without a port", conf: on + strings.ReplaceAll(group("a", web, sticky), " 8080", " 0"),
			want: "fwmark = 1000", not: "ping",
		},
		{name: "other ports", conf: on + group("a", web+", 192.0.2.11 80", sticky), not: "fwmark", lost: []string{split}},
		{name: "all ports", conf: on + group("a", "192.0.2.10", sticky), not: "fwmark", lost: []string{split}},
		{name: "too many", conf: on + group("a", "10.0.0.1-10.0.4.1 80", sticky), not: "fwmark", lost: []string{split}},
		{name: "a bad entry", conf: on + group("a", "host 80", sticky), not: "fwmark", lost: []string{split}},
		{name: "a mark in the group", conf: on + group("a", web+", fwmark 5", sticky), want: "fwmark = 5", not: "fwmark = 1000"},
		{name: "an empty group", conf: on + single + group("a", "", sticky), lost: []string{"has no address"}},
		{name: "a port is taken", conf: on + single + group("a", web, sticky), not: "fwmark", lost: []string{split}},
		{name: "a port is taken later", conf: on + group("a", web, sticky) + single, lost: []string{"the same as in line"}},
	} {
		t.Run(c.name, func(t *testing.T) { c.run(t, c.conf) })
	}
}
