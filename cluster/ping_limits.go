package cluster

import "time"

// A firewall often allows a witness one ping a second, from all directors together. The first ping after that second gets the
// answer, so a healthy director can get none for minutes. Before it gives up its VIPs for that, it pings so often that it comes first.
const (
	pingOverdue = 1500 * time.Millisecond // after the last answer
	pingRepeat  = 23 * time.Millisecond   // no divisor of a second, so that no other director always comes just before it
	limitMemory = 2 * time.Minute         // a witness seems to limit pings for so long after an overdue answer
	steadyTime  = 10 * time.Second        // answers without a gap for so long show that the gap was an outage
)

// pingHistory has the witnesses that are asked by ICMP echo.
type pingHistory map[witness]*pingAnswers

type pingAnswers struct {
	last         time.Duration // the newest answer, or when the pings began
	steadySince  time.Duration // the first answer after the newest gap
	limitedUntil time.Duration
}

func (a *pingAnswers) overdue(now time.Duration) bool { return now > a.last+pingOverdue }

func (h pingHistory) answered(from witness, now time.Duration) {
	a, pinged := h[from]
	if !pinged {
		return
	}
	if a.overdue(now) {
		a.steadySince = now
		a.limitedUntil = now + limitMemory
	} else if now >= a.steadySince+steadyTime {
		a.limitedUntil = 0
	}
	a.last = now
}

// limited reports whether an answer is overdue from a witness that seems to limit pings.
func (h pingHistory) limited(now time.Duration) bool {
	for _, a := range h {
		if a.overdue(now) && now < a.limitedUntil {
			return true
		}
	}
	return false
}

// repeatPings pings the witnesses whose answer is overdue, if that is urgent. It returns when the next ping is due.
func (w *witnesses) repeatPings(urgent bool, now time.Duration) time.Duration {
	if !urgent || len(w.pings) == 0 {
		return never
	}
	if now < w.repeatAt {
		return w.repeatAt
	}
	for o, a := range w.pings {
		if a.overdue(now) {
			w.echoes.ask(o)
		}
	}
	w.repeatAt = now + pingRepeat
	return w.repeatAt
}
