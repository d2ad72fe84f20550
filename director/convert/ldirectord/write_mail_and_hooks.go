package ldirectord

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert"
)

// sectionMail are the mail directives that a section may have, but that apply
// to all virtual services in ipvsd.
var sectionMail = []string{"smtp", "emailalertstatus", "emailalertfreq"}

// notifications writes [hooks], [email] and maintenance_dir. If several files
// set a key, the first one wins.
func (b *builder) notifications(p *parsed) {
	if i := p.global("maintenancedir"); i != nil {
		if strings.HasPrefix(i.text, "/") {
			b.once(p, "director", "maintenance_dir", i.text, i)
			p.remark(i.line, "|maintenancedir: files named after addresses work as before. For a file named after a host, "+
				"ldirectord looks up the name of each real server's address, with or without its domain; "+
				"ipvsd looks up the addresses of the file's name, once a minute. A port in a file's name is the one in the IPVS table")
		} else {
			p.noteDropped(i.line, "maintenancedir: %q doesn't begin with /|; it was left out", i.text)
		}
	}
	b.callback(p)
	if i := p.global("emailalert"); i != nil {
		if list := p.addresses(i); len(list) > 0 {
			b.once(p, "email", "to", list, i)
		}
		if p.global("smtp") == nil {
			p.remark(i.line, "|emailalert: ldirectord runs this machine's mail program; ipvsd sends mail by SMTP to localhost:25, so check that a mail server listens there")
		}
	}
	if i := p.global("emailalertfrom"); i != nil {
		if from, ok := convert.MailAddress(i.text); ok {
			b.once(p, "email", "from", from, i)
		} else {
			p.noteDropped(i.line, "emailalertfrom: %q is not a mail address|; it was left out", i.text)
		}
	}
	for _, name := range sectionMail {
		if i := p.global(name); i != nil {
			b.mailSetting(p, i)
		}
		for _, v := range p.virtuals {
			if i := v.own(name); i != nil && !quietSection(p, v, i) {
				b.mailSetting(p, i)
			}
		}
	}
}

// quietSection reports whether a section's emailalertstatus only disables its
// own mail, which email = "off" does in ipvsd.
func quietSection(p *parsed, v *virtual, i *item) bool {
	return i.name == "emailalertstatus" && len(noneLeft(i)) == 0 && p.either(v, "emailalert") != nil
}

// noneLeft returns the states in which mail is sent.
func noneLeft(i *item) []string {
	return slices.DeleteFunc(splitStates(i.text), func(s string) bool { return s == "none" || s == "" })
}

// mailSetting writes one of the directives in sectionMail.
func (b *builder) mailSetting(p *parsed, i *item) {
	switch i.name {
	case "smtp":
		if strings.Contains(i.text, "+") {
			p.noteDropped(i.line, "smtp: %q is not a host|; it was left out", i.text)
			return
		}
		b.once(p, "email", "smtp", i.text+":25", i)
	case "emailalertfreq":
		if i.num == 0 {
			return
		}
		if i.num < 10 {
			p.remark(i.line, "emailalertfreq: ipvsd repeats a mail at most every 10 s|; the output has 10 s")
		}
		b.once(p, "email", "repeat", secondsOf(max(i.num, 10)), i)
	case "emailalertstatus":
		states := noneLeft(i)
		switch {
		case len(states) == 0:
			states = []string{"none"}
		case slices.Contains(states, "all"):
			states = []string{"all"}
		}
		b.once(p, "email", "only", states, i)
	}
}

func (p *parsed) addresses(i *item) []string {
	var out []string
	for text := range strings.SplitSeq(i.text, ",") {
		a, ok := convert.MailAddress(text)
		switch {
		case strings.TrimSpace(text) == "":
		case !ok:
			p.noteDropped(i.line, "emailalert: %q is not a mail address|; it was left out", strings.TrimSpace(text))
		default:
			out = append(out, a)
		}
	}
	return out
}

// callback writes the reload hook. ldirectord runs the program with the
// configuration file as its only argument.
func (b *builder) callback(p *parsed) {
	i := p.global("callback")
	if i == nil || strings.TrimSpace(i.text) == "" || p.loading {
		return
	}
	if len(strings.Fields(i.text)) > 1 {
		p.remark(i.line, "callback: ldirectord never runs it with arguments; ipvsd does")
	}
	p.noteDropped(i.line, "callback: ipvsd runs it after a reload, "+
		"as the user ipvsd and with the path of ipvsd's configuration file as its argument; check that it still works")
	b.once(p, "hooks", "reload", append(shell(i.text), config.DefaultFile), i)
}

// shell converts a command line to a list. A simple command is split into
// words. Anything else is run by a shell, which also passes on additional
// arguments.
func shell(line string) []string {
	words := strings.Fields(line)
	if len(words) > 0 && strings.HasPrefix(words[0], "/") && !strings.ContainsAny(line, "$`\\;|&<>()*?~'\"[]{}!#=\x00") {
		return words
	}
	return throughShell(line)
}

func throughShell(line string) []string {
	return []string{"/bin/sh", "-c", strings.ReplaceAll(line, "\x00", "") + ` "$@"`, "sh"}
}

// hooks writes the fallbackcommand. Its arguments identify the virtual service,
// so each virtual service has its own hooks.
func (w *virtualWriter) hooks() {
	i := w.either(w.v, "fallbackcommand")
	if i == nil || i.text == "" || i.text == `""` || w.v.off {
		return
	}
	where, protocol := ":0", "fwm"
	if v := w.v; v.host != "" {
		where, protocol = netip.AddrPortFrom(v.addr.Addr, v.number).String(), v.protocol
	}
	w.noteDropped(i.line, "|%s", convert.NeedsRoot)
	h := w.t.Table("hooks")
	w.places[h] = w.at(i.line)
	command := shell(i.text)
	if w.loading { // also for a script without #!; a process that kept the output of a hook open would be killed
		command = throughShell("exec >/dev/null 2>&1; " + i.text)
	}
	arguments := func(word string) []string { return append(slices.Clone(command), word, where, protocol) }
	put(h, "virtual_down", arguments("start"), i)
	h.Set("virtual_up", arguments("stop"))
}

// email writes the mail recipients of one virtual service if they differ from
// those of [email].
func (w *virtualWriter) email() {
	v := w.v
	if i := v.own("emailalertstatus"); i != nil && quietSection(w.parsed, v, i) {
		put(w.t, "email", "off", i)
		return
	}
	if i := v.own("emailalert"); i != nil {
		if list := w.addresses(i); len(list) > 0 {
			put(w.t, "email", list, i)
		}
	}
}
