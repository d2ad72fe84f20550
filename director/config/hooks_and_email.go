package config

import (
	"fmt"
	"net"
	"net/mail"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/checker"
)

// RetryPolicy is the timeout and the retries of a program.
type RetryPolicy struct {
	Timeout       time.Duration `toml:"timeout"`        // of one attempt
	Retries       int           `toml:"retries"`        // after the first attempt failed
	RetryInterval time.Duration `toml:"retry_interval"` // before the first retry; doubles before each further one
}

var defaultRetryPolicy = RetryPolicy{Timeout: 10 * time.Second, Retries: 10, RetryInterval: 3 * time.Second}

// RoleHooks is the section [cluster.hooks]: programs that run after this
// director's role changed. They run after the addresses moved, and delay only a
// planned move. A program and its arguments are separated by NUL; "" means no
// program.
type RoleHooks struct {
	Active  string `toml:"active" type:"program"`
	Standby string `toml:"standby" type:"program"`
	Fault   string `toml:"fault" type:"program"`
	Stop    string `toml:"stop" type:"program"` // the director stops, and not for a restart
	RetryPolicy

	Required bool `toml:"required" json:",omitzero"` // a failure of Active is critical, and it is repeated as long as the role lasts
}

// Hooks is the section [hooks]: programs that run when something changed. They
// never block the director. They are stored in the same form as in RoleHooks.
type Hooks struct {
	VirtualHooks        // defaults for every virtual service
	Reload       string `toml:"reload" type:"program"`
	RetryPolicy
}

// VirtualHooks are the hooks of one virtual service.
type VirtualHooks struct {
	RealUp      string `toml:"real_up" type:"program"`
	RealDown    string `toml:"real_down" type:"program"`
	VirtualUp   string `toml:"virtual_up" type:"program"`
	VirtualDown string `toml:"virtual_down" type:"program"`

	// Whether the hook also runs for a first result.
	RealUpAtStart    bool `toml:"real_up_at_start"`
	VirtualUpAtStart bool `toml:"virtual_up_at_start"`
}

func (r *diagnostics) checkRetryPolicy(t *position, p RetryPolicy) {
	r.positive(t, "timeout", p.Timeout)
	r.limit(t, "retries", p.Retries, 0, 1000)
}

// neverRun warns about each of the hooks that the table sets.
func (r *diagnostics) neverRun(t *position, why string, keys ...string) {
	for _, key := range keys {
		if t.has(key) {
			r.warnf(t.lineOf(key), "%s: this hook never runs, because %s", key, why)
		}
	}
}

// program reads a program, or a list of a program and its arguments. It uses the
// checker's rules, because the checker runs programs as well. path is the name of the
// table, and at is the place of the key.
func (r *diagnostics) program(path, key string, v any, into *string, at *position) string {
	argv := []string{""}
	if text, ok := v.(string); ok {
		argv[0] = strings.Clone(text)
	} else if problem := readList(&argv, key, v); problem != "" {
		return fmt.Sprintf("%s; or one program: %s = \"/path/of/it\"", problem, key)
	}
	spec := checker.Spec{Type: checker.External, Command: strings.Join(argv, "\x00")}
	switch {
	case slices.ContainsFunc(argv, func(a string) bool { return strings.Contains(a, "\x00") }):
		return "a program's argument can't contain a NUL character; remove it"
	case path == "virtual.hooks" && strings.Join(argv, "") == "": // no program instead of that of [hooks]
		return ""
	case strings.HasSuffix(path, "check"): // validated together with the check's other keys
		*into = spec.Command
		return ""
	case spec.Command == "" || argv[0] == "":
		return fmt.Sprintf("empty; write %s = [\"/path/of/it\", \"argument\"] or leave it out", key)
	}
	*into = spec.Command
	if r.here != nil {
		for _, p := range r.here.filesOf(spec) {
			r.errorf(at.line, "%s: %s", key, strings.ReplaceAll(p.Text, "command =", key+" ="))
			r.markUnusable(p.File)
		}
	}
	var texts []string
	for _, p := range spec.Validate() {
		if p.Field == "command" {
			texts = append(texts, p.Text)
		}
	}
	return strings.Join(texts, "\n")
}

// Email is the section [email]: recipients, events and mail server.
type Email struct {
	To           []string      `toml:"to"`   // default recipients of a virtual service; each as net/mail parses it
	From         string        `toml:"from"` // "": ipvsd at this host
	SMTP         string        `toml:"smtp"` // host:port
	StartTLS     StartTLS      `toml:"starttls"`
	Login        string        `toml:"login"` // "": no login
	PasswordFile string        `toml:"password_file"`
	Only         Phases        `toml:"only"`         // empty: no mail is sent
	Repeat       time.Duration `toml:"repeat"`       // how often mail is repeated for what is still down; 0: never
	RoleChanges  bool          `toml:"role_changes"` // To also gets mail when this director's role changes
}

// StartTLS selects whether mail is encrypted.
type StartTLS string

const (
	AutoTLS   StartTLS = "auto" // if the server offers it
	AlwaysTLS StartTLS = "always"
	NeverTLS  StartTLS = "never"
)

func (s *StartTLS) read(key string, v any) string {
	if on, ok := truth(v); ok { // as starttls of a check
		word := map[bool]StartTLS{true: AlwaysTLS, false: NeverTLS}[on]
		return fmt.Sprintf("%s is ambiguous; write starttls = %q, or \"auto\" to use it if the server offers it", show(v), word)
	}
	return readWord(s, key, v, AutoTLS, AlwaysTLS, NeverTLS)
}

// Phase is the state of the director when a change occurred.
type Phase string

const (
	Starting  Phase = "starting"  // the first check results after the start
	Running   Phase = "running"   // all other changes
	Stopping  Phase = "stopping"  // a stop that removes the virtual services
	Reloading Phase = "reloading" // the first check results of servers that a reload added or changed
)

// Phases is a list of them.
type Phases []Phase

func allPhases() Phases { return Phases{Starting, Running, Stopping, Reloading} }

// read also accepts ldirectord's words all and none as the single value.
func (p *Phases) read(key string, v any) string {
	*p = nil
	var list []string
	if readList(&list, key, v) == "" && len(list) == 1 {
		switch strings.ToLower(trim(list[0])) {
		case "all":
			*p = allPhases()
			return ""
		case "none":
			return ""
		}
	}
	problem := readTexts((*[]Phase)(p), key, v, func(word string) (Phase, string) {
		var phase Phase
		problem := readWord(&phase, key, word, append(allPhases(), "all", "none")...)
		if phase == "all" || phase == "none" {
			problem = fmt.Sprintf("%q can't be combined with other values; write only = [%q]", word, word)
		}
		return phase, problem
	})
	*p = unique(*p)
	return problem
}

// SMTPSPort is the port on which mail servers expect TLS from the beginning.
const SMTPSPort = "465"

const (
	smtpCure  = `write it like "mail.example.org:25"`
	maxMailTo = 100
	minRepeat = 10 * time.Second
)

// mailTo is a virtual service's own list of addresses, or "off".
type mailTo []string

func (m *mailTo) read(key string, v any) string {
	if s, ok := v.(string); ok && slices.Contains([]string{"off", "none"}, strings.ToLower(trim(s))) {
		return ""
	}
	return readList((*[]string)(m), key, v)
}

// checkEmail validates [email] and completes the address of the mail server.
func checkEmail(r *diagnostics, t *position, e *Email) {
	r.checkRecipients(t, "to", e.To)
	if p := MailProblem(e.From); p != "" && r.given(t, "from") {
		r.keyErrorf(t, "from", "%s", p)
	}
	e.SMTP = completeSMTP(r, t, e.SMTP)
	if e.Repeat > 0 && e.Repeat < minRepeat {
		r.keyErrorf(t, "repeat", "%q is too short; write \"0s\" for never, or at least %q", e.Repeat, minRepeat)
	}
	host, port, _ := net.SplitHostPort(e.SMTP)
	switch {
	case e.Login == "" && e.PasswordFile != "":
		r.keyErrorf(t, "password_file", "has no effect without login; add login, the user name for this password")
	case e.Login != "" && !t.has("password_file"):
		r.keyErrorf(t, "login", "needs password_file, a file that holds the password and nothing else")
	case e.PasswordFile == "":
	case !strings.HasPrefix(e.PasswordFile, "/"):
		r.keyErrorf(t, "password_file", "%q doesn't begin with /; write the whole path, such as \"/etc/ipvsd/mail.password\"", e.PasswordFile)
	case r.here != nil && !r.here.closed(e.PasswordFile, unix.R_OK):
		if _, err := checker.ReadSecret(e.PasswordFile); err != nil {
			r.keyErrorf(t, "password_file", "%v", err)
			r.markUnusable(checker.NamedFile{Key: "password_file", Path: e.PasswordFile})
		}
	}
	if e.Login != "" && e.StartTLS == NeverTLS && port != SMTPSPort && !IsLoopback(host) {
		r.keyErrorf(t, "starttls", "%q with login: the password would be sent unencrypted; write \"always\"", NeverTLS)
	}
}

// IsLoopback reports whether a mail server is on this machine.
func IsLoopback(host string) bool {
	a, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && a.IsLoopback()
}

// completeSMTP adds the port to the mail server if it is missing. This is the only address
// in the file that may be a host name, because no traffic depends on mail.
func completeSMTP(r *diagnostics, t *position, text string) string {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.Trim(text, "[]"), "25"
	}
	n, err := strconv.ParseUint(port, 10, 16)
	_, notIP := netip.ParseAddr(host)
	switch {
	case host == "" || strings.ContainsFunc(host, notHost) || notIP != nil && strings.Contains(host, ":"):
		r.keyErrorf(t, "smtp", "%q is not a mail server; %s", text, smtpCure)
	case text == host && strings.Trim(host, "0123456789") == "":
		r.keyErrorf(t, "smtp", "%s is only a port; write smtp = \"localhost:%[1]s\"", text)
		r.unusable++
	case err != nil || n == 0:
		r.keyErrorf(t, "smtp", "%q: %q is not a port; %s", text, port, smtpCure)
	}
	return net.JoinHostPort(host, port)
}

func notHost(c rune) bool {
	return c > unicode.MaxASCII || !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune(".-_:%", c)
}

func (r *diagnostics) checkRecipients(t tableInFile, key string, list []string) {
	if len(list) > maxMailTo {
		r.keyErrorf(t, key, "%d addresses; the maximum is %d; write the address of a mailing list", len(list), maxMailTo)
		return
	}
	for _, a := range list {
		if p := MailProblem(a); p != "" {
			r.keyErrorf(t, key, "%s", p)
		}
	}
}

// MailProblem says why a text is not a mail address, or returns "".
func MailProblem(s string) string {
	a, err := mail.ParseAddress(s)
	switch {
	case err != nil && strings.ContainsAny(s, ",;") && !strings.Contains(s, `"`):
		return fmt.Sprintf("%q is more than one address; write each in quotes of its own", s)
	case err != nil:
		return fmt.Sprintf("%q is not an address for mail; write it like \"ops@example.org\"", s)
	case strings.ContainsFunc(a.Address, func(c rune) bool { return c > unicode.MaxASCII }):
		return fmt.Sprintf("%q: not every mail server accepts non-ASCII characters in an address (the name in front of it may have them)", s)
	}
	return ""
}

// email returns the mail recipients of the virtual service.
func (b *virtualReader) email(def []string) []string {
	if b.raw.Email == nil {
		return def
	}
	b.checkRecipients(b.raw, "email", *b.raw.Email)
	return *b.raw.Email
}
