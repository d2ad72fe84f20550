package ldirectordtest

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// Farm describes the servers of a lab: web servers on ports 80 and 8080 with a
// few pages, an echo service on port 7, replies to pings, and a program for
// external checks. The generated files have no errors and use only these
// servers, so that a real ldirectord can run them.
type Farm struct {
	VIPs    []string // one for each virtual service
	Mark    int      // firewall mark that can replace the first VIP; the next VIPs use the following marks
	Reals   []string // consecutive addresses, because a file may have a range of them
	Sorry   string   // fallback server
	Command string   // program for external checks
}

// File returns a file with a virtual service for each VIP. The check interval
// is short to save time, and the timeouts are long because a lab is slow.
func (f Farm) File(r *rand.Rand) []byte {
	g := &player{&Generator{Rand: r}, f}
	g.Line("", "checkinterval=2")
	g.Line("", "checktimeout=3")
	g.Line("", "negotiatetimeout=5") // ldirectord's first HTTP check loads libraries; if the timeout interrupts it, the check never works again
	for _, text := range []string{
		"quiescent=" + g.Yes(), "readdquiescent=" + g.Yes(), "failurecount=" + g.Pick("1", "2"), "fallback=" + g.sorry(), "# a comment", "cleanstop=" + g.Yes(),
	} {
		if g.Maybe(0.5) {
			g.Line("", text)
		}
	}
	for n, vip := range f.VIPs {
		g.service(n, vip)
		g.Out.WriteString(g.Pick("\n", "\n# another\n", "\n\n"))
	}
	return []byte(g.Out.String())
}

type player struct {
	*Generator
	farm Farm
}

func (g *player) service(n int, vip string) {
	indent := g.Pick("    ", "\t", "      ")
	var options []string
	port, kind := "80", g.IntN(10)
	switch {
	case kind < 5:
		options = g.web()
	case kind < 7:
		port, options = "7", g.echo()
	case kind < 8:
		port, options = "53", []string{"protocol=udp", "checktype=" + g.Pick("connect", "ping", "on"), "ops=" + g.Yes()}
	case kind < 9:
		vip, port, options = fmt.Sprint(g.farm.Mark+n), "", append(g.web(), "service=http", "checkport=80")
	default:
		port, options = g.Pick("2525", "8081"), []string{"checktype=" + g.Pick("connect", "ping"), "checkport=80"}
	}
	if port != "" {
		vip += ":" + port
	}
	g.Line("", "virtual="+vip)
	reals := g.reals(port)
	for _, text := range append(options, g.balance()...) {
		if g.Maybe(0.2) && len(reals) > 0 { // the order of lines in a section has no meaning
			g.Line(indent, reals[0])
			reals = reals[1:]
		}
		g.Line(indent, text)
	}
	for _, text := range reals {
		g.Line(indent, text)
	}
}

// web returns the directives of a check for a web server.
func (g *player) web() []string {
	var out []string
	switch g.IntN(8) {
	case 0:
		return []string{"checktype=external", `checkcommand="` + g.farm.Command + `"`}
	case 1:
		return []string{"checktype=" + g.Pick("ping", "on", "connect")}
	case 2:
		out = append(out, "checktype=2")
	case 3:
		out = append(out, "checktype=negotiate", "service=http")
	}
	if g.Maybe(0.8) {
		out = append(out, `request="`+g.Pick("index.html", "/index.html", "/", "moved", "/index.html?a=b&c=d", "deep/page.html")+`"`)
	}
	if g.Maybe(0.2) {
		return append(out, "httpmethod="+g.Pick("HEAD", "head", "GET"))
	}
	if g.Maybe(0.8) {
		out = append(out, `receive="`+g.Pick("Test Page", `T[e]st\s+Page`, "web[12]", "(?i)test page", "^This")+`"`)
	}
	if g.Maybe(0.3) {
		out = append(out, "virtualhost="+g.Pick("www.example.org", `"shop.example.org"`))
	}
	if g.Maybe(0.2) {
		out = append(out, "checkport=8080")
	}
	return out
}

func (g *player) echo() []string {
	if g.Maybe(0.4) {
		return []string{"checktype=connect"}
	}
	out := []string{"service=simpletcp", `request="` + g.Pick("PING", `PING\n`, "/PING", `one\ntwo\n`) + `"`}
	return append(out, `receive="`+g.Pick("web", "^web[123] ", "[A-Za-z]+$")+`"`)
}

// balance returns the directives that are not about the check.
func (g *player) balance() []string {
	var out []string
	if g.Maybe(0.7) {
		s := g.Pick("rr", "wrr", "lc", "wlc", "sh", "mh", "sed", "nq")
		out = append(out, "scheduler="+s)
		if (s == "sh" || s == "mh") && g.Maybe(0.5) {
			out = append(out, "schedflags="+g.Pick(s+"-port", s+"-fallback", s+"-fallback,"+s+"-port"))
		}
	}
	if g.Maybe(0.3) {
		out = append(out, "persistent="+g.Pick("60", "600", "3600"))
		if g.Maybe(0.5) {
			out = append(out, "netmask="+g.Pick("255.255.255.0", "255.255.0.0", "255.255.255.255"))
		}
	}
	for _, text := range []string{"quiescent=" + g.Yes(), "failurecount=" + g.Pick("1", "2"), "fallback=" + g.sorry(), "# comment", "checkinterval=2"} {
		if g.Maybe(0.3) {
			out = append(out, text)
		}
	}
	return out
}

func (g *player) sorry() string {
	return g.farm.Sorry + g.Pick("", ":80", ":80 gate", " masq", ":8080 masq", ":80 ipip")
}

// reals returns one to three different real servers, sometimes with a range.
func (g *player) reals(port string) []string {
	hosts := slices.Clone(g.farm.Reals)
	var out []string
	if g.Maybe(0.2) {
		out = append(out, "real="+hosts[0]+"->"+hosts[1]+g.portAndMethod(port))
		hosts = hosts[2:]
	}
	g.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	for range max(1-len(out), g.IntN(3)) {
		if len(hosts) == 0 {
			break
		}
		out = append(out, "real="+hosts[0]+g.portAndMethod(port))
		hosts = hosts[1:]
	}
	return out
}

// portAndMethod returns the rest of a real line. Only masq allows a port that
// differs from the virtual service's.
func (g *player) portAndMethod(port string) string {
	method, rest := g.Pick("gate", "ipip", "masq"), ""
	switch {
	case port == "":
	case method == "masq" && port == "80":
		rest = g.Pick(":80", ":8080")
	default: // without a port, a server does not come back with quiescent=yes: ldirectord adds a server that already exists
		rest = ":" + port
	}
	rest += " " + method
	if g.Maybe(0.5) {
		rest += " " + g.Pick("1", "5", "100")
	}
	if port == "80" && g.Maybe(0.15) {
		rest += " " + g.Pick(`"index.html","Test"`, `"deep/page.html", "web"`, `"moved" "Page"`) // if the request begins with /, ldirectord ignores the second text
	}
	if g.Maybe(0.2) {
		rest += " " + g.Pick("u:100", "l:50 u:100") // ipvsadm rejects a lower threshold without an upper one
	}
	return rest
}
