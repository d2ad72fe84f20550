package override

import (
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// MovesSessions reports whether a holder wants the real server's sticky sessions moved at once.
func (c Cause) MovesSessions() bool {
	return slices.ContainsFunc(c.holds, func(h hold) bool { return h.override.MoveSessions })
}

// sessionsUntil returns the value of SessionsUntil. Each click renews a session, so some would never end by themselves.
// Of several drains, the one that allows the shortest time counts.
func (c Cause) sessionsUntil(v *config.Virtual) (until time.Time) {
	// Meanwhile, the next writer would wait, and dh would refuse new clients.
	mayLast := v.Service.Timeout > 0 && !v.Exclusive && v.Service.Scheduler != "dh"
	if !mayLast || c.effect != Quiesce || c.file != "" || c.MovesSessions() {
		return until
	}
	for _, h := range c.holds {
		began, stay := h.override.Version.At(), time.Duration(v.Service.Timeout)*time.Second
		if deadline := h.override.Deadline; !deadline.IsZero() {
			stay = min(stay, deadline.Sub(began)/2) // the other half is for their last connections
		}
		if end := began.Add(stay); until.IsZero() || end.Before(until) {
			until = end
		}
	}
	return until
}

// SessionsText says how many sticky sessions a drain keeps, and until when.
func SessionsText(sessions int, until time.Time) string {
	return table.Count(sessions, "sticky session") + " until " + ClockText(until)
}
