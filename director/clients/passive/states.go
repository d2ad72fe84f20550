package passive

import (
	"fmt"
	"time"
)

// state is what the Watcher knows about a server, and what it is sending to it. Only Watcher.move changes it.
//
// Between two steps of Run, these invariants hold for each server of the configuration:
//   - The server is in Watcher.probing exactly if state.probing. So it has one probe at a time, and none during a failure.
//   - It has a failure, and is in Watcher.failed, exactly if state.fails.
//   - It has stopRetransmitting exactly if state.retransmits, and inconclusive exactly in stateInconclusive.
//   - It is in Watcher.suspects exactly if it is suspected. In statePingFailed, it is always suspected.
//   - If it is checked, state.verified holds. Only a verified server can fail.
//   - If it is overdue, it is not in Watcher.overdueTimers.
//   - If its failure is Readmitted, the failure is also Outdated.
type state uint8

const (
	// With direct routing, a healthy server may listen only on the VIP. So a failed SYN means something only if the
	// server is verified: it has accepted an earlier SYN, or a health check connects to the same port.
	stateUnverified state = iota
	stateVerifying        // a single SYN is on its way to an unverified server

	stateServing      // the server seems healthy
	statePinging      // the server gets pings, because the suspicion is too weak for a SYN
	statePingFailed   // the pings got no answer, and the server waits for its SYN
	stateConfirming   // the server gets a SYN with retransmissions, whose answer decides
	stateInconclusive // the SYN got no answer, but the network may lose packets; the retransmissions continue

	stateSilent // the server has failed, and the retransmissions continue
	stateFailed // the server has failed, and gets a single SYN now and then
)

func (s state) verified() bool { return s != stateUnverified && s != stateVerifying }
func (s state) fails() bool    { return s == stateSilent || s == stateFailed }

func (s state) retransmits() bool {
	return s == stateConfirming || s == stateInconclusive || s == stateSilent
}

func (s state) probing() bool {
	return s == stateVerifying || s == statePinging || s == stateConfirming || s == stateInconclusive
}

// event is a reason to change the state.
type event string

const (
	onCheckAdded           event = "a health check connects to the port"
	onSYN                  event = "a probe begins with a SYN"
	onPing                 event = "a probe begins with a ping"
	onAccepted             event = "the port accepts connections"
	onNoFinding            event = "the suspicion is dropped"
	onPingFailed           event = "the pings have no answer"
	onLoss                 event = "the SYN and some pings have no answer"
	onSilence              event = "the port is silent"
	onRefusal              event = "the port refuses connections"
	onRetransmissionsEnded event = "the retransmissions of the SYN have ended"
	onOtherCheck           event = "a health check has passed that doesn't connect to the port"
)

// transitions lists all changes of state.
var transitions = map[state]map[event]state{
	stateUnverified: {
		onSYN:        stateVerifying,
		onCheckAdded: stateServing,
	},
	stateVerifying: {
		onAccepted:   stateServing,
		onNoFinding:  stateUnverified,
		onCheckAdded: statePinging, // like a ping, the SYN that is on its way can't fail the server
	},
	stateServing: {
		onSYN:  stateConfirming,
		onPing: statePinging,
	},
	statePinging: {
		onAccepted:   stateServing, // the SYN from stateVerifying is accepted
		onNoFinding:  stateServing,
		onPingFailed: statePingFailed,
	},
	statePingFailed: {
		onSYN:       stateConfirming,
		onNoFinding: stateServing, // the budget is empty
	},
	stateConfirming: {
		onNoFinding: stateServing,
		onLoss:      stateInconclusive,
		onSilence:   stateSilent,
		onRefusal:   stateFailed,
	},
	stateInconclusive: {
		onNoFinding: stateServing,
		onSilence:   stateSilent,
		onRefusal:   stateFailed,
	},
	stateSilent: {
		onRetransmissionsEnded: stateFailed,
		onAccepted:             stateServing,
		onOtherCheck:           stateUnverified,
	},
	stateFailed: {
		onAccepted:   stateServing,
		onOtherCheck: stateUnverified,
	},
}

// move changes the state of a server, and ends what belongs only to the old one.
func (w *Watcher) move(s *server, e event, now time.Duration) {
	from := s.state
	to, ok := transitions[from][e]
	if !ok {
		panic(fmt.Sprintf("passive health check of %s: impossible in state %d: %s", s.target.to, from, e))
	}
	s.state = to
	s.inconclusive = nil
	if from.retransmits() && !to.retransmits() {
		s.endAttempt(now)
	}
	if from.probing() {
		w.probing = without(w.probing, s)
	}
	if to.probing() {
		w.probing = append(w.probing, s)
	}
}
