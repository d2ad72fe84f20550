package passive

import (
	"slices"
	"time"
)

const (
	inconclusiveRounds = int(2 * time.Second / shortPause) // rounds are counted and not timed, because this process may pause
	hangingFrom        = 8                                 // packet loss seldom delays so many connections in a row
)

// inconclusive is an unanswered SYN to a machine that answers only some pings. Either the network loses packets, or the
// port is silent and the machine limits the rate of pings. The SYN is retransmitted until the clients show which it is.
type inconclusive struct {
	reason     string
	shortLived bool // as connStats.shortLived reported before the SYN
	rounds     int
}

// decideInconclusive runs in each round. It fails the servers whose clients wait for longer than packet loss explains.
func (w *Watcher) decideInconclusive(now time.Duration) {
	for _, s := range slices.Clone(w.probing) {
		if s.state != stateInconclusive {
			continue
		}
		probe := s.inconclusive
		probe.rounds++
		allHang := probe.shortLived && s.conns.ended == 0 && s.conns.unanswered >= hangingFrom
		if !allHang && probe.rounds < inconclusiveRounds {
			continue
		}
		if s.conns.failing() {
			w.beginFailure(s, onSilence, Failure{Reason: probe.reason}, now)
		} else {
			w.move(s, onNoFinding, now)
		}
	}
}
