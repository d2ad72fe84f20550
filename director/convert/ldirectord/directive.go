package ldirectord

import (
	"fmt"
	"strings"
)

// reading is the result of parsing a value.
type reading struct {
	text string
	num  int64
	bad  bool // the value is unusable

	refused bool   // ldirectord rejects the line
	misread string // how ldirectord silently misreads the value
	instead string // what the output of an import has then
	theirs  string // the value for ldirectord, if text is another one
}

// where says where a directive may occur.
type where uint8

const (
	global where = 1 << iota
	section
	heading // the first line of a section
	both    = global | section
	outside = global | heading
)

// spec describes a directive: where it may occur, and how its value is parsed.
type spec struct {
	where where
	read  func(value, full string, in where) reading
	quiet bool // the value is a secret
}

// specs has all directives.
var specs = map[string]spec{
	"virtual":  {where: heading},
	"virtual6": {where: heading},

	"checktimeout":     {where: both, read: timeout},
	"negotiatetimeout": {where: both, read: timeout},
	"checkinterval":    {where: both, read: number(1)},
	"checkcount":       {where: both, read: number(1)},
	"failurecount":     {where: both, read: number(1)},
	"quiescent":        {where: both, read: yesNo},
	"cleanstop":        {where: both, read: yesNo},
	"fallback":         {where: both, read: rest},
	"fallback6":        {where: both, read: rest},
	"fallbackcommand":  {where: both, read: command},
	"emailalert":       {where: both, read: mail},
	"emailalertfreq":   {where: both, read: leadingNumber},
	"emailalertstatus": {where: both, read: mailStates},
	"smtp":             {where: both, read: mailServer},

	"autoreload":     {where: global, read: yesNo},
	"fork":           {where: global, read: yesNo},
	"readdquiescent": {where: global, read: yesNo},
	"supervised":     {where: global, read: yesNo},
	"callback":       {where: global, read: quoted(true)},
	"logfile":        {where: global, read: quoted(true)},
	"execute":        {where: global, read: rest},
	"emailalertfrom": {where: global, read: notEmpty},
	"maintenancedir": {where: global, read: notEmpty},

	"real":         {where: section, read: rest},
	"real6":        {where: section, read: rest},
	"checktype":    {where: section, read: checkType},
	"service":      {where: section, read: service},
	"checkcommand": {where: section, read: command},
	"checkport":    {where: section, read: portNumber},
	"request":      {where: section, read: quoted(false)},
	"receive":      {where: section, read: quoted(false)},
	"httpmethod":   {where: section, read: method},
	"virtualhost":  {where: section, read: virtualHost},
	"login":        {where: section, read: quoted(false)},
	"passwd":       {where: section, read: quoted(false), quiet: true},
	"secret":       {where: section, read: quoted(false), quiet: true},
	"database":     {where: section, read: quoted(false)},
	"load":         {where: section, read: load}, // obsolete
	"scheduler":    {where: section, read: letters},
	"schedflags":   {where: section, read: firstWord},
	"persistent":   {where: section, read: number(0)},
	"netmask":      {where: section, read: rest}, // see fits
	"protocol":     {where: section, read: word("tcp", "udp", "fwm")},
	"ops":          {where: section, read: yesNo},
	"monitorfile":  {where: section, read: command},
	"servicename":  {where: section, read: rest},
	"comment":      {where: section, read: rest},
}

// allowed reports whether a directive may occur in this place.
func allowed(name string, in where) bool { return specs[name].where&in != 0 }

// services are the services that ldirectord can test with a negotiate check.
var services = []string{
	"dns", "ftp", "http", "https", "http_proxy", "imap", "imaps", "ldap", "ldaps", "mysql", "nntp", "none", "oracle",
	"pgsql", "pop", "pops", "radius", "simpletcp", "sip", "smtp", "submission",
}

// read parses the value of an item and adds notes about it. v is the section
// of the item, or nil for a global directive.
func (p *parsed) read(i *item, v *virtual) {
	in := global
	if v != nil {
		in = section
	}
	s := specs[i.name]
	i.reading = s.read(i.value, i.full, in)
	if v != nil {
		p.fits(i, v)
	}
	value, text := fmt.Sprintf("%q", shorten(i.full)), fmt.Sprintf("%q", i.text)
	if s.quiet {
		value, text = "this value", "what it probably means"
	}
	switch {
	case i.bad && i.refused:
		p.refuseDropped(i.line, "%s: ldirectord rejects %s|; it was left out", i.name, value)
	case i.bad:
		p.noteDropped(i.line, "%s: %s has no effect|; it was left out", i.name, value)
	case i.refused && i.name == "service" && i.text == unknownService:
		p.refuseDropped(i.line, "service: ldirectord rejects %s, which is none of its services|; "+
			"the imported check only connects to the real servers", value)
	case i.refused:
		p.refuse(i.line, "%s: ldirectord rejects the form of this value: quotes, spaces, capitals or a comment|; it was read as %s|; %s", i.name, text, s.cure(i))
	case i.misread != "":
		p.remark(i.line, "%s: %s|%s", i.name, i.misread, i.instead)
	}
	if p.loading && i.theirs != "" {
		i.text = i.theirs
	}
}

// cure says how to write a value whose form ldirectord rejects.
func (s spec) cure(i *item) string {
	value := i.text
	if s.quiet {
		value = "…"
	}
	if s.read(i.text, i.text, global).refused {
		value = `"` + value + `"`
	}
	if strings.Contains(i.text, "#") {
		return "a # begins a comment, also in quotes"
	}
	return fmt.Sprintf("write %s=%s and nothing after it", i.name, shorten(value))
}

// fits validates what depends on the section.
func (p *parsed) fits(i *item, v *virtual) {
	switch i.name {
	case "fallback", "fallback6":
		if right := withIPv6Suffix("fallback", v.v6); i.name != right {
			p.refuse(i.line, "in a %s it must be %s; ldirectord rejects this line|. It was read as that", v.name, right)
			i.name = right
		}
	case "protocol":
		if (v.host == "") != (i.text == "fwm") { // only a firewall mark has fwm, and nothing else
			i.bad, i.refused = true, true
		}
	case "netmask":
		i.reading = netmask(i.value, v.v6)
	}
}

// withIPv6Suffix appends a 6 to a name for IPv6.
func withIPv6Suffix(name string, v6 bool) string {
	if v6 {
		return name + "6"
	}
	return name
}
