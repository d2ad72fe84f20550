package ldirectord

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert/ldirectord/ldirectordtest"
)

// grammar builds files for ldirectord's parser and adds random errors.
type grammar struct{ *ldirectordtest.Generator }

// generated returns a file in which slips is the fraction of lines with an error. The
// same random source produces the same file.
func generated(r *rand.Rand, slips float64) []byte {
	g := grammar{&ldirectordtest.Generator{Rand: r, Slips: slips}}
	for range g.IntN(6) {
		g.global()
	}
	for range g.IntN(4) {
		g.section()
		if g.Maybe(0.1) {
			g.global()
		}
	}
	text := g.Out.String()
	if g.Slip() && g.Maybe(0.3) {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	if g.Maybe(0.1) {
		text = strings.TrimSuffix(text, "\n")
	}
	return []byte(text)
}

func (g grammar) number() string {
	if g.Slip() {
		return g.Pick("0", "00", "-3", "1.5", "5s", "abc7", "", "0.5", "500ms", "007", `"4"`, "99999999999")
	}
	return fmt.Sprint(1 + g.IntN(30))
}

func (g grammar) text() string {
	if g.Slip() {
		return g.Pick(`""`, `"a" "b"`, `x`, `"x`, `x"`, `"a#b"`, `'a'`, `"a"b`, `" "`, `"/x 5 y"`, "“a”", `"a" # "c"`)
	}
	return g.Pick(`"/index.html"`, `"index.html"`, `"OK"`, `"a b"`, `"dc=x, dc=y"`, `"SELECT 1"`, `"say "hi""`)
}

func (g grammar) global() {
	g.Line("", g.globalText())
}

func (g grammar) globalText() string {
	switch g.IntN(14) {
	case 0, 1, 2:
		return g.Pick("checktimeout", "negotiatetimeout", "checkinterval", "checkcount", "failurecount") + "=" + g.number()
	case 3, 4:
		return g.Pick("autoreload", "fork", "quiescent", "readdquiescent", "cleanstop", "supervised") + "=" + g.Yes()
	case 5:
		return "fallback=" + g.fallback(false)
	case 6:
		return "fallback6=" + g.fallback(true)
	case 7:
		return "logfile=" + g.Pick(`"local0"`, `"/dev/null"`, `local0`, `"daemon" # x`)
	case 8:
		return g.mail()
	case 9:
		return g.Pick("callback", "execute", "fallbackcommand", "maintenancedir", "emailalertfrom") + "=" + g.Pick(`"/bin/true"`, "/nonexistent", "", `""`, "x # y")
	case 10:
		return g.Pick("# a comment", "#", "  # indented", "supervised", "supervised ", "supervised yes", "supervisedx")
	case 11:
		return g.Pick("", " ", "\t")
	}
	if g.Slip() {
		return g.Pick("timeout=3", "connecttimeout=3", "service=http", "foo", "[vip]", "scheduler=rr", "Checktimeout=3", "load=3", "monitorfile=/dev/null")
	}
	return "checkinterval = " + g.number()
}

func (g grammar) mail() string {
	switch g.IntN(4) {
	case 0:
		return "emailalert=" + g.Pick("a@example.org", `"a@example.org"`, `"a@example.org" # x`, "", `""`, "a@example.org, b@example.org")
	case 1:
		return "emailalertfreq=" + g.Pick("0", "3600", "x", "", " 5", `"5"`, "-1")
	case 2:
		return "emailalertstatus=" + g.Pick("all", "none", "starting,stopping", "starting, stopping ", "none,all", "", "all,", ",all", "All", "none,none", "running , reloading")
	}
	return "smtp=" + g.Pick("mail.example.org", `"mail"`, "192.0.2.25", "", "[::1]", "mail:25")
}

func (g grammar) quad() string {
	if g.Slip() {
		return g.Pick("10.1", "0x0a.1.2.3", "010.0.0.1", "300.1.1.1", "1.2.3", "1.2.3.4.5", "5060", "0.0.0.0", "1.2.3.4.")
	}
	return fmt.Sprintf("10.%d.%d.%d", g.IntN(3), g.IntN(3), 1+g.IntN(9))
}

func (g grammar) six() string {
	if g.Slip() {
		return g.Pick("[::]", "[2001:db8::g]", "2001:db8::1", "[::1", "[1:2:3:4:5:6:7:8]", "[::ffff:192.0.2.1]", "[2001:db8::1%eth0]", "[]", "192.0.2.1")
	}
	return fmt.Sprintf("[2001:db8::%x]", 1+g.IntN(30))
}

func (g grammar) port() string {
	if g.Slip() {
		return g.Pick("0", "65535", "65536", "080", "nosuch", "", "a_b", "00", "domain", "www", "radius")
	}
	return g.Pick("80", "443", "53", "25", "8080", "http", "https", "21", "3306", "5060", "1812")
}

func (g grammar) fallback(v6 bool) string {
	host := g.quad()
	if v6 {
		host = g.six()
	}
	if g.Maybe(0.7) {
		host += ":" + g.port()
	}
	if g.Maybe(0.6) {
		host += g.Pick(" ", "  ", "\t") + g.method()
	}
	if g.Slip() {
		host = g.Pick(host+" # c", host+" ", "x "+host, "", host+" gate gate", host+" #gate")
	}
	return host
}

func (g grammar) method() string {
	if g.Slip() {
		return g.Pick("Gate", "dr", "", "gatex", `"gate"`, "-gate", "gate,", "nat", "gate masq")
	}
	return g.Pick("gate", "masq", "ipip")
}

func (g grammar) section() {
	v6 := g.Maybe(0.15)
	g.Line("", g.virtual(v6))
	indent := g.Pick("    ", "\t", "        ", "      ")
	for range g.IntN(4) {
		g.Line(indent, g.real(v6))
	}
	for range g.IntN(6) {
		g.Line(indent, g.option(v6))
	}
	if g.Maybe(0.8) {
		g.Out.WriteString("\n")
	}
}

func (g grammar) virtual(v6 bool) string {
	name, host := "virtual", g.quad()
	if v6 {
		name, host = "virtual6", g.six()
	}
	if g.Slip() {
		return name + "=" + g.Pick("0", "5 # mark", host, host+":", "x.y.z:80", "[::1]:80", host+":80 tail", "", host+":80,443", `"`+host+`:80"`, "7x")
	}
	if g.Maybe(0.15) {
		return name + "=" + fmt.Sprint(1+g.IntN(9))
	}
	return name + "=" + host + ":" + g.port()
}

func (g grammar) real(v6 bool) string {
	name, host := "real", g.quad()
	if v6 {
		name, host = "real6", g.six()
	}
	if g.Slip() {
		name = g.Pick("real", "real6")
	}
	if !v6 && g.Maybe(0.15) {
		host = "10.0.0.1->10.0.0." + fmt.Sprint(g.IntN(4))
	}
	if g.Slip() {
		host = g.Pick(host+":", host+"::5060", "my_"+host, host+"->", "->"+host, host+" :80", "_x", host+"->"+host)
	}
	if g.Maybe(0.6) {
		host += ":" + g.port()
	}
	text := name + "=" + host + g.Pick(" ", "  ", "\t") + g.method()
	if g.Maybe(0.6) {
		text += " " + g.weight()
	}
	if g.Maybe(0.2) {
		text += " " + g.texts()
	}
	if g.Maybe(0.2) {
		text += " " + g.thresholds()
	}
	return text
}

func (g grammar) weight() string {
	if g.Slip() {
		return g.Pick("-1", "0", "-w 3", "w3", "3x", "1.5", `"3"`, "70000", "03", "1 2")
	}
	return fmt.Sprint(g.IntN(100))
}

func (g grammar) texts() string {
	if g.Slip() {
		return g.Pick(`"a"`, `"a" , "b"`, `"a""b"`, `"a",,"b"`, `"a 5 b","c"`, `a,b`, `"a";"b"`, `"a","b","c"`, `"","b"`, `"a",""`, `"a","b" 7`)
	}
	return g.Pick(`"a","b"`, `"/a", "b c"`, `"a" "b"`, `"http://192.0.2.9/x","y"`, `"a","b"`+"\t")
}

func (g grammar) thresholds() string {
	if g.Slip() {
		return g.Pick(`"l:50" "u:100"`, "u:100 l:50", "l:x", "l:50,u:100", "L:50", "u:50u", "l:5 l:6")
	}
	return g.Pick("l:50 u:100", "u:100", "l:50")
}

func (g grammar) option(v6 bool) string {
	six := ""
	if v6 != g.Slip() {
		six = "6"
	}
	switch g.IntN(16) {
	case 0:
		if g.Slip() {
			return "checktype=" + g.Pick("connect2", "Connect", `"ping"`, "external perl", "none", "", "0", "negotiate # c", "-1", "off on")
		}
		return "checktype=" + g.Pick("connect", "negotiate", "ping", "off", "on", "external", "external-perl", "3")
	case 1:
		if g.Slip() {
			return "service=" + g.Pick("ssh", "HTTP", `"http"`, "http-proxy", "", "https x", "telnet")
		}
		return "service=" + g.Pick("dns", "ftp", "http", "https", "http_proxy", "imap", "imaps", "ldap", "ldaps", "mysql", "nntp", "none",
			"oracle", "pgsql", "pop", "pops", "radius", "simpletcp", "sip", "smtp", "submission")
	case 2, 3:
		return g.Pick("request", "receive", "login", "passwd", "database", "secret", "load") + "=" + g.text()
	case 4:
		return "checkcommand=" + g.Pick(`"/bin/true"`, "/bin/true", `"/bin/true -x"`, "", `""`, `"true"`, "/bin/a#b", `" "`)
	case 5:
		return "checkport=" + g.Pick("80", "8080", "0", "65535", "65536", "http", "80 # c", `"80"`)
	case 6:
		return "httpmethod=" + g.Pick("GET", "HEAD", "get", "Head", "POST", "", `"GET"`, "GETX")
	case 7:
		return "virtualhost=" + g.Pick("www.example.org", `"www.example.org"`, "", "a b", `"a`, "www.example.org ", "x#y")
	case 8:
		return "scheduler=" + g.Pick("rr", "wrr", "wlc", "sh-port", "WLC", "Wlc", "", "mh # c", `"lc"`, "x1")
	case 9:
		return "persistent=" + g.Pick("600", "0", "x", "", "600s", "10m") + g.Pick("", "\n\tnetmask="+g.Pick("255.255.255.0", "24", "255.255.255.0 ", "64", "129", "999.1.1.1", "255.0.255.0"))
	case 10:
		return "protocol=" + g.Pick("tcp", "udp", "fwm", "TCP", "", `"udp"`, "sctp", "tcp # c")
	case 11:
		return g.Pick("quiescent", "cleanstop", "ops") + "=" + g.Yes()
	case 12:
		return g.Pick("checktimeout", "negotiatetimeout", "checkinterval", "checkcount", "failurecount") + "=" + g.number()
	case 13:
		return "fallback" + six + "=" + g.fallback(v6)
	case 14:
		return g.Pick(g.mail(), "fallbackcommand=/bin/true", `fallbackcommand=""`, "servicename=shop", "comment=a b # c", "monitorfile=/dev/null", `monitorfile="/dev/null"`,
			"schedflags=sh-port", "schedflags=")
	}
	if g.Slip() {
		return g.Pick("autoreload=yes", "connecttimeout=3", "foo=bar", "weight=3", "virtual=10.0.0.9:80", "netmask=255.255.255.255", "real 10.0.0.1 gate", "timeout=3")
	}
	return g.Pick("# comment", "netmask=255.255.255.0", "checktype = negotiate", "scheduler  =  wlc")
}
