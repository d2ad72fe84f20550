package discovery

import (
	"errors"
	"net/netip"
	"slices"
	"time"
)

// holdTime is how long real servers stay after more than half of a list has
// vanished at once. That is more often a fault of the source than the end of so
// many servers.
const holdTime = time.Minute

// List is what a source has found. It is never modified after it was published.
type List struct {
	Servers []Found   `json:"servers"`         // in use, by address; empty: the source has never found any
	Read    time.Time `json:"read,omitzero"`   // when the source last returned a usable list; zero: not yet, and Servers are those of the source that it replaced
	Failed  time.Time `json:"failed,omitzero"` // since when the source fails; zero: it does not
	Error   string    `json:"error,omitempty"` // why it fails
}

// Found is a real server of a List.
type Found struct {
	Server
	Since    time.Time `json:"since"`             // when it was first listed
	Vanished time.Time `json:"vanished,omitzero"` // when it left the list, and stays for holdTime; zero: it is listed
}

// Until returns when a real server that vanished is removed, or zero.
func (f Found) Until() time.Time {
	if f.Vanished.IsZero() {
		return time.Time{}
	}
	return f.Vanished.Add(holdTime)
}

// Held returns the number of real servers that stay although they vanished, and
// until when.
func (l List) Held() (n int, until time.Time) {
	for _, s := range l.Servers {
		if at := s.Until(); !at.IsZero() {
			n++
			if at.After(until) {
				until = at
			}
		}
	}
	return n, until
}

var errEmpty = errors.New("the list is empty")

// update returns the list after an answer of the source. An error and an empty
// list change no server. If more than half of the servers vanish at once, they
// stay for holdTime.
func (l List) update(found []Server, err error, now time.Time) List {
	if err == nil && len(found) == 0 {
		err = errEmpty
	}
	if err != nil {
		l.Error = short(err.Error())
		if l.Failed.IsZero() {
			l.Failed = now
		}
		return l
	}
	listed := make(map[netip.AddrPort]bool, len(found))
	before := make(map[netip.AddrPort]Found, len(l.Servers))
	for _, s := range found {
		listed[s.Addr] = true
	}
	present, gone := 0, 0
	for _, s := range l.Servers {
		before[s.Addr] = s
		if s.Vanished.IsZero() {
			present++
			if !listed[s.Addr] {
				gone++
			}
		}
	}
	out := List{Read: now, Servers: make([]Found, 0, len(found))}
	for _, s := range found {
		if !listed[s.Addr] {
			continue // listed twice
		}
		listed[s.Addr] = false
		since := now
		if old, ok := before[s.Addr]; ok {
			since = old.Since
		}
		delete(before, s.Addr)
		out.Servers = append(out.Servers, Found{Server: s, Since: since})
	}
	for _, s := range before {
		if s.Vanished.IsZero() && 2*gone > present {
			s.Vanished = now
		}
		if !l.Read.IsZero() && now.Before(s.Until()) {
			out.Servers = append(out.Servers, s)
		}
	}
	slices.SortFunc(out.Servers, func(a, b Found) int { return a.Addr.Compare(b.Addr) })
	return out
}

// same reports whether nothing has changed but the time of the last answer.
func (l List) same(other List) bool {
	return l.Failed == other.Failed && l.Read.IsZero() == other.Read.IsZero() && slices.Equal(l.Servers, other.Servers)
}
