package cluster

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
)

func TestSilentWitnesses(t *testing.T) {
	options := func(quorum core.Policy, directors, groups int) *Options {
		return &Options{Core: core.Config{Quorum: quorum, Directors: directors}, Groups: make([]Group, groups)}
	}
	for _, c := range []struct {
		name          string
		options       *Options
		pause, length time.Duration // of the requests without an answer
		want          bool
	}{
		{"a pair", options(core.Witness, 2, 1), witnessRetry, 8 * time.Second, true},
		{"not for long", options(core.Witness, 2, 1), witnessRetry, 7 * time.Second, false},
		{"the process was stopped", options(core.Witness, 2, 1), time.Minute, time.Minute, false},
		{"majority", options(core.Majority, 3, 1), witnessRetry, time.Minute, false},
		{"one director", options(core.Witness, 1, 1), witnessRetry, time.Minute, false},
		{"only shared groups", options(core.Witness, 2, 0), witnessRetry, time.Minute, false},
	} {
		w := &witnesses{env: newEnv(func() time.Duration { return 0 }, nil)}
		for at := time.Duration(0); at <= c.length; at += c.pause {
			w.wait.asked(time.Hour + at)
		}
		if got := !w.silence(c.options).Since.IsZero(); got != c.want {
			t.Errorf("%s: reported %v, want %v", c.name, got, c.want)
		}
	}
}
