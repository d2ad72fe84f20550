package passive

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// echoScript answers pings by its letters: a reply, no reply, or a void result. After the last one, it stops the probe.
type echoScript struct {
	sender
	letters string
	stop    context.CancelFunc
	sent    int
}

func (e *echoScript) SendEcho(_ context.Context, _, _ netip.Addr, timeout time.Duration) checker.Result {
	if e.sent++; e.sent >= len(e.letters) {
		e.stop()
	}
	letter := e.letters[min(e.sent, len(e.letters))-1]
	return map[byte]checker.Result{'r': {OK: true}, 'n': {Duration: timeout}, 'v': {Void: true}}[letter]
}

func TestPings(t *testing.T) {
	type outcome struct {
		sent           int
		answered, lost bool
	}
	for _, c := range []struct {
		name    string
		probe   func(probes, context.Context) answer
		letters string
		lossy   bool
		want    outcome
	}{
		{"a reply ends the ping", probes.ping, "rr", false, outcome{1, true, false}},
		{"so does a local error", probes.ping, "vr", false, outcome{1, false, false}},
		{"so does the context", probes.ping, "n", false, outcome{1, false, true}},
		{"a loss is remembered", probes.ping, "nrr", false, outcome{2, true, true}},
		{"four tries", probes.ping, "nnnnr", false, outcome{4, false, true}},
		{"more tries with packet loss", probes.ping, "nnnnr", true, outcome{5, true, true}},

		{"a good path", probes.testPath, "rrr", false, outcome{3, true, false}},
		{"earlier packet loss", probes.testPath, "rrr", true, outcome{3, true, true}},
		{"the first ping fails", probes.testPath, "nnnnr", false, outcome{5, true, true}},
		{"a later ping fails", probes.testPath, "rrn", false, outcome{3, true, true}},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			script := &echoScript{letters: c.letters, stop: stop}
			a := c.probe(probes{sender: script, lossy: c.lossy}, ctx)
			if got := (outcome{script.sent, a.OK || a.pingAnswered, a.pingLost}); got != c.want {
				t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
			}
		})
	}
}
