package ldirectord

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
)

var (
	hostPort  = convert.Pattern(`^([0-9A-Za-z._+-]+):([0-9A-Za-z_-]+)`)
	sixPort   = convert.Pattern(`^(\[[0-9A-Fa-f:]+\]):([0-9A-Za-z_-]+)`)
	leadDigit = convert.Pattern(`^\d+`)
)

// identify parses a virtual line: host and port, or a firewall mark.
func (p *parsed) identify(v *virtual) {
	value := unquote(v.value)
	if m := hostPort().FindStringSubmatch(v.value); m != nil {
		v.host, v.port = m[1], m[2]
	} else if v.mark = leadDigit().FindString(v.value); v.mark != "" {
		if value != v.mark {
			p.remark(v.line, "the port is missing, and ldirectord reads %q as the firewall mark %s|; so does the output. For an address write address = \"ADDRESS:PORT\" there, and [ADDRESS]:PORT for IPv6|; for an address write ADDRESS:PORT", shorten(value), v.mark)
		}
	} else if m := sixPort().FindStringSubmatch(v.value); m != nil {
		v.host, v.port = m[1], m[2]
		if !v.v6 {
			p.refuse(v.line, "an IPv6 address needs virtual6; ldirectord rejects this line|. It was read as virtual6")
			v.v6 = true
		}
	} else if m := hostPort().FindStringSubmatch(value); m != nil {
		p.refuse(v.line, "the address of a virtual must be without quotes; ldirectord rejects this line|. The quotes were left out")
		v.host, v.port = m[1], m[2]
	} else {
		v.host = value
		p.leaveOut(v, "%q is not an address for a virtual service, such as 192.0.2.1:80 or [2001:db8::1]:80", shorten(value))
	}
}

// leaveOut adds a note about a virtual service that ldirectord rejects.
func (p *parsed) leaveOut(v *virtual, format string, args ...any) {
	p.refuseDropped(v.line, "%s; ldirectord rejects this line|. The virtual service is in the output as a comment", fmt.Sprintf(format, args...))
	v.off = true
}

// defaultPorts has the service that ldirectord assumes for each port, and the
// port that it checks for each service.
var defaultPorts = map[string]uint16{
	"ftp": 21, "smtp": 25, "dns": 53, "http": 80, "pop": 110, "nntp": 119, "imap": 143, "ldap": 389,
	"https": 443, "submission": 587, "ldaps": 636, "imaps": 993, "pops": 995, "oracle": 1521, "radius": 1812,
	"http_proxy": 3128, "mysql": 3306, "sip": 5060, "pgsql": 5432,
}

// finish resolves everything that depends on a whole section or on the whole
// file.
func (p *parsed) finish() {
	seen := make(map[string]int)
	for _, v := range p.virtuals {
		p.complete(v)
		id := v.protocol + "/" + v.addr.String() + "/" + v.port
		if v.addr.named && !v.addr.IsValid() {
			id += "/" + withIPv6Suffix(v.host, v.v6)
		}
		if v.host == "" {
			id = "mark/" + withIPv6Suffix("", v.v6) + "/" + v.mark
		}
		if line, ok := seen[id]; ok && !v.off {
			p.leaveOut(v, "the same as the virtual service in line %d", line)
		} else if !v.off {
			seen[id] = v.line
		}
	}
}

// complete resolves one section.
func (p *parsed) complete(v *virtual) {
	v.service = "none"
	if v.host != "" {
		v.protocol = "tcp"
		if v.port == "53" || v.port == "domain" {
			v.protocol = "udp"
		}
		if i := v.own("protocol"); i != nil {
			v.protocol = i.text
		}
		if !v.off {
			p.locate(v)
		}
	}
	if i := v.own("service"); i != nil {
		v.service = i.text
	}
	if i := v.own(withIPv6Suffix("fallback", v.v6)); i != nil {
		p.fallback(i, v.v6, cmp.Or(v.protocol, "fwm"))
	}
	for n := range v.lines {
		l := &v.lines[n]
		l.server, l.ok = p.real(l.item, v)
	}
}

// locate resolves the address and the port of a virtual service.
func (p *parsed) locate(v *virtual) {
	var err error
	if v.addr, err = p.resolve(v.host, v.v6); err != nil {
		p.leaveOut(v, "%v", err)
	}
	p.remarkOn(v.line, "", v.addr)
	var ok bool
	if v.number, ok = p.servicePort(v.port, v.protocol); !ok {
		p.leaveOut(v, "%s is not a port of %s", v.port, v.protocol)
		return
	}
	for service, port := range defaultPorts {
		if port == v.number && !strings.HasPrefix(v.port, "0") { // ldirectord compares the port as text
			v.service = service
		}
	}
}
