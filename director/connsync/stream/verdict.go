package stream

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// State says whether a director has the connections of the active ones.
type State string

// The states. With several active directors, the last one in this list that applies counts.
const (
	Unneeded  State = "" // no other director is active
	Complete  State = "complete"
	Receiving State = "receiving"
	Failing   State = "failing"
)

var order = []State{Unneeded, Complete, Receiving, Failing}

// Verdict is a state with its reason, which all directors show in the same words.
type Verdict struct {
	State  State  `json:"state,omitempty"`
	Reason string `json:"reason,omitempty"`
}

func verdict(s State, format string, args ...any) Verdict {
	return Verdict{s, fmt.Sprintf(format, args...)}
}

// Verdict returns the state of another director, or with "" of this one.
func (s *Stream) Verdict(director string) Verdict {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, present := s.view.peer(director)
	switch in := s.fresh(director); {
	case director == "":
		return s.ownVerdict()
	case !present:
		return Verdict{}
	case in == nil:
		return s.silence(director)
	default:
		return in.last.Verdict
	}
}

// Condition returns the last one that another director has reported, or with "" this one's.
func (s *Stream) Condition(director string) Condition {
	s.mu.Lock()
	defer s.mu.Unlock()
	if director == "" {
		return s.view.Condition
	}
	if in := s.receivers[director]; in != nil {
		return in.last.Condition
	}
	return Condition{}
}

// fresh returns the session from a director, if its last report still counts.
func (s *Stream) fresh(director string) *receiver {
	if in := s.receivers[director]; in != nil && in.last.Number > 0 && time.Since(s.heard[director]) < staleAfter {
		return in
	}
	return nil
}

func (s *Stream) ownVerdict() (worst Verdict) {
	if s.view.Problem != "" {
		return Verdict{Failing, s.view.Problem}
	}
	for _, p := range s.view.Peers {
		if v := s.verdictAbout(p); slices.Index(order, v.State) > slices.Index(order, worst.State) {
			worst = v
		}
	}
	return worst
}

// verdictAbout says whether this director has the connections of p.
func (s *Stream) verdictAbout(p Peer) Verdict {
	in := s.fresh(p.Name)
	switch {
	case !p.Active:
		return Verdict{}
	case in == nil:
		return s.silence(p.Name)
	case in.last.Problem != "" || in.last.Omits != "":
		return verdict(Failing, "%s can't send its connections: %s", p.Name, cmp.Or(in.last.Problem, in.last.Omits))
	case in.last.refusesTable(s.hadTable) && slices.ContainsFunc(in.last.Holds, s.lacks):
		return verdict(Failing, "%s can't send its connection table: %s", p.Name, in.last.NoTable)
	case in.tunnel != "":
		return verdict(Failing, "%s has connections through a tunnel that is missing here: %s; give all directors the same configuration",
			p.Name, in.tunnel)
	case time.Now().Before(in.doubtedUntil):
		return in.difference
	case s.view.Starting || in.last.Starting || len(in.last.Holds) == 0 || slices.ContainsFunc(in.last.Holds, s.lacks):
		return cmp.Or(in.difference, verdict(Receiving, "still receiving the connection table of %s", p.Name))
	case in.pinned > 0:
		return verdict(Failing, "%d persistent clients have changed their real server on %s; "+
			"here they keep the former one until their older connections end", in.pinned, p.Name)
	}
	return Verdict{State: Complete}
}

// silence explains why there is no report from a director. A session that has just ended is expected to begin again.
func (s *Stream) silence(director string) Verdict {
	if time.Since(s.heard[director]) < staleAfter {
		return verdict(Receiving, "connection sync with %s is starting", director)
	}
	why := "nothing arrives"
	if err := s.failures[director]; err != nil && s.receivers[director] == nil {
		why = err.Error()
	}
	return verdict(Failing, "connection sync with %s is broken (%s); open the cluster's TCP port between the directors", director, why)
}
