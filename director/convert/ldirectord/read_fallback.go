package ldirectord

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
)

var (
	lastWords = convert.Pattern(`([^\s\v]+)(?:[\s\v]+([^\s\v]+))?[\s\v]*$`)
	endPort   = convert.Pattern(`:([A-Za-z0-9_-]+)$`)
)

type fallbackServer struct {
	host    string
	addr    address
	port    string // "" if the file has none
	forward string
}

// methods maps ldirectord's forwarding methods to ipvsd's.
var methods = map[string]string{"gate": "dr", "masq": "nat", "ipip": "tun"}

// strictFallback parses the last two words of a line in the same way as
// ldirectord: host and port, and the forwarding method.
func strictFallback(value string) (fallbackServer, string) {
	s := fallbackServer{forward: "gate"}
	words := lastWords().FindStringSubmatch(value)
	if words == nil {
		return s, ""
	}
	if words[2] != "" {
		s.forward = words[2]
	}
	s.host = words[1]
	if m := endPort().FindStringSubmatchIndex(s.host); m != nil {
		s.host, s.port = s.host[:m[0]], s.host[m[2]:]
	}
	if methods[s.forward] == "" {
		return s, fmt.Sprintf("%q is not a forwarding method; write gate, masq or ipip", s.forward)
	}
	return s, ""
}

// fallback parses a fallback server in the same way as ldirectord. If
// ldirectord would reject it, fallback tries a more lenient syntax.
func (p *parsed) fallback(i *item, v6 bool, protocols ...string) {
	s, why := strictFallback(i.value)
	before, _, _ := strings.Cut(i.value, s.host)
	if s.host == "" || s.host == "[]" {
		s.host = map[bool]string{false: "127.0.0.1", true: "::1"}[v6]
		p.remark(i.line, "%s: there is no host; ldirectord uses its own machine, %s|; so does the output", i.name, s.host)
	}
	var err error
	if s.addr, err = p.resolve(s.host, v6); why == "" && err != nil {
		why = err.Error()
	}
	i.sorry = s
	if why = cmp.Or(why, p.fallbackPort(s, protocols)); why == "" {
		p.remarkOn(i.line, i.name+": ", s.addr)
		if strings.Trim(before, blanks) != "" {
			p.remark(i.line, "%s: ldirectord reads the last two words, %s %s|; so does the output", i.name, s.host, s.forward)
		}
		return
	}
	meant, _ := strictFallback(unquote(strings.ToLower(i.value)))
	meant.forward = cmp.Or(methodAliases[meant.forward], meant.forward)
	protocol := strings.TrimPrefix(protocols[0], "fwm")
	if meant.addr, err = p.resolve(meant.host, v6); err != nil || methods[meant.forward] == "" || p.fallbackPort(meant, []string{protocol}) != "" {
		p.refuseDropped(i.line, "%s: %s; ldirectord rejects this line|. It was left out", i.name, why)
		i.bad = true
		return
	}
	i.sorry = meant
	p.refuse(i.line, "%s: %s; ldirectord rejects this line|. It was read as %s %s", i.name, why, meant.host, meant.forward)
}

// methodAliases maps the forwarding methods of other programs to ldirectord's.
var methodAliases = map[string]string{"dr": "gate", "direct": "gate", "route": "gate", "nat": "masq", "masquerade": "masq", "tun": "ipip", "tunnel": "ipip"}

// fallbackPort says why the fallback can't have this port, or returns "". The
// port of a global fallback must exist for both protocols.
func (p *parsed) fallbackPort(s fallbackServer, protocols []string) string {
	if s.port == "" || s.port == "0" {
		return ""
	}
	bad := func(protocol string) bool {
		_, ok := p.servicePort(s.port, protocol)
		return !ok
	}
	if i := slices.IndexFunc(protocols, bad); i >= 0 {
		return fmt.Sprintf("%s is not a port of %s", s.port, protocols[i])
	}
	return ""
}
