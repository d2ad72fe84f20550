package keepalived

import (
	"strings"
	"testing"
)

// TestCheck has a real server with the checker of each case.
func TestCheck(t *testing.T) {
	for _, c := range []keyword{
		{name: "none", want: `type = "on"`, told: "always counts as up"},
		{name: "none, with times", conf: "}\ndelay_loop 15\nconnect_timeout 3\nreal_server 10.0.0.2 80 {", want: "type = \"on\"\ninterval = \"15s\"\ntimeout = \"3s\""},
		{name: "TCP_CHECK", conf: "TCP_CHECK {\n}", want: "type = \"connect\"\ninterval = \"60s\"\ntimeout = \"5s\"\nfall = 2"},
		{name: "times", conf: "TCP_CHECK {\ndelay_loop 2.5\nconnect_timeout 0.25\nretry 4\n}", want: "interval = \"2.5s\"\ntimeout = \"250ms\"\nfall = 3"},
		{name: "no times", conf: "TCP_CHECK {\ndelay_loop 0\nconnect_timeout never\n}", want: "interval = \"60s\"\ntimeout = \"5s\"", lost: []string{"it can't be 0", `"never" is not a number of seconds`}},
		{name: "delay_before_retry", conf: "TCP_CHECK {\ndelay_loop 6\nretry 3\ndelay_before_retry 3\n}", want: "interval = \"6s\"\ntimeout = \"5s\"\nfall = 3"},
		{name: "longer than delay_loop", conf: "TCP_CHECK {\ndelay_loop 2\nretry 3\ndelay_before_retry 60\n}", want: "fall = 4"},
		{name: "no delay", conf: "TCP_CHECK {\nretry 3\ndelay_before_retry 0\n}", want: "fall = 2"},
		{name: "no retry", conf: "TCP_CHECK {\nretry 0\ndelay_before_retry 3\n}", not: "fall"},
		{name: "nb_get_retry", conf: "HTTP_GET {\nurl {\npath /\n}\ndelay_loop 6\nnb_get_retry 3\ndelay_before_retry 3\n}", want: "fall = 3"},
		{name: "port", conf: "TCP_CHECK {\nconnect_port 81\n}", want: "port = 81"},
		{name: "the same port", conf: "TCP_CHECK {\nconnect_port 80\nconnect_ip 10.0.0.1\n}", not: "port"},
		{name: "another address", conf: "TCP_CHECK {\nconnect_ip 10.0.0.2\nbindto 10.0.0.3\nfwmark 3\n}", want: "source = \"10.0.0.3\"\ncheck = { address = \"10.0.0.2\" }", lost: []string{"fwmark: "}},
		{name: "source of another family", conf: "TCP_CHECK {\nbindto 2001:db8::3\n}", not: "source", lost: []string{"can't be the source address"}},
		{name: "another address and port", conf: "SMTP_CHECK {\nhost {\nconnect_ip 10.0.0.2\nconnect_port 26\n}\n}", want: "port = 26"},
		{name: "no address", conf: "TCP_CHECK {\nconnect_ip mail\n}", not: "address = \"mail", lost: []string{`"mail" is not an address`}},
		{name: "PING_CHECK", conf: "PING_CHECK {\n}", want: `type = "ping"`, not: "port"},
		{name: "HTTP_GET", conf: "HTTP_GET {\nurl {\npath /x\nstatus_code 200\n}\n}", want: "type = \"http\"\nrequest = \"/x\"\nstatus = \"200\""},
		{name: "usual codes", conf: "HTTP_GET {\nurl {\npath /x\nstatus_code 200-299\n}\n}", not: "status"},
		{name: "codes", conf: "HTTP_GET {\nurl {\npath /x\nstatus_code 200-299 301 400-404 abc 600\n}\n}", want: `status = "200-299,301,400-404"`, lost: []string{`"abc"`, `"600"`}},
		{name: "no url", conf: "HTTP_GET {\n}", want: `type = "on"`, lost: []string{"no url"}},
		{name: "no path", conf: "HTTP_GET {\nurl {\n}\n}", want: `type = "on"`, lost: []string{"never fails", "url: it has no path"}},
		{name: "one without a path", conf: "HTTP_GET {\nurl {\n}\nurl {\npath /b\n}\n}", want: `request = "/b"`, lost: []string{"url: it has no path"}},
		{name: "whole URL", conf: "HTTP_GET {\nurl {\npath http://www.example.org/a\n}\n}", want: `request = "/a"`, lost: []string{"not a whole URL"}},
		{name: "relative path", conf: "HTTP_GET {\nurl {\npath \"a b\"\n}\n}", want: `request = "/a%20b"`},
		{name: "two urls", conf: "HTTP_GET {\nurl {\npath /a\n}\nurl {\npath /b\n}\n}", want: "[[virtual.check]]\ntype = \"http\"\nrequest = \"/a\"\nrequest = \"/b\"", not: "[virtual.check]"},
		{name: "digests", conf: "HTTP_GET {\nurl {\npath /a\ndigest 64\n}\nurl {\npath /b\ndigest 65\n}\n}", want: "request = \"/a\"\nrequest = \"/b\"", lost: []string{"is not 32 hexadecimal digits"}},
		{name: "digest", conf: "HTTP_GET {\nurl {\npath /a\ndigest 640205b7b0fc66c1ea91c463fac6334d\n}\n}", want: `digest = "640205b7b0fc66c1ea91c463fac6334d"`},
		{name: "virtualhost", conf: "virtualhost outer\nHTTP_GET {\nurl {\npath /a\nvirtualhost www.example.org:80\n}\n}", want: `virtualhost = "www.example.org:80"`},
		{name: "of the real server", conf: "virtualhost outer\nHTTP_GET {\nurl {\npath /a\n}\n}", want: `virtualhost = "outer"`},
		{name: "broadcast address", conf: "virtualhost a/b\nHTTP_GET {\nurl {\npath /a\n}\n}", not: "virtualhost", lost: []string{"can't be the name of a host"}},
		{name: "regex", conf: "HTTP_GET {\nurl {\npath /a\nregex \"a \\\\d+\"\n}\n}", want: `receive = 'a \d+'`},
		{name: "options", conf: "HTTP_GET {\nurl {\npath /a\nregex ok\nregex_options caseless dotall utf extended\n}\n}", want: `receive = "(?is)ok"`, lost: []string{"extended"}},
		{name: "PCRE", conf: "HTTP_GET {\nurl {\npath /a\nregex (a)\\\\1\n}\n}", not: "receive", lost: []string{"RE2"}},
		{name: "no match", conf: "HTTP_GET {\nurl {\npath /a\nregex ok\nregex_no_match\n}\n}", not: "receive", lost: []string{"regex_no_match"}},
		{name: "SSL_GET", conf: "SSL_GET {\nenable_sni\nurl {\npath /a\n}\n}", want: "type = \"https\"\nverify = false", told: "enable_sni"},
		{name: "SMTP_CHECK", conf: "SMTP_CHECK {\nhost {\nconnect_port 25\n}\nhelo_name x\n}", want: "type = \"smtp\"\nport = 25", told: "helo_name"},
		{name: "DNS_CHECK", conf: "DNS_CHECK {\n}", want: "type = \"dns\"\nfall = 4\nrequest = \".\"\nrecord = \"SOA\"", told: "keepalived accepts NOERROR without one"},
		{name: "name", conf: "DNS_CHECK {\ntype aaaa\nname example.org\n}", want: "request = \"example.org\"\nrecord = \"AAAA\""},
		{name: "no name", conf: "DNS_CHECK {\ntype ANY\nname a..b\n}", want: "request = \".\"\nrecord = \"SOA\"", lost: []string{`"ANY"`, `"a..b"`}},
		{name: "UDP_CHECK", conf: "UDP_CHECK {\npayload Ab12f 3 456\nrequire_reply\n}", want: "type = \"udp\"\nsend = \"hex:ab120f034506\"\nexpect = \".\""},
		{name: "reply", conf: "UDP_CHECK {\npayload 01\nrequire_reply 0a0b\nmin_reply_length 2\n}", want: `expect = "hex:0a0b"`, told: "keepalived compares only the beginning", lost: []string{"min_reply_length"}},
		{name: "masked reply", conf: "UDP_CHECK {\npayload 01\nrequire_reply 0aXx\n}", want: `expect = "."`, lost: []string{"any answer"}},
		{name: "no payload", conf: "UDP_CHECK {\nrequire_reply 0a\n}", want: `send = "hex:00"`, lost: []string{"random bytes"}},
		{name: "no reply", conf: "UDP_CHECK {\npayload 01\n}", want: `send = "hex:01"`, not: "expect"},
		{name: "MISC_CHECK", conf: "MISC_CHECK {\nmisc_path /bin/check\nmisc_timeout 3\n}", want: "type = \"external\"\ntimeout = \"3s\"\ncommand = [\"/bin/sh\", \"-c\", \"exec /bin/check\",", not: "fall", lost: []string{"need root"}},
		{
			name: "arguments", conf: `MISC_CHECK {` + "\n" + `misc_path "/bin/check -H 10.0.0.1 http://10.0.0.1:80/ 110.0.0.1 80 'a b' \"\""` + "\n}",
			want: `command = ["/bin/sh", "-c", "exec /bin/check -H \"$IPVSD_REAL\" http://\"$IPVSD_REAL\":80/ 110.0.0.1 \"$4\" 'a b' ''", "check"]`, lost: []string{"need root"},
		},
		{name: "without a path", conf: "MISC_CHECK {\nmisc_path check\n}", want: `command = ["/bin/sh", "-c", "exec /usr/bin/env check", "check"]`, lost: []string{"need root"}},
		{name: "for a shell", conf: "MISC_CHECK {\nmisc_path \"ping -c1 10.0.0.1 | grep ok\"\n}", want: `command = ["/bin/sh", "-c", "exec /usr/bin/env ping -c1 \"$IPVSD_REAL\" '|' grep ok"`, lost: []string{"uses no shell"}},
		{name: "a script of a shell", conf: "MISC_CHECK {\nmisc_path \"/bin/bash /etc/check.sh 10.0.0.1 80\"\n}", want: `command = ["/bin/sh", "-c", 'exec /bin/bash /etc/check.sh "$IPVSD_REAL" "$4"', "check"]`, lost: []string{"need root"}},
		{name: "without arguments", conf: "MISC_CHECK {\nmisc_path \"/bin/sh /etc/check.sh\"\n}", want: `command = ["/bin/sh", "-c", "exec /bin/sh /etc/check.sh", "check"]`, lost: []string{"need root"}},
		{name: "no command", conf: "MISC_CHECK {\n}", want: `type = "on"`, lost: []string{"no misc_path"}},
		{name: "misc_dynamic", conf: "MISC_CHECK {\nmisc_path /bin/check\nmisc_dynamic\nuser nobody\n}", lost: []string{"misc_dynamic", "user"}},
		{name: "several", conf: "TCP_CHECK {\nconnect_port 22\n}\nMISC_CHECK {\nmisc_path /bin/check\n}", want: "[[virtual.check]]\ntype = \"connect\"\nport = 22\ntype = \"external\"", lost: []string{"need root"}},
		{name: "the same twice", conf: "TCP_CHECK {\n}\nTCP_CHECK {\nconnect_port 80\n}", want: "[virtual.check]\ntype = \"connect\""},
		{name: "one that never fails", conf: "TCP_CHECK {\n}\nMISC_CHECK {\n}", want: "[virtual.check]\ntype = \"connect\"", lost: []string{"no misc_path"}},
		{name: "BFD_CHECK", conf: "BFD_CHECK {\nname x\n}\nFILE_CHECK {\ntrack_file y\n}", want: `type = "on"`, lost: []string{"no BFD", `with type = "file"`}},
		{name: "not in braces", conf: "TCP_CHECK", want: `type = "connect"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.run(t, "virtual_server 192.0.2.10 80 {\nprotocol TCP\nlb_kind NAT\nreal_server 10.0.0.1 80 {\n"+c.conf+"\n}\n}\n")
		})
	}
}

// TestChecks is about real servers that are checked in different ways.
func TestChecks(t *testing.T) {
	real := func(n, check string) string { return "real_server 10.0.0." + n + " 80 {\n" + check + "\n}\n" }
	http := func(path string) string { return "HTTP_GET {\nurl {\npath " + path + "\n}\n}" }
	for _, c := range []keyword{
		{name: "pages", conf: real("1", http("/a")) + real("2", http("/b")), want: "request = \"/a\"\ncheck = { request = \"/b\" }"},
		{name: "most", conf: real("1", "PING_CHECK { }") + real("2", http("/b")) + real("3", http("/b")), want: "type = \"http\"\ncheck = { type = \"ping\" }"},
		{name: "none of one", conf: real("1", "") + real("2", http("/b")), want: "type = \"http\"\ncheck = { type = \"on\" }", told: "without a checker it always counts as up"},
		{
			name: "back to the defaults", conf: real("1", "HTTP_GET {\nconnect_port 81\nurl {\npath /\nvirtualhost a\nstatus_code 204\nregex ok\n}\n}") + real("2", http("/")),
			want: `check = { port = 80, receive = "", status = "200-299", virtualhost = "" }`,
		},
		{
			name: "several of one", conf: real("1", "TCP_CHECK { }") + real("2", "TCP_CHECK { }\nTCP_CHECK {\nconnect_port 443\n}"),
			want: "[virtual.check]\ncheck = [{ type = \"connect\" }, { type = \"connect\", port = 443 }]",
		},
		{name: "digest of one", conf: real("1", http("/\ndigest "+strings.Repeat("A", 32))) + real("2", http("/")), want: `check = { digest = "" }`},
		{name: "source of one", conf: real("1", "TCP_CHECK {\nbindto 10.0.0.9\n}") + real("2", "TCP_CHECK { }"), want: `check = { source = "10.0.0.9" }`, not: "source"},
		{name: "quiescent", conf: real("1", "inhibit_on_failure\n"+http("/")) + real("2", http("/")) + real("3", http("/")), want: "quiescent = false", lost: []string{"inhibit_on_failure: ipvsd's quiescent"}},
		{name: "outer times", conf: "delay_loop 7\nretry 2\n" + real("1", "connect_timeout 2\n"+http("/")), want: "interval = \"7s\"\ntimeout = \"2s\"\nfall = 2"},
		{name: "twice", conf: real("1", http("/")) + real("1", http("/")), want: "# [[virtual.real]]", lost: []string{"the same real server as in line 4"}},
		{name: "no address", conf: real("x", http("/")) + real("1", http("/")), want: "# [[virtual.real]]", lost: []string{"not the address"}},
		{name: "ipv6", conf: "real_server 2001:db8::1 80 {\n}\n" + real("1", http("/")), want: "# [[virtual.real]]", lost: []string{"a different address family"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.run(t, "virtual_server 192.0.2.10 80 {\nprotocol TCP\nlb_kind NAT\n"+c.conf+"}\n")
		})
	}
	c := keyword{want: `type = "ping"`, lost: []string{"pings the real server instead"}}
	c.run(t, "virtual_server fwmark 1 {\nlb_kind DR\nreal_server 10.0.0.1 {\nTCP_CHECK { }\n}\n}\n")
	c = keyword{want: `command = ["/bin/sh", "-c", "exec /usr/bin/env wget -q 'http://['\"$IPVSD_REAL\"']/'", "check"]`, lost: []string{"need root"}}
	c.run(t, "virtual_server 2001:db8::10 80 {\nprotocol TCP\nreal_server 2001:db8::1 80 {\nMISC_CHECK {\nmisc_path \"wget -q http://[2001:db8::1]/\"\n}\n}\n}\n")
	c = keyword{want: `type = "connect"`, lost: []string{"sends a ping"}}
	c.run(t, "virtual_server 192.0.2.10 53 {\nprotocol UDP\nreal_server 10.0.0.1 53 {\nTCP_CHECK { }\n}\n}\n")
}
