package checker

import (
	"context"
	"strconv"
	"strings"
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
	r := parseWeightLine("the agent answers ", s.line())
	if r.OK {
		s.awaitClose()
	}
	return r
}

// maxPercent is the highest weight that an agent may request; a higher value is an error.
const maxPercent = 1000

// parseWeightLine parses the line of an agent and returns the verdict. source begins the
// reason. An unknown keyword makes the check fail, because the rest of the line is then
// unreliable. Settings for HAProxy, such as "maxconn:100", are ignored.
func parseWeightLine(source, line string) Result {
	words, why, _ := strings.Cut(line, "#")
	percent, said, down := fullWeight, false, ""
	for _, word := range strings.FieldsFunc(words, func(r rune) bool { return r == ' ' || r == '\t' || r == ',' }) {
		said = true
		switch w := strings.ToLower(word); w {
		case "up", "ready":
		case "drain":
			percent = 0
		case "maint", "down", "fail", "failed", "stopped":
			down = w
		default:
			digits, isPercent := strings.CutSuffix(w, "%")
			n, err := strconv.ParseUint(digits, 10, 16)
			switch {
			case isPercent && err == nil && n <= maxPercent:
				if percent != 0 { // drain has priority
					percent = uint16(n)
				}
			case strings.Contains(w, ":"):
			default:
				return bad(source + quote(shortened(line)) + `; known are up, ready, drain, maint, down, fail, stopped and "75%"`)
			}
		}
	}
	why = sample([]byte(why))
	switch {
	case !said:
		return bad(source + "nothing")
	case down != "":
		return bad(source + down + after(why))
	}
	r := good(source + shortened(strings.TrimSpace(words)) + after(why))
	r.HasWeight, r.Percent = true, percent
	return r
}
