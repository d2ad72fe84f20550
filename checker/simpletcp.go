package checker

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"
)

// simpleTCPKind sends configured bytes over TCP or TLS and checks the answer.
var simpleTCPKind = kind{
	typ: SimpleTCP, keys: keysOf("send", "expect", "tls"),
	valid: (*problems).exchange,
	build: func(s *Spec, with buildContext) (probe, error) {
		expect, err := s.expectation(with)
		if err != nil {
			return nil, err
		}
		return dialogue(func(ctx context.Context, s *session) Result { return s.exchange(ctx, expect) })(s, with)
	},
}

// exchange validates the keys send and expect.
func (v *problems) exchange(s Spec) {
	if _, _, err := unhex(s.Send); err != nil {
		v.add("send", "%v", err)
	}
	if _, hex, err := unhex(s.Expect); err != nil {
		v.add("expect", "%v", err)
	} else if !hex {
		v.pattern("expect", s.Expect)
	}
}

// expectation returns a function that reports whether an answer contains the expected
// bytes or matches the expected pattern. In the pattern, ^ and $ match at each line, with
// any line ending. If Expect is "", any non-empty answer matches.
func (s *Spec) expectation(with buildContext) (func(answer []byte) bool, error) {
	text := s.Expect
	if raw, hex, err := unhex(text); hex {
		return func(b []byte) bool { return bytes.Contains(b, raw) }, err
	}
	if text == "" {
		return func(b []byte) bool { return len(b) > 0 }, nil
	}
	pattern, err := with.pattern("(?m)" + text)
	if s.Quirks.MatchBytes { // it compares each line alone, with its CR
		return func(b []byte) bool {
			return slices.ContainsFunc(slices.Collect(bytes.Lines(b)), func(line []byte) bool { return s.matches(pattern, line) })
		}, err
	}
	return func(b []byte) bool {
		return matches(pattern, b) || matches(pattern, bytes.ReplaceAll(b, []byte("\r\n"), []byte("\n")))
	}, err
}

// payload returns the bytes to send: those of the key send, which is text or "hex:0a 1b".
func (s *Spec) payload() []byte {
	if b, hex, _ := unhex(s.Send); hex {
		return b
	}
	return []byte(s.Send)
}

// unhex decodes text such as "hex:0a 1b". ok is false if text has no "hex:" prefix.
func unhex(text string) (b []byte, ok bool, _ error) {
	digits, ok := strings.CutPrefix(text, "hex:")
	if !ok {
		return nil, false, nil
	}
	b, err := hex.DecodeString(strings.Join(strings.Fields(digits), ""))
	if err != nil || len(b) == 0 {
		return nil, true, fmt.Errorf(`%q is not valid hex; write two digits for each byte, such as "hex:0d 0a"`, text)
	}
	return b, true, nil
}

// halfCloseDelay is how long a check waits for the answer before it closes its side of the
// connection. Some servers answer only after that, and ldirectord closes its side
// immediately. Other servers would treat an immediate close as the end of the connection.
const halfCloseDelay = time.Second

// exchange sends the configured bytes and waits until expect accepts what was received.
func (s *session) exchange(ctx context.Context, expect func([]byte) bool) Result {
	s.write(s.spec.payload(), "the answer")
	_ = s.conn.SetReadDeadline(time.Now().Add(min(halfCloseDelay, s.spec.Timeout/4)))
	halved, worthwhile := false, 0
	var got []byte
	for s.err == nil {
		_, err := s.in.Peek(1)
		more, _ := s.in.Peek(s.in.Buffered())
		got = append(got, more...)
		if err == nil {
			s.t.receivedBytes(more)
			_, _ = s.in.Discard(len(more))
			if len(got) < worthwhile {
				continue
			}
		}
		if len(got) > 0 && expect(got) { // ".*" matches an empty answer, too
			return good("answer received").withSample(string(got))
		}
		switch {
		case err == nil:
			worthwhile = len(got) + max(0, len(got)-maxLine)/4 // do not search a long answer again after each small piece
		case os.IsTimeout(err) && !halved && ctx.Err() == nil:
			halved = true
			_ = s.conn.SetReadDeadline(time.Time{})
			s.halfClose()
		case len(got) == 0:
			s.fail(err)
		default:
			return s.lacks(got, err)
		}
	}
	return Result{}
}

// lacks returns the verdict for an answer that ended without the expected content.
func (s *session) lacks(got []byte, err error) Result {
	reason := "the answer lacks " + quote(s.spec.Expect)
	switch {
	case os.IsTimeout(err):
		reason = "timeout after " + s.spec.Timeout.String() + ": " + reason
	case errors.Is(err, errLongDialog):
		reason = "first 256 KiB of " + reason
	}
	return bad(reason).withSample(string(got))
}

func (s *session) halfClose() {
	s.t.note("no answer yet: closed our side of the connection")
	if secure, ok := s.conn.Conn.(*tls.Conn); ok {
		_ = secure.CloseWrite()
		return
	}
	_ = s.plain.Conn.(*net.TCPConn).CloseWrite()
}
