package ldirectord

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// checkChoice is the check of a virtual service before it is written.
type checkChoice struct {
	*parsed
	v        *virtual
	kind     checker.Type
	ratio    int64  // number of connect checks after each negotiate check
	why      string // comment for the type
	interval time.Duration
	timeout  time.Duration
	fall     int64

	forShell bool                    // checkcommand is a script without #!, which Perl gives to a shell
	servers  map[netip.AddrPort]real // by their address in the kernel's table
}

// takes lists the directives that each type uses. ldirectord ignores the others
// as well.
var takes = map[checker.Type]string{
	checker.HTTP: "request receive httpmethod virtualhost", checker.HTTPS: "request receive httpmethod virtualhost",
	checker.HTTPProxy: "request receive httpmethod", checker.DNS: "request receive", checker.FTP: "request receive login passwd",
	checker.IMAP: "login passwd", checker.IMAPS: "login passwd", checker.POP: "login passwd", checker.POPS: "login passwd",
	checker.LDAP: "request receive login passwd", checker.LDAPS: "request receive login passwd",
	checker.MySQL: "request login passwd database", checker.PgSQL: "request login passwd database", checker.Oracle: "database",
	checker.Radius: "login passwd secret", checker.SimpleTCP: "request receive", checker.UDP: "request receive",
	checker.SIP: "login", checker.External: "checkcommand",
}

func (pl *checkChoice) takes(name string) bool {
	return slices.Contains(strings.Fields(takes[pl.kind]), name)
}

// used returns a directive of the section if the check uses it, or nil.
func (pl *checkChoice) used(name string) *item {
	if !pl.takes(name) {
		return nil
	}
	return pl.v.own(name)
}

// plan selects the check of a virtual service.
func (p *parsed) plan(v *virtual) *checkChoice {
	pl := &checkChoice{parsed: p, v: v, kind: checker.Type(v.service)}
	mode := "negotiate"
	if i := v.own("checktype"); i != nil {
		mode, pl.ratio = i.text, i.num
	}
	switch mode {
	case "connect":
		pl.connect()
	case "ping", "on", "off", "external":
		pl.kind = checker.Type(mode)
	case "external-perl":
		pl.kind = checker.External
	default:
		switch {
		case v.service == "none" && v.off:
			pl.kind = checker.On
		case v.service == "none":
			pl.unchecked()
		case v.service == unknownService:
			pl.unknown()
		case pl.kind == checker.SimpleTCP && v.protocol == "udp":
			pl.kind, pl.why = checker.UDP, "as simpletcp with protocol=udp"
		}
	}
	pl.neverPasses()
	pl.differsFromLdirectord()
	pl.remarkOnOtherTypes()
	pl.times(mode)
	return pl
}

// connect selects a connect check, or a ping for UDP, as ldirectord does.
func (pl *checkChoice) connect() {
	pl.kind = checker.Connect
	if pl.v.protocol == "udp" {
		pl.kind, pl.why = checker.Ping, "udp has no connections"
		pl.remark(pl.v.own("checktype").line, "|checktype: with protocol=udp ldirectord pings instead of connecting; so does the output")
	}
}

// unknown selects a connect check for a service that ldirectord does not know,
// or a ping for UDP. Some sites have an ldirectord with services of their own.
func (pl *checkChoice) unknown() {
	pl.why, pl.ratio = "was service="+shorten(unquote(pl.v.own("service").full)), 0
	if pl.v.protocol == "udp" {
		pl.kind = checker.Ping
	}
}

// unchecked handles a negotiate check without a service.
func (pl *checkChoice) unchecked() {
	v, line := pl.v, pl.v.line
	if pl.ratio > 0 && v.protocol == "tcp" {
		pl.kind, pl.ratio = checker.Connect, 0
		pl.remark(v.own("checktype").line, "checktype: no service is known for a negotiate check, so ldirectord only connects|; so does the output")
		return
	}
	why := "no default service for port " + v.port
	if i := v.own("service"); i != nil {
		why, line = "service=none", i.line
	} else if v.host == "" {
		why = "a firewall mark without a service"
	}
	pl.kind, pl.ratio, pl.why = checker.On, 0, "never checked by ldirectord: "+why
	pl.remark(line, "ldirectord never checks these servers (%s), so they always count as up|; so does the output, with type = \"on\". Better give [virtual.check] a type, such as \"connect\", and a port if there is none|; better write checktype=connect, or a service", why)
}

// neverPasses detects checks that can never succeed. With ldirectord such a
// virtual service only has its fallback, so the output has type = "off".
func (pl *checkChoice) neverPasses() {
	var without string
	need := func(names ...string) {
		for _, name := range names {
			if pl.v.own(name) == nil && without == "" {
				without = name
			}
		}
	}
	switch pl.kind {
	case checker.DNS:
		need("request", "receive")
	case checker.MySQL, checker.PgSQL, checker.Oracle:
		need("login", "request")
	case checker.UDP:
		if !slices.ContainsFunc(pl.v.lines, func(l realLine) bool { return l.request != "" }) {
			need("request")
		}
	case checker.Radius:
		need("secret")
	case checker.FTP:
		if pl.v.own("receive") != nil {
			need("request")
		}
	}
	if without != "" {
		pl.setOff(fmt.Sprintf("ldirectord's check of %s can't succeed without %s", pl.kind, without))
	}
}

func (pl *checkChoice) setOff(why string) {
	pl.kind, pl.why, pl.ratio = checker.Off, why, 0
	pl.cannotRun(pl.v.line, "%s, so the servers are always down|. The output has type = \"off\"; write the type and what is missing in [virtual.check]|; add it", why)
}

// differsFromLdirectord handles checks that work differently in ipvsd.
func (pl *checkChoice) differsFromLdirectord() {
	switch request := pl.v.own("request"); pl.kind {
	case checker.HTTPProxy:
		if request == nil || !strings.HasPrefix(strings.TrimPrefix(request.text, "/"), "http://") {
			pl.kind, pl.ratio, pl.why = checker.Connect, 0, "request has no http:// URL to fetch through the proxy"
			pl.cannotRun(pl.v.line, `|ldirectord requests the proxy's own address; `+
				`ipvsd needs a whole URL. The imported check only connects: give it type = "http_proxy" and request = "http://…"`+
				`|the check of http_proxy needs a whole URL to fetch through the proxy; write request="http://…"`)
		}
	case checker.Oracle:
		pl.cannotRun(pl.v.line, "ldirectord logs in to Oracle and runs a query; ipvsd only checks that the listener knows the service"+
			"||; write checktype=external with a program that logs in, or checktype=connect")
	}
}

// times selects interval, timeout and the number of failures. ldirectord has
// two timeouts. Each is the default of the other, in an order that depends on
// the check.
func (pl *checkChoice) times(mode string) {
	pl.interval, pl.fall = pl.checkInterval(pl.v), 1
	if i := pl.either(pl.v, "failurecount"); i != nil {
		pl.fall = min(i.num, 65535)
	}
	short, long := "checktimeout", "negotiatetimeout"
	pl.timeout = 5 * time.Second
	if !pl.onCheckTimeout(mode) {
		short, long, pl.timeout = long, short, 30*time.Second
	}
	if i := cmp.Or(pl.v.own(short), pl.v.own(long), pl.global(short), pl.global(long)); i != nil {
		pl.timeout = secondsOf(i.num)
	}
	if i := pl.either(pl.v, "checkcount"); i != nil && pl.kind == checker.Ping {
		pl.timeout = secondsOf(int64(pl.timeout.Seconds()) * min(i.num, 1000))
	}
}

// onCheckTimeout reports whether checktimeout limits the check, and not
// negotiatetimeout.
func (pl *checkChoice) onCheckTimeout(mode string) bool {
	switch pl.kind {
	case checker.LDAP, checker.LDAPS, checker.Radius, checker.On:
		return true
	}
	return mode == "connect" || mode == "ping" || strings.HasPrefix(mode, "external") || pl.kind == checker.Connect
}

// secondsOf converts seconds to a duration of at most 366 days.
func secondsOf(n int64) time.Duration {
	return time.Duration(min(n, 366*86400)) * time.Second
}
