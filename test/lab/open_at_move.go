package lab

import (
	"errors"
	"slices"
	"syscall"
)

// ServedByDirectors is for a server that runs on the directors themselves. A connection that is open when the address moves
// exists only on the old director, so the new one resets it. The report counts such a request as sent only.
func ServedByDirectors() LoadOption { return func(l *Load) { l.servedByDirectors = true } }

// withoutOpenAtMoves removes those requests from samples that are sorted by their start.
func withoutOpenAtMoves(samples []sample) []sample {
	good := slices.DeleteFunc(slices.Clone(samples), func(s sample) bool { return s.err != nil })
	for i := 1; i < len(good); i++ {
		if good[i-1].server != good[i].server {
			samples = withoutOpenAtMove(samples, good[i-1], good[i])
		}
	}
	return samples
}

// withoutOpenAtMove does so for the move between the old director's last answer and the new one's first.
func withoutOpenAtMove(samples []sample, last, first sample) []sample {
	reset := func(s sample) bool { return errors.Is(s.err, syscall.ECONNRESET) && s.end.After(last.start) }
	moved := first.end // at the latest
	for _, s := range samples {
		if reset(s) && s.end.Before(moved) {
			moved = s.end
		}
	}
	return slices.DeleteFunc(samples, func(s sample) bool { return reset(s) && !s.start.After(moved) })
}
