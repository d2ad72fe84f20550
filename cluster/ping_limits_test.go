package cluster

import (
	"strings"
	"testing"
	"time"
)

// A timeline has a character for each second: "a" is an answer.
func TestWitnessSeemsLimited(t *testing.T) {
	for _, c := range []struct {
		name, timeline string
		want           bool
	}{
		{"never answered", ".....", false},
		{"steady, then lost", "aaaaa...", false},
		{"a gap, then silent", "aa.aa...", true},
		{"a gap, but answers now", "aa.aa", false},
		{"a gap, then 9 s of answers", "a.a" + strings.Repeat("a", 9) + "...", true},
		{"a gap, then 10 s of answers", "a.a" + strings.Repeat("a", 10) + "...", false},
		{"a gap every 6 s", strings.Repeat("aaaaa.", 10) + "..", true},
		{"a new gap after steady answers", "a.a" + strings.Repeat("a", 20) + ".a...", true},
		{"a gap long ago", "a.a" + strings.Repeat("a", 120) + "...", false},
		{"silent for long", "a.a" + strings.Repeat(".", 120), false},
	} {
		history := pingHistory{witness{}: {}}
		var now time.Duration
		for _, event := range c.timeline {
			now += time.Second
			if event == 'a' {
				history.answered(witness{}, now)
			}
		}
		if got := history.limited(now); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
