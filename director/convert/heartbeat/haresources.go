package heartbeat

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
)

// resourceGroup is one line of haresources: the resources that move together.
type resourceGroup struct {
	l    line
	node string // the preferred node
	vips []address
	sync bool
}

// address is one VIP.
type address struct {
	text  string
	ip    netip.Prefix
	iface string
	label string
	bad   string
}

// leaveAddresses says how ipvsd runs beside a program that moves the addresses.
const leaveAddresses = "write manage_addresses = false in [director], and remove [cluster], [[group]] and [[vip]]"

// resources reads haresources.
func (im *importer) resources(f convert.File) {
	list := lines(f)
	if len(list) == 0 {
		im.Dropped(convert.Position{File: f.Name}, "this file has no resources, so the cluster would have no VIP; "+
			"import the haresources that heartbeat uses")
	}
	for _, l := range list {
		im.begin(&l)
		m := resourceGroup{l: l, node: l.words[0]}
		if len(l.words) == 1 || strings.ContainsAny(m.node, ":/") || isAddr(m.node) {
			im.Dropped(l.Position, `%s: a line needs the name of a node and then its resources, so this one isn't imported; `+
				`write the name, or end the line before it with \`, m.node)
			continue
		}
		var others []string
		for _, word := range l.words[1:] {
			if !im.resource(&m, word) {
				others = append(others, word)
			}
		}
		if len(others) > 0 {
			im.Dropped(l.Position, "%s: ipvsd moves only VIPs; to move this resource with them, "+
				"keep heartbeat: %s", strings.Join(others, " "), leaveAddresses)
		}
		im.moves = append(im.moves, m)
	}
}

// noteUnknownNodes reports the lines of haresources that begin with no node of ha.cf.
func (im *importer) noteUnknownNodes() {
	for _, m := range im.moves {
		if len(im.nodes) > 0 && !slices.ContainsFunc(im.nodes, func(name string) bool { return strings.EqualFold(name, m.node) }) {
			im.Dropped(m.l.Position,
				`%s: ha.cf has no node of this name; correct it, or if it is a resource, end the line before it with \`, m.node)
		}
	}
}

// resource parses one "script::argument::argument", or a plain address. It
// returns false for a resource that ipvsd does not manage.
func (im *importer) resource(m *resourceGroup, word string) bool {
	script, arg, _ := strings.Cut(word, "::") // an IPv6 address can itself contain ::
	if host, _, _ := strings.Cut(word, "/"); isAddr(host) {
		script, arg = "IPaddr2", word
	}
	switch script {
	case "IPaddr", "IPaddr2", "IPv6addr":
		m.vips = append(m.vips, im.address(m.l, arg))
	case "ldirectord":
		if !im.opts.Ldirectord {
			im.Dropped(m.l.Position, "%s: the virtual services are in %s; import that file, too", word, cmp.Or(arg, "ldirectord.cf"))
		}
	case "LVSSyncDaemonSwap":
		m.sync = true
	case "MailTo":
		im.mailTo(m.l, arg)
	case "SendArp":
		if host, _, _ := strings.Cut(arg, "/"); !slices.ContainsFunc(m.vips, func(a address) bool { return a.ip.Addr().String() == host }) {
			im.Dropped(m.l.Position, "%s: ipvsd sends gratuitous ARP only for its own VIPs; write a [[vip]] for this address", word)
			break
		}
		fallthrough
	case "Delay":
		im.Unneeded(m.l.Position, script)
	case "Route":
		im.Dropped(m.l.Position, `%s: add it to the [[vip]], such as routes = ["198.51.100.0/24 via 192.0.2.1"]`, word)
	case "IPsrcaddr":
		host, _, _ := strings.Cut(arg, "/")
		im.Dropped(m.l.Position,
			`IPsrcaddr: haresources doesn't name the gateway; add routes = ["default via GATEWAY src %s"] to the [[vip]]`, host)
	default:
		return false
	}
	return true
}

// mailTo reads "ADDRESS,ADDRESS::SUBJECT". ipvsd's subject says what happened.
func (im *importer) mailTo(l line, arg string) {
	const most = 100 // recipients in [email]
	list, _, _ := strings.Cut(arg, "::")
	for text := range strings.SplitSeq(list, ",") {
		switch a, ok := convert.MailAddress(text); {
		case !ok:
			im.Dropped(l.Position, "MailTo: %q is not a mail address", text)
		case slices.Contains(im.mail, a):
		case len(im.mail) == most:
			im.Dropped(l.Position, "MailTo: %s gets no mail; the maximum is %d addresses", a, most)
		default:
			if im.mail = append(im.mail, a); len(im.mail) == 1 {
				im.Info(l.Position, "MailTo: ipvsd also reports real servers to these addresses, and sends by SMTP to localhost:25; "+
					"check that a mail server listens there")
			}
		}
	}
}

func isAddr(s string) bool {
	_, err := netip.ParseAddr(s)
	return err == nil
}

// address parses "192.0.2.10/24/eth0/192.0.2.255". Everything after the first
// part is optional.
func (im *importer) address(l line, text string) address {
	const digits = "0123456789"
	a := address{text: text}
	host, rest, _ := strings.Cut(text, "/")
	mask := ""
	for i, p := range strings.Split(rest, "/") {
		switch {
		case p == "":
		case i == 0 && strings.Trim(p, digits+".") == "":
			mask = p
		case isAddr(p): // not needed: the broadcast address follows from the mask
		case a.iface == "" && strings.Trim(p, digits) != "":
			name, _, alias := strings.Cut(p, ":")
			if a.iface = im.InterfaceName(l.Position, "", name); alias {
				a.label = p
			}
		default:
			im.Dropped(l.Position, "%s: the parameter %q is unknown", text, p)
		}
	}
	a.ip, a.bad = convert.VIP(host, mask)
	return a
}
