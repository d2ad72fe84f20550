package checker

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"regexp/syntax"
	"strings"

	"golang.org/x/sys/unix"
)

// Problem is one error in a Spec.
type Problem struct {
	Field string    // configuration key with the error: "type", "receive", …
	Text  string    // description of the error and how to fix it
	File  NamedFile // the file with the error; zero: the error is in the Spec
}

func (p Problem) String() string { return p.Field + ": " + p.Text }

// Validate returns all errors in s. It does not check files; ValidateFiles does.
func (s Spec) Validate() []Problem {
	var v problems
	k := kindOf(s.Type)
	if k == nil {
		v.add("type", "unknown check type %q; one of %s", s.Type, strings.Join(Types(), ", "))
		return v
	}
	if k.build != nil {
		v.times(s)
		v.target(k, s)
	}
	v.foreign(k, s)
	if k.keys.has("receive") {
		v.receive(s)
	}
	if k.valid != nil {
		k.valid(&v, s)
	}
	if k.speaksTLS(&s) {
		v.tls(s)
	}
	v.proxyProtocol(s)
	v.secrets(s)
	return v
}

// problems collects the errors in a Spec.
type problems []Problem

func (v *problems) add(field, format string, args ...any) {
	*v = append(*v, Problem{Field: field, Text: fmt.Sprintf(format, args...)})
}

func (v *problems) times(s Spec) {
	if s.Interval <= 0 {
		v.add("interval", `%s is not a valid interval; write a duration above zero, such as "10s"`, s.Interval)
	}
	if s.Timeout <= 0 {
		v.add("timeout", `%s is not a valid timeout; write a duration above zero, such as "5s"`, s.Timeout)
	}
	if s.Ratio < 0 {
		v.add("connect_ratio", "%d is negative; write the number of connect-only checks after each full check", s.Ratio)
	}
}

func (v *problems) target(k *kind, s Spec) {
	if addr := s.Target.Addr(); !addr.IsValid() || addr.IsUnspecified() || addr.IsMulticast() {
		v.add("address", "%s is not an address that can be checked", addr)
	}
	switch s.Protocol {
	case "", "tcp", "udp", "sctp":
	default:
		v.add("protocol", "unknown protocol %q; one of tcp, udp, sctp", s.Protocol)
	}
	ping := s.Type == Connect && s.Protocol == "udp"
	if k.target == portNeeded && s.Target.Port() == 0 && s.DefaultPort() == 0 && !ping {
		v.add("port", "check type %q needs a port to check; set port in [virtual.check] or give the real server one", s.Type)
	}
}

// foreign reports keys that the type does not use. They would be ignored, and the user
// would believe that they have an effect.
func (v *problems) foreign(k *kind, s Spec) {
	keys := k.uses(&s)
	for i, f := range Fields() {
		if keys&(1<<i) == 0 && !f.Value(&s).IsZero() {
			v.add(f.Key, "has no effect for check type %q; %s", s.Type, fixHint(k, i))
		}
	}
}

// fixHint returns a hint how to fix a key that the type does not use.
func fixHint(k *kind, i int) string {
	const out = "leave it out"
	if tlsKeys&(1<<i) != 0 {
		switch {
		case k.keys.has("starttls"):
			return out + ", or set starttls = true"
		case k.keys.has("tls"):
			return out + ", or set tls = true"
		}
		return out + ", or use type https"
	}
	switch fields[i].Key {
	case "connect_ratio":
		return out
	case "proxy_protocol":
		return out + ": only checks over TCP can send it"
	}
	var names []string
	for _, k := range kinds {
		if k.keys&(1<<i) != 0 {
			names = append(names, string(k.typ))
		}
	}
	if len(names) > 4 {
		names = append(names[:2], "another that has it")
	}
	return out + ", or use type " + alternatives(names)
}

// alternatives joins names: "a, b or c".
func alternatives(names []string) string {
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// secrets validates the keys for secrets, client certificates and the login.
func (v *problems) secrets(s Spec) {
	for _, f := range []struct{ key, path string }{
		{"password_file", s.PasswordFile},
		{"secret_file", s.SecretFile},
		{"client_cert", s.ClientCert},
		{"client_key", s.ClientKey},
	} {
		if f.path != "" {
			v.absolute(f.key, f.path)
		}
	}
	switch {
	case s.ClientCert != "" && s.ClientKey == "":
		v.add("client_cert", "needs client_key, the file with its private key")
	case s.ClientKey != "" && s.ClientCert == "":
		v.add("client_key", "needs client_cert, the file with its certificate")
	}
	v.oneLine("login", s.Login)
}

// login validates the login keys: login and password_file must be set together.
func (v *problems) login(s Spec) {
	if s.PasswordFile != "" && s.Login == "" {
		v.add("password_file", "needs login, the name that goes with it")
	}
	v.password(s)
}

// password reports a login without a password.
func (v *problems) password(s Spec) {
	if s.PasswordFile == "" && s.Login != "" {
		v.add("login", "needs password_file, a file that holds the password and nothing else")
	}
}

// oneLine reports control characters, such as a line end, which could begin another command.
func (v *problems) oneLine(key, text string) {
	if strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		v.add(key, "%q holds a control character", text)
	}
}

func (v *problems) receive(s Spec) {
	if s.Receive == "" {
		return
	}
	if strings.EqualFold(s.Method, "HEAD") {
		v.add("receive", "an answer to HEAD has no body to match; use method GET")
	}
	v.pattern("receive", s.Receive)
}

func (v *problems) pattern(key, pattern string) {
	if _, err := regexp.Compile(pattern); err != nil {
		v.add(key, "%s", patternReason(pattern, err))
	}
}

// patternReason describes a pattern error. It explains features that RE2 does not support.
func patternReason(pattern string, err error) string {
	var e *syntax.Error
	if !errors.As(err, &e) {
		return err.Error()
	}
	what := strings.TrimPrefix(err.Error(), "error parsing regexp: ")
	switch {
	case strings.HasPrefix(e.Expr, "(?=") || strings.HasPrefix(e.Expr, "(?!") || strings.HasPrefix(e.Expr, "(?<"):
		e.Expr = e.Expr[:3]
		what = "look-around (" + e.Expr + ") isn't in RE2, ipvsd's regexp syntax; match the expected text itself, or use an external check"
	case e.Code == syntax.ErrInvalidEscape && len(e.Expr) == 2 && e.Expr[1] >= '1' && e.Expr[1] <= '9':
		what = "back-references (" + e.Expr + ") aren't in RE2, ipvsd's regexp syntax; repeat the text instead"
	case e.Code == syntax.ErrMissingParen || e.Code == syntax.ErrUnexpectedParen:
		what += `; a parenthesis that is meant as text is written \( or \)`
	case e.Code == syntax.ErrMissingRepeatArgument:
		what += `; a character that is meant as text is written with a backslash`
	}
	return fmt.Sprintf("pattern %s: %s", quote(pattern), what)
}

func (v *problems) absolute(field, path string) {
	if !filepath.IsAbs(path) {
		v.add(field, `%q isn't an absolute path; begin with "/"`, path)
	}
}

// ValidateFiles returns the errors in the files that s names. The files must exist on this
// machine when it is called.
func (s Spec) ValidateFiles() []Problem {
	var v problems
	if s.Password+s.Secret != "" {
		s.PasswordFile, s.SecretFile = "", ""
	}
	program, _, _ := strings.Cut(s.Command, "\x00")
	for _, f := range []NamedFile{
		{Key: "ca_file", Path: s.CAFile},
		{Key: "client_cert", Path: s.ClientCert, ClientKey: s.ClientKey},
		{Key: "password_file", Path: s.PasswordFile},
		{Key: "secret_file", Path: s.SecretFile},
		{Key: "command", Path: program},
	} {
		if err := f.Validate(); err != nil {
			v = append(v, Problem{f.Key, err.Error(), f})
		}
	}
	return v
}

// NamedFile is a file that a Spec names. Each run uses its current content, so it may appear after the start.
type NamedFile struct {
	Key       string // in the configuration
	Path      string
	ClientKey string // the path of the key for a client_cert
}

// Validate returns why the file can't be used now. It leaves relative paths to Spec.Validate.
func (f NamedFile) Validate() (err error) {
	switch {
	case !filepath.IsAbs(f.Path):
	case f.Key == "ca_file":
		_, err = readCA(f.Path)
	case f.Key == "client_cert" && filepath.IsAbs(f.ClientKey):
		_, err = readPair(f.Path, f.ClientKey)
	case f.Key == "password_file", f.Key == "secret_file":
		_, err = ReadSecret(f.Path)
	case f.Key == "command":
		err = executable(f.Path)
	}
	return err
}

// executable returns why a file cannot be executed, or nil if it can.
func executable(path string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		if program, _, arguments := strings.Cut(path, " "); arguments { // do not show the arguments, which may contain secrets
			return fmt.Errorf(`no file "%s …"; arguments are separate strings: command = ["/path", "argument"]`, program)
		}
		return fmt.Errorf("no file %s", path)
	case err != nil:
		return err
	case info.IsDir():
		return fmt.Errorf("%s is a directory", path)
	case unix.Faccessat(unix.AT_FDCWD, path, unix.X_OK, unix.AT_EACCESS) != nil:
		return fmt.Errorf("%s isn't executable; chmod +x %s", path, path)
	}
	return nil
}

// isToken reports whether s is a token as defined in RFC 9110. Methods and header names
// are tokens.
func isToken(s string) bool { return consistsOf(s, "!#$%&'*+-.^_`|~") }

// hostLike reports whether s can be the value of a Host header.
func hostLike(s string) bool { return consistsOf(s, "-._:[]") }

// consistsOf reports whether s has only letters, digits and the given characters.
func consistsOf(s, special string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune(special, r))
	})
}
