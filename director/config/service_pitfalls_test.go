package config

import (
	"strings"
	"testing"
)

func TestPitfalls(t *testing.T) {
	const (
		two    = "real = [\"192.0.2.11\", \"192.0.2.12\"]\n"
		db     = "[[virtual]]\naddress = \"192.0.2.10:3306\"\n" + two
		syslog = "[[virtual]]\naddress = \"192.0.2.10:514\"\nprotocol = \"udp\"\none_packet = true\ncheck = { type = \"on\" }\n"
		sftp   = "[[virtual]]\naddress = \"192.0.2.10:2222\"\nforward = \"nat\"\nreal = [\"192.0.2.11:22\"]\n"
		web6   = "[[virtual]]\naddress = \"[2001:db8::10]:80\"\nforward = \"tun\"\n"
		sticky = "[cluster]\nname = \"lb1\"\njoin = [\"192.0.2.3\", \"192.0.2.4\"]\n" +
			"[[virtual]]\naddress = \"192.0.2.10:80\"\npersistence = \"30m\"\n"
		cluster = "[cluster]\nname = \"lb1\"\njoin = [\"192.0.2.3\", \"192.0.2.4\"]\n[[cluster.track]]\nprocess = \"nginx\"\n" +
			"[[vip]]\naddress = \"192.0.2.10/24\"\ninterface = \"eth0\"\n[cluster.hooks]\n"
	)
	for _, tt := range []struct{ name, file, want string }{
		{"connect to MySQL", db, "1: check: MariaDB and MySQL"},
		{"its own check", db + `check = { type = "mysql" }`, ""},
		{"connect to another port", db + `check = { port = 9200 }`, ""},
		{"connect as the second check", db + `check = [{ type = "http", port = 9200 }, { type = "connect" }]`, "1: check: MariaDB"},
		{"SSH with snat", sftp + "snat = true", "1: snat: OpenSSH"},
		{"SSH without snat", sftp, ""},
		{"one_packet with the default scheduler", syslog + two, ""},
		{"one_packet", syslog + two + `scheduler = "wlc"`, `1: one_packet: it leaves no connections for scheduler "wlc"`},
		{"one_packet in turn", syslog + two + `scheduler = "wrr"`, ""},
		{"one_packet to one server", syslog + `real = ["192.0.2.11"]`, ""},
		{"one_packet beside TCP", strings.Replace(syslog, `"udp"`, `["udp", "tcp"]`, 1) + two + `scheduler = "wrr"`, ""},
		{"persistent on the directors", sticky + `real = ["192.0.2.3", "192.0.2.4"]`, "4: persistence: a real server is a director"},
		{"persistent on others", sticky + two, ""},
		{"IPv6 in IPv4", web6 + `real = ["192.0.2.11"]`, "4: address: an IPv4 real server"},
		{"IPv6 in IPv6", web6 + `real = ["2001:db8::11"]`, ""},
		{"tracked and stopped", cluster + `standby = ["/usr/bin/systemctl", "stop", "nginx.service"]`, "4: process: the standby hook"},
		{"by an init script", cluster + `standby = ["/etc/init.d/nginx", "stop"]`, "4: process: the standby hook"},
		{"tracked and reloaded", cluster + `standby = ["/usr/bin/systemctl", "reload", "nginx.service"]`, ""},
		{"another program is stopped", cluster + `standby = ["/usr/bin/systemctl", "stop", "nginx-exporter"]`, ""},
	} {
		_, warnings := mustParse(t, tt.file)
		if tt.want == "" && len(warnings) > 0 || tt.want != "" && (len(warnings) != 1 || !strings.Contains(warnings[0].String(), ":"+tt.want)) {
			t.Errorf("%s: warnings %q, want %q", tt.name, warnings, tt.want)
		}
	}
}
