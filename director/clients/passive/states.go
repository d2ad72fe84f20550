package passive

import (
	"fmt"
	"slices"
	"time"
)

// state is what the Watcher knows about a server, and what it is sending to it. Only Watcher.move changes it.
//
// Between two steps of Run, this holds for each server of the configuration:
//   - It is in Watcher.looking exactly if state.looks. So it has at most one look at a time, and none while it has a failure.
//   - It has a failure, and is in Watcher.failed, exactly if state.fails.
//   - It has stopCopies exactly if state.repeats, and a doubt exactly in stateDoubtful.
//   - It is in Watcher.suspects exactly if it is suspected. In stateMute it is.
//   - If it is checked, state.trusted. Only a trusted server can fail.
//   - If it is overdue, it is not in Watcher.lingering.
//   - If its failure is Readmitted, it is Outdated.
type state uint8

const (
	// With direct routing, a healthy server may listen only on the VIP. So a failed SYN means something only if
	// the server has answered one, or if a health check connects to the same port.
	stateUnproven state = iota
	stateGreeting       // it is unproven, and has got a single SYN

	stateServing    // nothing is known against it
	statePinging    // it gets pings, because a suspicion is not worth a SYN
	stateMute       // it has just stopped answering pings, and waits for its SYN
	stateConfirming // it gets copies of a SYN, whose answer decides
	stateDoubtful   // they have no answer, but packets may get lost; the copies continue

	stateSilent // it has failed, and the copies continue
	stateFailed // it has failed, and gets a single SYN now and then
)

func (s state) trusted() bool { return s != stateUnproven && s != stateGreeting }
func (s state) fails() bool   { return s == stateSilent || s == stateFailed }
func (s state) repeats() bool { return s == stateConfirming || s == stateDoubtful || s == stateSilent }

func (s state) looks() bool {
	return s == stateGreeting || s == statePinging || s == stateConfirming || s == stateDoubtful
}

// event is a reason to change the state.
type event string

const (
	onCheckAdded  event = "a health check connects to the port"
	onSYN         event = "a look begins with a SYN"
	onPing        event = "a look begins with a ping"
	onAccepted    event = "the port accepts connections"
	onNoFinding   event = "the suspicion is dropped"
	onNoEcho      event = "the pings have no answer"
	onLoss        event = "the SYN and some pings have no answer"
	onSilence     event = "the port is silent"
	onRefusal     event = "the port refuses connections"
	onCopiesEnded event = "the copies of the SYN have ended"
	onOtherCheck  event = "a health check has passed that doesn't connect to the port"
)

// transitions has all changes of state.
var transitions = map[state]map[event]state{
	stateUnproven: {
		onSYN:        stateGreeting,
		onCheckAdded: stateServing,
	},
	stateGreeting: {
		onAccepted:   stateServing,
		onNoFinding:  stateUnproven,
		onCheckAdded: statePinging, // like a ping, the SYN that is under way can't fail it
	},
	stateServing: {
		onSYN:  stateConfirming,
		onPing: statePinging,
	},
	statePinging: {
		onAccepted:  stateServing, // the SYN of stateGreeting
		onNoFinding: stateServing,
		onNoEcho:    stateMute,
	},
	stateMute: {
		onSYN:       stateConfirming,
		onNoFinding: stateServing, // no SYN is left
	},
	stateConfirming: {
		onNoFinding: stateServing,
		onLoss:      stateDoubtful,
		onSilence:   stateSilent,
		onRefusal:   stateFailed,
	},
	stateDoubtful: {
		onNoFinding: stateServing,
		onSilence:   stateSilent,
		onRefusal:   stateFailed,
	},
	stateSilent: {
		onCopiesEnded: stateFailed,
		onAccepted:    stateServing,
		onOtherCheck:  stateUnproven,
	},
	stateFailed: {
		onAccepted:   stateServing,
		onOtherCheck: stateUnproven,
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
	s.doubt = nil
	if from.repeats() && !to.repeats() {
		s.endAttempt(now)
	}
	if from.looks() {
		w.looking = slices.DeleteFunc(w.looking, func(other *server) bool { return other == s })
	}
	if to.looks() {
		w.looking = append(w.looking, s)
	}
}
