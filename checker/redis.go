package checker

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// redisKind checks Redis and other servers with its protocol (RESP2): AUTH if a password
// is configured, PING, and one more command if configured.
var redisKind = kind{
	typ: Redis, keys: keysOf("login", "password_file", "request", "receive", "tls"), port: 6379,
	valid: (*problems).redis, build: dialogue(checkRedis),
}

func (v *problems) redis(s Spec) {
	v.password(s)
	if s.Receive != "" && s.Request == "" {
		v.add("receive", `needs request, the command whose answer must match it, such as "INFO replication"`)
	}
	v.oneLine("request", s.Request)
}

func checkRedis(_ context.Context, s *session) Result {
	if password := s.password(); password != "" {
		words := []string{"AUTH", password}
		if s.spec.Login != "" {
			words = []string{"AUTH", s.spec.Login, password}
		}
		if answer := s.commandRedis(words, "AUTH ****"); answer != "OK" {
			s.refuse(answer)
		}
	}
	if answer := s.commandRedis([]string{"PING"}, "PING"); answer != "PONG" {
		s.refuse(answer)
	}
	r := good("PONG")
	if s.spec.Request != "" {
		answer := s.commandRedis(strings.Fields(s.spec.Request), s.spec.Request)
		r = s.matched([]byte(answer), "the answer to "+s.spec.Request, "PONG, "+s.spec.Request+" answered").withSample(answer)
	}
	if r.OK {
		s.quit("QUIT")
	}
	return r
}

// commandRedis sends a command as an array of bulk strings, which can contain any byte,
// and reads the answer. The transcript shows shown instead.
func (s *session) commandRedis(words []string, shown string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(words))
	for _, w := range words {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(w), w)
	}
	command, _, _ := strings.Cut(shown, " ")
	s.sendAs(b.String(), shown, "the answer to "+command)
	return s.redisAnswer()
}

// redisAnswer reads one answer: a simple string, an integer or a bulk string.
func (s *session) redisAnswer() string {
	line := s.line()
	if line == "" {
		s.refuse(line)
		return ""
	}
	switch rest := line[1:]; line[0] {
	case '+', ':':
		return rest
	case '$':
		n, err := strconv.Atoi(rest)
		switch {
		case err != nil || n < -1:
			s.refuse(line)
		case n == -1:
			s.fail(unexpectedReply("the answer is nil (no such value)"))
		case n > maxDialog:
			s.fail(errLongDialog)
		default:
			return string(s.read(n + 2)[:n])
		}
	case '*':
		s.fail(unexpectedReply(s.expecting + " is a list, which can't be matched; ask for a text, such as INFO"))
	default:
		s.refuse(strings.TrimPrefix(line, "-"))
	}
	return ""
}
