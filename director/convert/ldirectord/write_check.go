package ldirectord

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

var hostName = convert.Pattern(`^[A-Za-z0-9._:\[\]-]*[A-Za-z0-9\]]$`)

func (w *virtualWriter) check(reals []real) {
	port, portItem := w.checkPort(reals)
	w.port = port
	if (w.kind == checker.Connect || w.kind == checker.SimpleTCP) && port == 0 && w.v.host == "" {
		w.noPort(reals)
	}
	w.implicitTLS(reals)
	c := w.t.Table("check")
	w.places[c] = w.at(w.v.line)
	typeItem := w.v.own("checktype")
	if typeItem == nil || typeItem.text == "negotiate" || w.ratio > 0 {
		typeItem = w.v.own("service")
	}
	put(c, "type", string(w.kind), typeItem).Note(w.why)
	if !w.kind.Checked() {
		if w.v.hasTimes() { // for later, when the operator writes another type
			w.times(c)
		}
		return
	}
	w.times(c)
	if port != 0 {
		put(c, "port", int(port), portItem)
	}
	w.texts(c, reals)
	w.logins(c)
	w.command(c)
	w.certificate(c)
	if w.ratio > 0 {
		put(c, "connect_ratio", int(min(w.ratio, 65535)), w.v.own("checktype"))
	}
}

// implicitTLS changes smtp to smtps on port 465, where TLS begins with the
// first byte.
func (pl *checkChoice) implicitTLS(reals []real) {
	other := func(r real) bool { return r.checked(pl.v) != 465 }
	if pl.kind != checker.SMTP || len(reals) == 0 || pl.v.own("checkport") != nil || slices.ContainsFunc(reals, other) {
		return
	}
	if !pl.loading {
		pl.kind = checker.SMTPS
	}
	pl.remark(pl.v.line, `port 465 speaks TLS from the first byte, which ldirectord's smtp doesn't: it always counts the servers as down|. The output has type = "smtps"|; write checktype=connect`)
}

// noPort sets the check to off if no real server has a port for a connect
// check.
func (w *virtualWriter) noPort(reals []real) {
	switch {
	case slices.ContainsFunc(reals, func(r real) bool { return !r.unusable && r.here(w.v) != 0 }):
		return
	case w.v.service == unknownService:
		w.kind = checker.Ping
		return
	}
	w.setOff("ldirectord has no port to connect to")
}

// times writes the times that differ from [check].
func (w *virtualWriter) times(c *emit.Table) {
	if w.interval != w.common.interval {
		put(c, "interval", w.interval, w.v.own("checkinterval"))
	}
	if w.timeout != w.common.timeout {
		put(c, "timeout", w.timeout, timeoutItem(w.timeout, w.v.own("checktimeout"), w.v.own("negotiatetimeout")))
	}
	if w.fall != w.common.fall {
		put(c, "fall", w.fall, w.v.own("failurecount"))
	}
}

// timeoutItem returns the one of the two directives, which may be missing, that a
// timeout comes from.
func timeoutItem(timeout time.Duration, check, negotiate *item) *item {
	if check == nil || negotiate != nil && secondsOf(negotiate.num) == timeout {
		return negotiate
	}
	return check
}

// hasTimes reports whether the section sets times of its own.
func (v *virtual) hasTimes() bool {
	return slices.ContainsFunc([]string{"checkinterval", "checktimeout", "negotiatetimeout", "failurecount"}, func(name string) bool { return v.own(name) != nil })
}

// texts writes the request and the expected answer.
func (w *virtualWriter) texts(c *emit.Table, reals []real) {
	v, method := w.v, w.v.own("httpmethod")
	head := method != nil && method.text == "HEAD"
	for _, name := range []string{"request", "receive", "httpmethod", "virtualhost", "login", "passwd", "secret", "database"} {
		usual := v.service == "none" || v.service == unknownService || name == "httpmethod" && !head
		if i := v.own(name); i != nil && !w.takes(name) && !usual {
			w.remark(i.line, "%s: ldirectord ignores it in a check of this type|; it was left out", name)
		}
	}
	if i := w.used("virtualhost"); i != nil && i.text != "" {
		if hostName().MatchString(i.text) {
			put(c, "virtualhost", i.text, i)
		} else {
			w.cannotRun(i.line, "virtualhost: %q is not a host name|; it was left out", shorten(i.text))
		}
	}
	if head && w.takes("httpmethod") {
		if v.own("receive") != nil || slices.ContainsFunc(reals, func(r real) bool { return r.receive != "" }) {
			w.neverUp(method.line, "httpmethod: the answer to HEAD has no body to compare with receive, so ldirectord always counts the servers as down|; the output has GET|; write GET")
		} else {
			put(c, "method", "HEAD", method)
		}
	}
	if i := w.used("request"); i != nil {
		w.setRequest(c, i, w.request(i, i.text, false))
	}
	if i := w.used("receive"); i != nil && i.text != "" {
		w.receive(c, i, i.text)
	} else if w.kind == checker.UDP { // ldirectord needs an answer
		w.receive(c, w.v.item, ".")
	}
}

// setRequest writes a converted request. For simpletcp its key is send.
func (w *virtualWriter) setRequest(t *emit.Table, i *item, text string) {
	key := "request"
	if w.kind == checker.SimpleTCP || w.kind == checker.UDP {
		key, text = "send", strings.ReplaceAll(text, `\n`, "\n")
		if raw := i.bytes(text); raw != text || strings.HasPrefix(text, "hex:") {
			text = fmt.Sprintf("hex:%x", raw)
		}
	}
	if text != "" {
		put(t, key, text, i)
	}
}

// request converts a request. An HTTP check needs a path. Other types need the
// text without the leading / that ldirectord adds. A real server's own request
// may be a complete URL, which replaces server and port.
func (pl *checkChoice) request(i *item, text string, own bool) string {
	bare := strings.TrimPrefix(text, "/")
	_, after, whole := strings.Cut(bare, "://")
	switch {
	case pl.kind != checker.HTTP && pl.kind != checker.HTTPS && pl.kind != checker.HTTPProxy:
		return bare
	case whole && pl.kind == checker.HTTPProxy:
		text = bare
	case own && strings.HasPrefix(bare, string(pl.kind)+"://"): // ownCheck writes the host
		_, text, _ = strings.Cut(after, "/")
		text = "/" + text
	default:
		text = "/" + bare
	}
	var b strings.Builder
	for _, c := range []byte(i.bytes(text)) {
		if c <= ' ' || c > '~' || strings.IndexByte("\"<>[\\]^`{|}", c) >= 0 {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	encoded := b.String()
	if encoded != text {
		pl.remark(i.line, "|the request %q is sent as %s", text, encoded)
	}
	return encoded
}

// receive writes a pattern if RE2 supports it.
func (w *virtualWriter) receive(t *emit.Table, i *item, perl string) {
	if perl == "" {
		return
	}
	key := "receive"
	if w.kind == checker.SimpleTCP || w.kind == checker.UDP {
		key = "expect"
	}
	text := asUTF8(i.bytes(perl))
	re2, problem := pattern(text, slices.Contains([]checker.Type{checker.HTTP, checker.HTTPS, checker.HTTPProxy, checker.FTP}, w.kind))
	if problem != "" {
		w.cannotRun(i.line, "receive: %s|; the imported check accepts any answer until you change the pattern|; "+
			"change the pattern", problem)
		put(t, key, perl, i).Disable().Note("not a valid regular expression (RE2)")
		return
	}
	put(t, key, re2, i)
}

// logins writes the login and the paths of the files with secrets.
func (w *virtualWriter) logins(c *emit.Table) {
	if i := w.used("login"); i != nil {
		switch text := w.login(i); {
		case text == "":
			return
		case w.kind != checker.SIP:
			put(c, "login", text, i)
		case strings.ContainsAny(text, " \t<>\""):
			w.cannotRun(i.line, "login: %q is not a SIP user|; it was left out", text)
		case !strings.Contains(text, "@"):
			put(c, "request", "sip:"+text, i)
		default:
			put(c, "login", text, i)
		}
		if w.kind == checker.Radius {
			c.Set("unsigned_first", true).Note("ldirectord sends no Message-Authenticator")
		}
	} else if i := w.used("passwd"); i != nil {
		w.remark(i.line, "passwd: ldirectord ignores it without a login|; it was left out")
		return
	}
	if i := w.used("database"); i != nil {
		put(c, "database", i.text, i)
	}
	for _, s := range []struct{ name, key string }{{"passwd", "password_file"}, {"secret", "secret_file"}} {
		i := w.used(s.name)
		if i == nil {
			continue
		}
		path := w.opts.SecretPath(w.v.label() + "-" + s.name)
		w.secrets = append(w.secrets, convert.Secret{Path: path, Text: i.bytes(i.text)})
		i.After = ""
		put(c, s.key, path, i)
		if !w.opts.SecretsWritten {
			w.noteDropped(i.line, "|%s: ipvsd reads secrets from files; import with --secrets DIR, which writes them, "+
				"or create the file yourself (see %s in the output), with mode 0600", s.name, s.key)
		}
	}
}

// login returns the login name, or "" if the check needs a password and there
// is none.
func (w *virtualWriter) login(i *item) string {
	if w.v.own("passwd") != nil || !w.takes("passwd") {
		return i.text
	}
	switch w.kind {
	case checker.MySQL, checker.PgSQL, checker.Radius:
		return i.text
	case checker.FTP:
		if i.text == "anonymous" {
			return i.text
		}
	case checker.LDAP, checker.LDAPS:
		w.remark(i.line, "login: without passwd ldirectord binds anonymously|; it was left out")
		return ""
	}
	w.cannotRun(i.line, "login: it needs passwd, which is missing|; it was left out, so the check doesn't log in")
	return ""
}

// label returns a name for the virtual service that is used in file names.
func (v *virtual) label() string {
	label := strings.Trim(v.host, "[]") + "-" + v.port
	switch {
	case v.host == "":
		return withIPv6Suffix("fwmark", v.v6) + "-" + v.mark
	case v.addr.IsValid():
		label = fmt.Sprintf("%s-%d", v.addr.Addr, v.number)
	}
	if v.protocol != "tcp" {
		label += "-" + v.protocol
	}
	return label
}

// perl runs the checks of the type external-perl.
const perl = "/usr/bin/perl"

// command writes the program of an external check.
func (w *virtualWriter) command(c *emit.Table) {
	if w.kind != checker.External {
		return
	}
	i, text := w.v.own("checkcommand"), "/bin/true"
	if i != nil {
		text = i.text
		w.noteDropped(i.line, "|%s", convert.NeedsRoot)
	}
	if kind := w.v.own("checktype"); kind.text == "external-perl" {
		w.remark(kind.line, "|checktype: ldirectord runs the file in its own process; the output starts perl for each check, so the file must load its modules, read @ARGV and end with exit")
		put(c, "command", []string{perl, text}, i)
		return
	}
	words := strings.Fields(text)
	if w.loading {
		words = []string{text}
	}
	if len(words) > 1 {
		w.remark(i.line, "checkcommand: ldirectord reads the whole value as the path of one program, which doesn't exist, "+
			"and counts the servers as down; the output has a program with arguments")
	}
	if !strings.HasPrefix(words[0], "/") {
		words = append([]string{"/usr/bin/env"}, words...)
	}
	put(c, "command", words, i)
}

// certificate writes how strictly TLS certificates are verified. ldirectord
// verifies the chain, but not the name; ipvsd verifies both or nothing.
func (w *virtualWriter) certificate(c *emit.Table) {
	switch w.kind {
	case checker.LDAPS:
		c.Set("verify", false).Note("as ldirectord does")
	case checker.HTTPS, checker.IMAPS, checker.POPS, checker.SMTPS:
		if w.loading { // see complete
			return
		}
		if c.Get("virtualhost") != nil {
			w.remark(w.v.line, "ldirectord verifies a certificate, but not the name in it; "+
				"the imported check also verifies that it has the name in virtualhost")
			return
		}
		nameKey := "server_name"
		if w.kind == checker.HTTPS {
			nameKey = "virtualhost"
		}
		c.Set("verify", false).Note("safer: true, with " + nameKey)
		w.noteDropped(w.v.line, "ldirectord verifies a certificate, but not the name in it; ipvsd verifies both or nothing, "+
			"and no virtualhost gives the name, so the output has verify = false. "+
			"It is safer to set %s and verify = true there", nameKey)
	}
}

// checkPort returns the port that ldirectord checks: checkport, else the port of the real server in the file, else the
// default port of the service. It is 0 if ipvsd checks the same one by default.
func (w *virtualWriter) checkPort(reals []real) (port uint16, from *item) {
	if !w.hasPort() {
		return 0, nil
	}
	reals = usable(reals)
	if i := w.v.own("checkport"); i != nil {
		port = uint16(i.num)
		if len(reals) > 0 && !slices.ContainsFunc(reals, func(r real) bool { return r.here(w.v) != port }) {
			return 0, nil
		}
		return port, i
	}
	var ports []uint16
	for _, r := range reals {
		ports = append(ports, r.checked(w.v))
	}
	alike := func(port uint16) (n int) { // how many servers ipvsd then checks as ldirectord does
		for i, r := range reals {
			if ports[i] == cmp.Or(port, r.here(w.v)) {
				n++
			}
		}
		return n
	}
	if usual := mostCommon(ports); alike(usual) > alike(0) {
		port = usual
	}
	for _, r := range reals {
		w.portAdvice(r, port)
	}
	return port, nil
}

// portAdvice adds remarks about the port on which a server is checked. port is the common port of all servers, or 0.
func (pl *checkChoice) portAdvice(r real, port uint16) {
	theirs, ours := r.checked(pl.v), cmp.Or(port, r.here(pl.v))
	switch {
	case theirs == ours && r.written == 0 && theirs != pl.v.number && pl.v.number != 0:
		pl.remark(r.line, "the server has no port, so ldirectord checks it on the default port of %s, %d, not on the virtual service's|; so does the output", pl.v.service, theirs)
	case theirs == 0 && pl.v.service == unknownService:
	case theirs == 0 && ours != 0:
		pl.remark(r.line, "without a port ldirectord can't check the server and always counts it as down|; the output has a check on port %d|; ipvsd checks port %[1]d", ours)
	}
}

// ownCheck writes what the check of one real server has differently: its port, or all of a URL that replaces the server.
func (w *virtualWriter) ownCheck(e *emit.Table, r real) {
	if u := w.ownURL(r); u != nil {
		a, err := w.resolve(u.Hostname(), w.v.v6)
		port, ok := w.servicePort(cmp.Or(u.Port(), u.Scheme), "tcp")
		if err != nil || !ok {
			w.cannotRun(r.line, "ldirectord sends the request to %s, which can't be resolved"+
				"|; in the output it goes to the real server", shorten(u.Host))
			return
		}
		w.remark(r.line, "ldirectord sends the request to %s instead of the real server|; so does the output", shorten(u.Host))
		check := emit.Inline{{Key: "address", Value: withPort(a.Addr, port)}}
		if w.v.own("virtualhost") == nil {
			check = append(check, emit.Pair{Key: "virtualhost", Value: checker.HostText(r.addr)})
		}
		e.Set("check", check)
	} else if port := r.checked(w.v); w.hasPort() && w.v.own("checkport") == nil && port != 0 && port != cmp.Or(w.port, r.here(w.v)) {
		e.Set("check", emit.Inline{{Key: "port", Value: port}})
	}
}

// ownURL returns the request of a real server if it replaces the server's address, or nil.
func (pl *checkChoice) ownURL(r real) *url.URL {
	u, err := url.Parse(strings.TrimPrefix(r.request, "/"))
	if err != nil || pl.kind != checker.HTTP && pl.kind != checker.HTTPS || u.Scheme != string(pl.kind) {
		return nil
	}
	return u
}

// hasPort reports whether the check uses a port.
func (pl *checkChoice) hasPort() bool {
	return pl.kind == checker.Connect || pl.kind == checker.UDP || slices.Contains(services, string(pl.kind))
}

// checked returns the port that ldirectord checks, or 0.
func (r real) checked(v *virtual) uint16 {
	return cmp.Or(r.written, defaultPorts[v.service])
}

// here returns the port that ipvsd checks by default.
func (r real) here(v *virtual) uint16 {
	return cmp.Or(r.port, v.number)
}
