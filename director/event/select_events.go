package event

import (
	"net/netip"
	"slices"
	"strings"
)

// Query selects events.
type Query struct {
	After   uint64 // only events with a higher number
	Limit   int    // maximum number of events; 0: all
	Newest  bool   // if more events match than Limit: return the newest, not the oldest
	Kinds   []Kind // only events of these kinds; empty: all
	Virtual string // only events of this virtual service
	Real    string // only events of this real server, as name, address:port or address
	Search  string // only events that contain each of these words, in any case
}

// Select returns the events that match a query, oldest first.
func Select(list []Event, q Query) []Event {
	events := slices.All(list)
	if q.Newest {
		events = slices.Backward(list)
	}
	words := strings.Fields(strings.ToLower(q.Search))
	var out []Event
	for _, e := range events {
		if e.Seq > q.After && q.matches(e) && e.hasAll(words) {
			out = append(out, e)
			if len(out) == q.Limit {
				break
			}
		}
	}
	if q.Newest {
		slices.Reverse(out)
	}
	return out
}

// hasAll reports whether each of the words, which are in lower case, is somewhere in the event.
func (e *Event) hasAll(words []string) bool {
	if len(words) == 0 {
		return true
	}
	parts := slices.Concat([]string{e.Text, e.Cause, e.Virtual, e.Real, e.RealName, e.Group, string(e.Kind)}, e.Details, e.Steps)
	text := strings.ToLower(strings.Join(parts, "\n"))
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
}

func (q Query) matches(e Event) bool {
	return (len(q.Kinds) == 0 || slices.Contains(q.Kinds, e.Kind)) &&
		(q.Virtual == "" || e.Virtual == q.Virtual) &&
		(q.Real == "" || q.Real == e.RealName || MatchesReal(q.Real, e.Real))
}

// MatchesReal reports whether name, an address:port or an address alone, refers
// to the real server.
func MatchesReal(name, real string) bool {
	addr, err := netip.ParseAddrPort(real)
	return name == real || err == nil && strings.Trim(name, "[]") == addr.Addr().String()
}
