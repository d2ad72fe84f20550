package checker

import (
	"context"
	"strconv"
	"strings"
)

// IMAP (RFC 9051) checks: greeting, optional STARTTLS, LOGIN if a login is configured or
// else CAPABILITY, which a server must answer without a login, LOGOUT.
var (
	imapKind  = mailKind(IMAP, 143, noTLS, checkIMAP)
	imapsKind = mailKind(IMAPS, 993, alwaysTLS, checkIMAP)
)

func checkIMAP(_ context.Context, s *session) Result {
	greeting := s.line()
	status := strings.ToUpper(firstWords(greeting, 2))
	if status != "* OK" && status != "* PREAUTH" {
		s.refuse(greeting)
	}
	if s.spec.Quirks.Lenient && s.spec.Login == "" {
		return s.greeted(greeting, "a1 LOGOUT")
	}
	if s.spec.StartTLS {
		s.commandIMAP("a1", "STARTTLS")
		s.tlsHandshake()
	}
	success := "logged in"
	switch {
	case s.spec.Login == "":
		success = "answers CAPABILITY"
		s.commandIMAP("a2", "CAPABILITY")
	case status == "* PREAUTH":
		success = "logged in beforehand (PREAUTH)"
	default:
		s.loginIMAP()
	}
	s.quit("a3 LOGOUT")
	return good(success).withSample(greeting)
}

func firstWords(line string, n int) string {
	words := strings.Fields(line)
	return strings.Join(words[:min(n, len(words))], " ")
}

// commandIMAP sends a command with a tag and reads the answer.
func (s *session) commandIMAP(tag, command string) {
	line := tag + " " + command
	s.sendAs(line+"\r\n", line, "the answer to "+command)
	s.tagged(tag)
}

// tagged reads lines until the answer with the given tag, which must be OK.
func (s *session) tagged(tag string) {
	for s.err == nil {
		line := s.line()
		switch taggedLine(line, tag) {
		case "":
		case "OK":
			return
		default:
			s.refuse(line)
		}
	}
}

// taggedLine returns the status in a line with the given tag, in upper case, or "" if more
// lines follow. An untagged BYE and any unexpected line return "BAD".
func taggedLine(line, tag string) string {
	first, rest, _ := strings.Cut(line, " ")
	word := strings.ToUpper(firstWords(rest, 1))
	switch {
	case first == tag && word != "":
		return word
	case first == "*" && word != "BYE":
		return ""
	}
	return "BAD"
}

// loginIMAP logs in. It sends values that do not fit into a quoted string as literals.
func (s *session) loginIMAP() {
	const shown, what = "a2 LOGIN ****", "the answer to LOGIN"
	line, password := "a2 LOGIN", s.password()
	s.sent, _ = imapQuoted(password)
	for _, word := range []string{s.spec.Login, password} {
		if quoted, ok := imapQuoted(word); ok {
			line += " " + quoted
			continue
		}
		s.sendAs(line+" {"+strconv.Itoa(len(word))+"}\r\n", shown, what)
		if answer := s.line(); !strings.HasPrefix(answer, "+") {
			s.refuse(answer)
		}
		line = word
	}
	s.sendAs(line+"\r\n", shown, what)
	s.tagged("a2")
}

// imapQuoted returns word as a quoted string, or false if word contains characters other
// than printable ASCII.
func imapQuoted(word string) (string, bool) {
	for i := range len(word) {
		if word[i] < ' ' || word[i] > '~' {
			return "", false
		}
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(word) + `"`, true
}
