package keepalived

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

// alerts has the defaults of smtp_alert for blocks that do not set it.
type alerts struct {
	virtual, real bool
}

const (
	maxMailTo   = 100
	smtpPort    = 25
	maxHookText = 100_000 // the kernel's limit for one argument is 128 KiB
)

// mail writes [email].
func (im *importer) mail(globals []*node) {
	im.alerts = alerts{real: true} // keepalived's default: mail about real servers only
	var to []string
	var from *node
	for _, g := range globals {
		for _, key := range []string{"smtp_alert", "smtp_alert_checker"} { // the second one takes precedence
			if n := g.last(key); n != nil {
				im.alerts.virtual, im.alerts.real = enabled(n), enabled(n)
			}
		}
		for _, block := range g.all("notification_email") {
			from = block
			for _, e := range block.body {
				if a, ok := convert.MailAddress(e.text); !ok {
					im.noteDropped(block, "%q is not a mail address", e.text)
				} else if !slices.Contains(to, a) {
					to = append(to, a)
				}
			}
		}
	}
	if len(to) > maxMailTo {
		im.noteDropped(from, "there are %d addresses; the maximum is %d, and the others get no mail", len(to), maxMailTo)
		to = to[:maxMailTo]
	}
	if im.notes.mail = len(to) > 0; im.notes.mail {
		set(im.doc.Table("email"), from, "to", to)
	}
	for _, g := range globals {
		if n := g.last("notification_email_from"); n != nil {
			if a, ok := convert.MailAddress(strings.TrimSpace(strings.TrimPrefix(n.text, n.key()))); ok {
				set(im.doc.Table("email"), n, "from", a)
			} else {
				im.noteDropped(n, "%q is not a mail address", n.arg(0))
			}
		}
		if n := g.last("smtp_server"); n != nil {
			im.smtpServer(n)
		}
	}
}

// roleMail writes role_changes if keepalived sends mail about an instance or a sync group.
func (c *cluster) roleMail() {
	var def, on *node
	for _, key := range []string{"smtp_alert", "smtp_alert_vrrp"} { // the second one takes precedence
		for _, g := range c.global {
			def = cmp.Or(g.last(key), def)
		}
	}
	for _, block := range slices.Concat(c.instances, c.syncs) {
		if n := cmp.Or(block.last("smtp_alert"), def); enabled(n) && c.notes.mail {
			on = cmp.Or(on, n)
		} else if n != nil && n != def && !c.notes.mail {
			c.unneeded(n, n.key())
		}
	}
	if on != nil {
		set(c.doc.Table("email"), on, "role_changes", true)
	}
}

// smtpServer writes smtp. The server may be a host name.
func (im *importer) smtpServer(n *node) {
	host, port := n.arg(0), int64(smtpPort)
	if n.arg(1) != "" {
		port = im.number(n, 1, smtpPort, 1, 65535)
	}
	if _, err := netip.ParseAddr(host); host == "" || err != nil && strings.Trim(host, alphanumeric+".-_") != "" {
		im.noteDropped(n, "%q is not a mail server", host)
		return
	}
	set(im.doc.Table("email"), n, "smtp", net.JoinHostPort(host, strconv.FormatInt(port, 10)))
}

// email writes whether mail is sent for this virtual service. ipvsd sends mail
// about all of its real servers or about none.
func (v *virtual) email() {
	told := func(n *node, def bool) bool {
		if n = n.last("smtp_alert"); n != nil {
			return enabled(n)
		}
		return def
	}
	all := v.n.all("real_server")
	silent := slices.DeleteFunc(slices.Clone(all), func(n *node) bool { return told(n, v.alerts.real) })
	switch {
	case !v.notes.mail:
		for _, n := range append(all, v.n) {
			if a := n.last("smtp_alert"); a != nil {
				v.unneeded(a, a.key())
			}
		}
	case !told(v.n, v.alerts.virtual) && len(silent) == len(all):
		set(v.t, v.n.last("smtp_alert"), "email", "off")
	case len(silent) > 0:
		v.noteDropped(silent[0], "keepalived sends no mail about this real server; "+
			"ipvsd's mail about a virtual service covers all of its real servers")
	}
}

func (v *virtual) hooks(reals []*real) {
	v.realHook(reals, "real_up", "notify_up")
	v.realHook(reals, "real_down", "notify_down")
	for _, k := range []struct{ key, word string }{{"virtual_up", "quorum_up"}, {"virtual_down", "quorum_down"}} {
		n := v.n.last(k.word)
		if argv := v.commandLine(n); len(argv) > 0 {
			v.hook(n, k.key, argv)
		}
	}
	if v.n.last("quorum_up") != nil { // keepalived runs it at its start, with or without alpha
		v.t.Table("hooks").Set("virtual_up_at_start", true)
	}
	if slices.ContainsFunc(reals, v.notifiesAtStart) {
		v.t.Table("hooks").Set("real_up_at_start", true)
	}
}

// notifiesAtStart reports whether keepalived runs notify_up for a real server that is up from the beginning.
func (v *virtual) notifiesAtStart(r *real) bool {
	if r.bad != "" || r.n.last("notify_up") == nil {
		return false
	}
	return v.initNotifies || slices.ContainsFunc(r.n.all(checkers...), func(check *node) bool {
		if own := inner([]*node{check, r.n}, "alpha"); own != nil {
			return enabled(own)
		}
		return v.n.last("alpha") != nil // keepalived ignores an argument here
	})
}

func (v *virtual) hook(n *node, key string, argv []string) {
	v.Dropped(n.Position, convert.NeedsRoot)
	set(v.t.Table("hooks"), n, key, argv)
}

// realHook writes the program for real servers. If they have different
// programs, a shell script selects the right one.
func (v *virtual) realHook(reals []*real, key, word string) {
	var first *node
	var programs []string // quoted for a shell
	var direct []string   // the last program without a shell
	of := make(map[string][]string)
	count := 0
	for _, r := range reals {
		if r.bad != "" {
			continue
		}
		count++
		n := r.n.last(word)
		argv := v.commandLine(n)
		if len(argv) == 0 {
			continue
		}
		first = cmp.Or(first, n)
		text := shellLine(argv)
		if of[text] == nil {
			programs = append(programs, text)
		}
		of[text] = append(of[text], escape.ShellWord(netip.AddrPortFrom(r.addr, r.port).String()))
		direct = argv
	}
	switch {
	case first == nil:
	case len(programs) == 1 && len(of[programs[0]]) == count:
		v.hook(first, key, direct)
	default:
		var b strings.Builder
		b.WriteString("case $IPVSD_REAL in")
		for _, p := range programs {
			b.WriteString(" " + strings.Join(of[p], "|") + ") exec " + p + ";;")
		}
		b.WriteString(" esac")
		if b.Len() > maxHookText {
			v.noteDropped(first, "too many different programs; set %s in [virtual.hooks] to a single program that reads IPVSD_REAL", key)
			return
		}
		v.hook(first, key, []string{"/bin/sh", "-c", b.String()})
	}
}
