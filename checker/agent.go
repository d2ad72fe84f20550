package checker

import (
	"context"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// agentKind queries an agent: a small program on the real server that reports the state
// of the server over TCP. The agent answers with one line in the format of HAProxy's
// agent-check: "75%", "up 50%", "drain", "down # disk full". The keywords are:
//
//	up, ready                     healthy
//	75%                           healthy, with this percentage of the configured weight
//	drain                         healthy, but no new connections
//	maint                         down for maintenance
//	down, fail, failed, stopped   down
//
// The text after # is the reason. Each answer is independent of earlier ones: an answer
// without a weight restores the full weight.
var agentKind = kind{
	typ: Agent, keys: keysOf("send", "tls"), valid: (*problems).exchange, build: dialogue(checkAgent),
}

func checkAgent(_ context.Context, s *session) Result {
	s.write(s.spec.payload(), "the answer of the agent")
	r := parseWeightLine("the agent answers ", s.agentLine())
	if r.OK {
		s.awaitClose()
	}
	return r
}

// agentLine reads a line that ends with LF, with CR or with the connection.
func (s *session) agentLine() string {
	var line []byte
	for s.err == nil {
		c, err := s.in.ReadByte()
		if c == '\n' || c == '\r' || err == io.EOF && parseWeights("", string(line), true).OK { // else it may be cut short
			break
		}
		if s.err = err; err == nil {
			line = append(line, c)
		}
		if len(line) > maxLine {
			s.fail(errLongLine)
		}
	}
	if s.received = line; len(line) > 0 {
		s.t.received(string(line))
	}
	return string(line)
}

// percentWord matches a weight. As in HAProxy, a fraction is dropped.
var percentWord = regexp.MustCompile(`^(\d+)(?:\.\d*)?%$`)

// maxPercent is the highest weight that an agent may request; a higher value is an error.
const maxPercent = 1000

// parseWeightLine parses the line of an agent and returns the verdict. source begins the
// reason. Like HAProxy, it skips the words that it doesn't know, but a line must have one that it knows.
func parseWeightLine(source, line string) Result { return parseWeights(source, line, false) }

// parseWeights refuses every unknown word if strict is true.
func parseWeights(source, line string, strict bool) Result {
	words, why, _ := strings.Cut(line, "#")
	percent, known, unknown, down := fullWeight, false, false, ""
	separates := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`,"'“”„‘’`, r) }
	for _, word := range strings.FieldsFunc(strings.NewReplacer(" %", "%", "\u00a0%", "%", "\u202f%", "%").Replace(words), separates) {
		switch w := strings.ToLower(word); w {
		case "up", "ready":
		case "drain":
			percent = 0
		case "maint", "down", "fail", "failed", "stopped":
			down = w
		default:
			n, err := strconv.Atoi(percentWord.ReplaceAllString(w, "$1"))
			switch {
			case percentWord.MatchString(w) && err == nil && n <= maxPercent:
				if percent != 0 { // drain has priority
					percent = uint16(n)
				}
			case !strings.Contains(w, ":"): // settings for HAProxy, such as maxconn:100, have one
				unknown = true
				continue
			}
		}
		known = true
	}
	why = sample([]byte(why))
	switch {
	case unknown && (!known || strict):
		return bad(source + quote(shortened(line)) + `; expected one of up, ready, drain, maint, down, fail, stopped and "75%"`)
	case !known:
		return bad(source + "nothing")
	case down != "":
		return bad(source + down + after(why))
	}
	r := good(source + shortened(strings.TrimSpace(words)) + after(why))
	r.HasWeight, r.Percent = true, percent
	return r
}
