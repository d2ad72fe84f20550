package checker

import (
	"context"
	"strings"
)

// POP3 (RFC 1939, 2595) checks: greeting, optional STLS, then USER, PASS and STAT if a
// login is configured, QUIT.
var (
	popKind  = mailKind(POP, 110, noTLS, checkPOP)
	popsKind = mailKind(POPS, 995, alwaysTLS, checkPOP)
)

func checkPOP(_ context.Context, s *session) Result {
	greeting := s.readPOP()
	if s.spec.StartTLS {
		s.commandPOP("STLS", "")
		s.tlsHandshake()
	}
	success := "answers QUIT"
	if s.spec.Quirks.Lenient {
		success = "greeting received"
	}
	if s.spec.Login != "" {
		success = "logged in, STAT works"
		s.commandPOP("USER "+s.spec.Login, "")
		s.commandPOP("PASS ", s.password())
		s.commandPOP("STAT", "")
	}
	if s.spec.Quirks.Lenient { // it ignores the answer
		s.quit("QUIT")
	} else {
		s.commandPOP("QUIT", "")
		s.awaitClose()
	}
	return good(success).withSample(greeting)
}

// commandPOP sends a command, which may end with a secret, and reads the answer.
func (s *session) commandPOP(command, secret string) {
	s.send(command, secret)
	s.readPOP()
}

// readPOP reads an answer, whose first word must be +OK.
func (s *session) readPOP() string {
	line := s.line()
	if word, _, _ := strings.Cut(line, " "); word != "+OK" {
		s.refuse(line)
	}
	return line
}
