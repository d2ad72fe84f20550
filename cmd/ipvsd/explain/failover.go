package explain

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/event"
)

// moves reports whether an event is a move of addresses between directors. A change between
// standby and fault is none.
func moves(e event.Event) bool {
	return e.Kind == event.Failover || e.Kind == event.Role && e.Before != "" && e.Before != "starting" &&
		(e.After == "active" || e.Before != "standby" && e.Before != "fault")
}

// failover explains the last move of a group of addresses, with its phases.
func (s *explainer) failover() error {
	last := -1
	for i, e := range s.entries {
		if moves(e) {
			last = i
		}
	}
	switch {
	case last >= 0:
	case s.status != nil && s.status.Cluster == nil:
		return errors.New("explain failover: this director is alone, its configuration has no [cluster]; `ipvsd status` shows its VIPs")
	case len(s.entries) == 0:
		return errors.New("explain failover: the event journal is empty")
	default:
		s.noEvents("No VIP has moved")
		s.clusterNow()
		return nil
	}
	// Other events are shown, too, from shortly before the failover until some time after it.
	begin, end := began(s.entries[last]).Add(-3*time.Second), s.entries[last].Time.Add(10*time.Second)
	part := []event.Kind{event.Failover, event.Role, event.Member, event.Address, event.Sync, event.Operator, event.Daemon}
	list := s.choose(len(s.entries), func(e event.Event) bool {
		if !slices.Contains(part, e.Kind) || e.Kind == event.Operator && e.Real != "" {
			return false
		}
		return s.since > 0 || e.Time.After(begin) && e.Time.Before(end)
	})
	s.shown = append(s.shown, list...)
	var moments []moment
	for _, e := range list {
		switch {
		case e.Phases != nil:
			moments = append(moments, s.phases(e)...)
		case !slices.ContainsFunc(list, func(f event.Event) bool { return f.Phases != nil && decides(e, f) }):
			moments = append(moments, moment{e.Time, func() { s.entry(e) }})
		}
	}
	slices.SortStableFunc(moments, func(a, b moment) int { return a.at.Compare(b.at) })
	for _, m := range moments {
		m.explain()
	}
	s.clusterNow()
	return nil
}

// began returns the start of an event. A failover starts when the former holder was last
// heard.
func began(e event.Event) time.Time {
	if e.Phases != nil && !e.Phases.LastHeard.IsZero() {
		return e.Phases.LastHeard
	}
	return e.Time
}

// decides reports whether an event is the decision for the given failover. The explanation
// of the failover already includes it.
func decides(e, failover event.Event) bool {
	return e.Kind == event.Role && e.Group == failover.Group && e.Cause == failover.Cause && e.After == "active"
}

// moment is an event or a phase of a failover.
type moment struct {
	at      time.Time
	explain func()
}

func (s *explainer) phases(e event.Event) (list []moment) {
	p, zero, since := e.Phases, began(e), "the decision"
	add := func(seconds float64, what, why string) {
		at := zero.Add(time.Duration(seconds * float64(time.Second)))
		text := fmt.Sprintf("%s %.0f ms after %s, at %s%s", what, 1000*seconds, since, s.exact(at), why)
		list = append(list, moment{at, func() { s.say("%s.", text) }})
	}
	if p.LastHeard.IsZero() {
		list = []moment{{zero, func() { s.say("At %s this director took group %s: %s.", s.when(e.Time), e.Group, open(e.Cause)) }}}
	} else {
		holder := cmp.Or(p.From, "The previous director")
		list = []moment{{zero, func() {
			s.say("%s, which was active for group %s, was last heard at %s, %s.", holder, e.Group, s.exact(zero), s.relative(zero))
		}}}
		since = "the last advert"
		if p.Suspected > 0 {
			add(p.Suspected, holder+" was suspected to have failed", "")
		}
		add(p.Decided, "This director decided to take over", ": "+open(e.Cause))
	}
	add(p.AddressUp, "The VIPs were added", "")
	add(p.Announced, "The first gratuitous ARP or neighbor advertisement was sent", "")
	return list
}
