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
}

// Select returns the events that match a query, oldest first.
func Select(list []Event, q Query) []Event {
	var out []Event
	for _, e := range list {
		if e.Seq > q.After && q.matches(e) {
			out = append(out, e)
			if !q.Newest && len(out) == q.Limit {
				break
			}
		}
	}
	if q.Limit > 0 && len(out) > q.Limit {
		out = out[len(out)-q.Limit:]
	}
	return out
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
