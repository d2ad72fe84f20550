package config

import (
	"net/netip"
	"strings"
	"testing"
)

// TestUnservable has each kind of file that loads but can't serve, and beside it what just works.
func TestUnservable(t *testing.T) {
	const (
		web    = "[[virtual]]\naddress = \"192.0.2.10:80\"\n"
		web6   = "[[virtual]]\naddress = \"[2001:db8::10]:80\"\n"
		ftp    = "[[virtual]]\naddress = \"192.0.2.10:21\"\n"
		nat    = "forward = \"nat\"\n"
		sticky = "persistence = \"5m\"\n"
		subnet = "[[vip]]\naddress = \"192.0.2.10/25\"\ninterface = \"eth0\""
		sorry  = "fallback = { address = \"192.0.2.20\" }\n"
	)
	real := func(addr string, more ...string) string {
		return "[[virtual.real]]\naddress = \"" + addr + "\"\n" + strings.Join(append(more, ""), "\n")
	}
	virtual := func(addr string) string { return "[[virtual]]\naddress = \"" + addr + "\"\n" }
	one := real("192.0.2.11")
	for _, tt := range []struct{ name, file, want string }{
		{"weights 0", web + real("192.0.2.11", "weight = 0") + real("192.0.2.12", "weight = 0"), ":1: weight: all real servers have weight 0"},
		{"0 percent", web + real("192.0.2.11", `weight = "0%"`), ":1: weight: all real"},
		{"one weight 0", web + one + real("192.0.2.12", "weight = 0"), ""},
		{"weights 0 and a fallback", web + sorry + real("192.0.2.11", "weight = 0"), ""},
		{"weights 0 and discovery", web + "discover = { file = \"/run/list.json\" }\n" + real("192.0.2.11", "weight = 0"), ""},
		{"min_up", web + sorry + "min_up = 2\n" + one + real("192.0.2.12", "weight = 0"), ":1: min_up: 2 is more"},
		{"min_up fits", web + sorry + "min_up = 2\n" + one + real("192.0.2.12"), ""},
		{"off", web + "check = { type = \"off\" }\n" + real("192.0.2.11", "weight = 0"), ""},

		{"itself", web + real("192.0.2.10"), ":3: address: 192.0.2.10:80 is this virtual service itself"},
		{"itself by IPv6", web6 + real("2001:db8::10"), ":3: address: [2001:db8::10]:80 is this virtual service itself"},
		{"itself as fallback", web + "fallback = { address = \"192.0.2.10\" }\n" + one, ":1: fallback: 192.0.2.10:80 is this"},
		{"another port of the VIP", web + nat + real("192.0.2.10:8080"), ""},
		{"chain", web + nat + real("192.0.2.9") + virtual("192.0.2.9:80") + one, ":4: address: 192.0.2.9:80 is the virtual service"},
		{"nat to loopback", web + nat + real("127.0.0.1:8080"), ":4: address: the kernel drops"},
		{"nat to loopback by IPv6", web6 + nat + real("::1"), ":4: address: the kernel drops"},
		{"nat to a loopback fallback", web + "fallback = { address = \"127.0.0.1:81\", forward = \"nat\" }\n" + one, ":1: fallback: the kernel drops"},
		{"dr to loopback", web + real("127.0.0.1"), ""},
		{"loopback VIP", virtual("127.0.0.1:80") + nat + one + real("192.0.2.12"), ":1: address: no other machine reaches"},
		{"all on loopback", virtual("127.0.0.1:80") + nat + real("127.0.0.1:8080"), ""},

		{"broadcast of this machine", virtual("10.0.0.255:80") + one, ":1: address: in 10.0.0.0/24, 10.0.0.255 is the network's broadcast"},
		{"network of a [[vip]]", web + real("192.0.2.0") + subnet, ":3: address: in 192.0.2.0/25"},
		{"255 in a larger subnet", virtual("10.1.0.255:80") + one, ""},

		{
			"check of the VIP", web + real("192.0.2.11", `check = { address = "192.0.2.10" }`),
			":3: check: it connects to the virtual service itself",
		},
		{"check through the VIP", web + "check = { path = \"vip\" }\n" + one, ""},
		{"check from loopback", web + "check = { source = \"127.0.0.1\" }\n" + one, ":4: check: no packet from"},
		{"no body", web + "check = { type = \"http\", status = 204, receive = \"ok\" }\n" + one, ":4: check: a response with status 204"},
		{"http to 443", virtual("192.0.2.10:443") + "check = { type = \"http\" }\n" + one + real("192.0.2.12"), `:1: check: type = "http"`},
		{"http to 80 for 443", virtual("192.0.2.10:443") + "check = { type = \"http\", port = 80 }\n" + one, ""},
		{"https to 80", web + "check = { type = \"https\" }\n" + one, `:1: check: type = "https" uses TLS`},

		{"two ports to one of them", virtual("192.0.2.10:80,443") + nat + real("192.0.2.11:80"), ":4: address: the clients of all ports"},
		{"80 and 443 to a third", virtual("192.0.2.10:80,443") + nat + real("192.0.2.11:8080"), ":4: address: the clients of all ports"},
		{"a range to its first port", virtual("192.0.2.10:81-89") + nat + real("192.0.2.11:81"), ":4: address: the clients of all ports"},
		{"a range to another port", virtual("192.0.2.10:81-89") + nat + real("192.0.2.11:80"), ""},
		{"two tables to one port", web + one + virtual("192.0.2.10:443") + nat + real("192.0.2.11:80"), ""},

		{"ftp by dr", ftp + one, ":1: persistence: the data connections"},
		{"ftp by dr with persistence", ftp + sticky + one, ""},
		{"ftp by nat", ftp + nat + one, ""},
		{"ftp with data ports", ftp + one + virtual("192.0.2.10:50000-50003") + "check = { port = 21 }\n" + one, ""},
		{"ftp beside a web server", ftp + one + virtual("192.0.2.10:8080") + "check = { type = \"http\" }\n" + one, ":1: persistence:"},
		{"ftp beside a database", ftp + one + virtual("192.0.2.10:5432") + one, ":1: persistence:"},
		{"ftp on another port", virtual("192.0.2.10:2121") + sticky + "check = { type = \"ftp\" }\n" + one, ":1: address: the data connections"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			here := machine("lb1")
			here.subnets = func() []netip.Prefix {
				return []netip.Prefix{netip.MustParsePrefix("10.0.0.1/24"), netip.MustParsePrefix("10.1.0.1/16")}
			}
			_, warnings, err := newDiagnostics("a.toml", here).read([]byte(tt.file), true)
			if err != nil {
				t.Fatal(err)
			}
			if tt.want == "" && len(warnings) > 0 ||
				tt.want != "" && (len(warnings) != 1 || !strings.HasPrefix(warnings[0].String(), "a.toml"+tt.want)) {
				t.Errorf("warnings %q, want %q", warnings, tt.want)
			}
		})
	}
}

func TestSharedPort(t *testing.T) {
	shared := map[string]bool{":7946": true, "[::]:7946": true, "192.0.2.3:7946": true, "127.0.0.1:7946": false, ":80": false}
	for listen, want := range shared {
		_, warnings := mustParse(t, "[http]\nlisten = \""+listen+"\"\n[cluster]\njoin = [\"192.0.2.3\", \"192.0.2.4\"]\n"+
			"[[vip]]\naddress = \"192.0.2.10/24\"\ninterface = \"eth0\"")
		if got := len(warnings) == 1 && strings.Contains(warnings[0].Text, "[cluster] needs the port 7946"); got != want {
			t.Errorf("%s: warnings %v", listen, warnings)
		}
	}
}
