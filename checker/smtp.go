package checker

import (
	"context"
	"encoding/base64"
	"strings"
)

// SMTP (RFC 5321, 3207, 4954) checks: greeting, EHLO (or HELO if the server does not
// support EHLO), optional STARTTLS and AUTH, QUIT.
var (
	smtpKind       = mailKind(SMTP, 25, noTLS, checkSMTP)
	submissionKind = mailKind(Submission, 587, noTLS, checkSMTP)
	smtpsKind      = mailKind(SMTPS, 465, alwaysTLS, checkSMTP)
)

// mailKind returns the kind of a protocol with an optional login, and with an optional
// STARTTLS if it does not always use TLS.
func mailKind(typ Type, port uint16, mode tlsMode, check dialogueFunc) kind {
	keys := keysOf("login", "password_file")
	if mode == noTLS {
		keys |= keysOf("starttls")
	}
	return kind{typ: typ, keys: keys, port: port, tls: mode, valid: (*problems).login, build: dialogue(check)}
}

func checkSMTP(_ context.Context, s *session) Result {
	if s.spec.Quirks.Lenient {
		return checkSMTPLeniently(s)
	}
	greeting := s.readStatusReply("220")
	hello := s.hello()
	if s.spec.StartTLS {
		if !hello.has("STARTTLS") {
			s.fail(unexpectedReply("the server offers no STARTTLS"))
		}
		s.command("STARTTLS", "220")
		s.tlsHandshake()
		hello = s.hello()
	}
	success := strings.TrimPrefix(s.expecting, "the answer to ") + " accepted"
	if s.spec.Login != "" {
		success = "logged in"
		s.authSMTP(hello)
	}
	s.quit("QUIT")
	return good(success).withSample(greeting.last)
}

// checkSMTPLeniently has the name and the codes of Perl's Net::SMTP.
func checkSMTPLeniently(s *session) Result {
	greeting := s.readStatusReply("2")
	if strings.HasPrefix(s.command("EHLO localhost.localdomain", "2", "5").code, "5") {
		s.command("HELO localhost.localdomain", "2")
	}
	return s.greeted(greeting.last, "QUIT")
}

// hello sends EHLO, or HELO if needed, with the local address (RFC 5321, 4.1.3). A host name
// would have to be resolvable.
func (s *session) hello() statusReply {
	me := s.plain.local().Addr().Unmap().WithZone("").String()
	if strings.Contains(me, ":") {
		me = "IPv6:" + me
	}
	n := s.command("EHLO ["+me+"]", "250", "50")
	if strings.HasPrefix(n.code, "50") {
		return s.command("HELO ["+me+"]", "250")
	}
	return n
}

// authSMTP logs in with AUTH PLAIN, or with AUTH LOGIN if the server does not offer PLAIN.
func (s *session) authSMTP(hello statusReply) {
	password, word := s.password(), base64.StdEncoding.EncodeToString
	offered := ""
	for _, line := range hello.lines {
		if name, methods, _ := strings.Cut(line, " "); strings.EqualFold(name, "AUTH") {
			offered = " " + strings.ToUpper(methods) + " "
		}
	}
	switch {
	case strings.Contains(offered, " PLAIN "):
		s.commandSecret("AUTH PLAIN ", word([]byte("\x00"+s.spec.Login+"\x00"+password)), "235")
	case strings.Contains(offered, " LOGIN "):
		s.command("AUTH LOGIN", "334")
		s.commandSecret("", word([]byte(s.spec.Login)), "334")
		s.commandSecret("", word([]byte(password)), "235")
	default:
		s.fail(unexpectedReply("the server offers no login by PLAIN or LOGIN here (many do within TLS only: starttls = true)"))
	}
}
