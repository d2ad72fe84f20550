package passive

import (
	"slices"
	"time"
)

const (
	doubtRounds = int(2 * time.Second / shortPause) // counted and not timed, because this process may pause
	hangingFrom = 8                                 // packet loss seldom delays so many connections in a row
)

// doubt is an unanswered SYN to a machine that answers only some pings. Either packets get lost, or the port is silent and
// the machine limits the rate of pings. The look and the copies of its SYN continue until that is clear.
type doubt struct {
	reason   string
	wasBrisk bool // before the look
	rounds   int
}

// resolveDoubts runs in each round. It fails the servers whose silence is more than packet loss explains.
func (w *Watcher) resolveDoubts(now time.Duration) {
	for _, s := range slices.Clone(w.looking) {
		if s.state != stateDoubtful {
			continue
		}
		d := s.doubt
		d.rounds++
		allHang := d.wasBrisk && s.load.ended == 0 && s.load.unanswered >= hangingFrom
		if !allHang && d.rounds < doubtRounds {
			continue
		}
		if s.load.failing() {
			w.beginFailure(s, onSilence, Failure{Reason: d.reason}, now)
		} else {
			w.move(s, onNoFinding, now)
		}
	}
}
