package movecheck

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/director/clients/served"
	"github.com/ipvsd/ipvsd/director/table"
)

const (
	leastPatience = 400 * time.Millisecond
	moment        = 50 * time.Millisecond // connections within this time may be one client's

	maxDestinations = 12 // the busiest are judged; they fit into one message
	minClients      = 2  // of a destination; the ports of answers and of passive FTP have one
	minMoments      = 8  // before a silence; one page load has fewer
	minFailures     = 3
	minIncrease     = 0.25 // of the share of failed connections

	// How rarely chance may explain a result. Silence needs more, because pauses are usual, and failures are not.
	silenceByChance  = 0.001
	failuresByChance = 0.02
)

// tally counts the new clients of one destination, or of several.
type tally struct {
	Served  int           `json:"s"`
	Failed  int           `json:"f"`
	Streak  int           `json:"k"` // served ones since the last that failed, without those that are too young to fail
	moments int           // with a served one
	last    time.Duration // of these
}

// period is what a director has seen in some time.
type period struct {
	Length time.Duration `json:"length"`
	Share  float64       `json:"share"` // of the clients, see served.Attempts
	All    tally         `json:"all"`
	Each   []tally       `json:"each"` // by destination
}

// busiest returns the destinations on the VIPs that have served the most clients since a time.
func busiest(attempts []served.Attempt, vips []netip.Addr, since time.Time) []served.Destination {
	counts := map[served.Destination]int{}
	for _, a := range attempts {
		if a.Answered && !a.At.Before(since) {
			counts[a.To]++
		}
	}
	maps.DeleteFunc(counts, func(to served.Destination, n int) bool {
		return n < minClients || !slices.Contains(vips, to.Addr.Addr())
	})
	list := slices.SortedFunc(maps.Keys(counts), func(a, b served.Destination) int {
		if counts[a] != counts[b] {
			return counts[b] - counts[a]
		}
		return strings.Compare(a.String(), b.String())
	})
	return list[:min(len(list), maxDestinations)]
}

// subject says what to count.
type subject struct {
	Destinations []served.Destination `json:"destinations,omitempty"`
	Patience     time.Duration        `json:"patience,omitempty"` // a connection without an answer counts as failed after this time
}

// patienceFor returns a time in which most clients that are served have had their answer. Distant ones need longer.
func patienceFor(attempts []served.Attempt, destinations []served.Destination) time.Duration {
	times := []time.Duration{0}
	for _, a := range attempts {
		if a.Answered && !a.To.UDP && slices.Contains(destinations, a.To) {
			times = append(times, a.Took)
		}
	}
	slices.Sort(times)
	return max(times[len(times)*4/5]*3/2, leastPatience)
}

// count counts the attempts that began between two times.
func (s subject) count(attempts []served.Attempt, from, to, now time.Time) period {
	p := period{Length: to.Sub(from), Each: make([]tally, len(s.Destinations))}
	for _, a := range attempts {
		i := slices.Index(s.Destinations, a.To)
		if i < 0 || a.At.Before(from) || a.At.After(to) {
			continue
		}
		for _, t := range []*tally{&p.All, &p.Each[i]} {
			t.add(a.Answered, now.Sub(a.At) >= s.Patience, a.At.Sub(from).Truncate(moment))
		}
	}
	return p
}

func (t *tally) add(answered, old bool, at time.Duration) {
	if !answered {
		if old {
			t.Failed++
			t.Streak = 0
		}
		return
	}
	if t.Served == 0 || t.last != at {
		t.moments++
	}
	if old {
		t.Streak++
	}
	t.Served++
	t.last = at
}

// evidence is what is known about a move.
type evidence struct {
	subject
	before period // on the former holder
	after  period // on its successor
	behind period // on the former holder, after the move
	move   Move
}

// failure says how clients that were served before the move fail after it, and where. Without a text, they don't.
type failure struct {
	text    string
	at      []served.Destination
	silence bool // none has arrived, which may be a pause
}

func (e evidence) failure() failure {
	var quiet failure
	for i := range e.Destinations {
		f := e.judge(e.before.Each[i], e.after.Each[i], e.behind.Each[i], e.Destinations[i:i+1])
		if f.text == "" {
			continue
		}
		if f.text = f.at[0].String() + ": " + f.text; !f.silence {
			return f
		}
		quiet = failure{text: cmp.Or(quiet.text, f.text), at: append(quiet.at, f.at...), silence: true}
	}
	if quiet.silence {
		return quiet
	}
	return e.judge(e.before.All, e.after.All, e.behind.All, e.Destinations)
}

func (e evidence) judge(before, after, behind tally, at []served.Destination) failure {
	earlier := fmt.Sprintf("%d of %d in the %.1f s before", before.Served, before.Served+before.Failed, e.before.Length.Seconds())
	stopped := after.Served == 0 && e.chanceOfSilence(before) < silenceByChance/float64(len(e.Destinations))
	udp := len(at) == 1 && at[0].UDP
	moreFail := worse(before, after) && !slices.ContainsFunc(at, e.move.expectsFailures)
	switch {
	case after.Failed > 0 && stopped, moreFail:
		return failure{at: at, text: fmt.Sprintf("%d of %d new connections got an answer, compared with %s",
			after.Served, after.Served+after.Failed, earlier)}
	case !stopped || before.moments < minMoments:
		return failure{}
	case behind.Served > 0 && !udp: // the former holder is a real server, too
		return failure{}
	case behind.Failed == 0 && !slices.ContainsFunc(at, e.move.forwards):
		return failure{}
	}
	text := fmt.Sprintf("no client arrived for %.1f s, compared with %d in the %.1f s before",
		e.after.Length.Seconds(), before.Served, e.before.Length.Seconds())
	return failure{text: text, at: at, silence: true}
}

// leftBehind reports whether clients still reach the former holder. Those that it serves may have come through the successor.
func (e evidence) leftBehind(f failure) bool {
	return e.behind.All.Failed > 0 || f.silence && e.behind.All.Served > 0
}

// chanceOfSilence returns how likely it is that clients who come at random all come before the move. A share before it would only
// make that less likely.
func (e evidence) chanceOfSilence(before tally) float64 {
	seenBefore := e.before.Length.Seconds()
	seenAfter := e.after.Length.Seconds() * e.after.Share
	return math.Pow(seenBefore/(seenBefore+seenAfter), float64(before.moments))
}

// worse reports whether clearly more connections fail than before, and still do.
func worse(before, after tally) bool {
	if before.Served == 0 || after.Failed < minFailures {
		return false
	}
	share := func(t tally) float64 { return float64(t.Failed) / float64(t.Served+t.Failed) }
	recovered := math.Pow(1-share(after), float64(after.Streak)) < failuresByChance
	return !recovered && share(after) >= share(before)+minIncrease && chanceOfFailures(before, after) < failuresByChance
}

// chanceOfFailures is Fisher's exact test: how likely at least so many of all failures come after the move, if it changed nothing.
func chanceOfFailures(before, after tally) (chance float64) {
	failed, all, late := before.Failed+after.Failed, before.Served+before.Failed+after.Served+after.Failed, after.Served+after.Failed
	for k := after.Failed; k <= min(failed, late); k++ {
		chance += math.Exp(logChoose(failed, k) + logChoose(all-failed, late-k) - logChoose(all, late))
	}
	return chance
}

func logChoose(n, k int) float64 {
	logFactorial := func(n int) float64 {
		log, _ := math.Lgamma(float64(n + 1))
		return log
	}
	return logFactorial(n) - logFactorial(k) - logFactorial(n-k)
}

// clean reports whether each destination has served a client since the move, and none has failed more often than before.
func (e evidence) clean() bool {
	unserved := slices.ContainsFunc(e.after.Each, func(t tally) bool { return t.Served == 0 })
	return !unserved && (e.after.All.Failed == 0 || e.before.All.Failed > 0)
}

// seen says what was seen on the successor, if that is no failure.
func (e evidence) seen(successor string) string {
	var tcp, udp tally
	var parts, unseen []string
	for i, to := range e.Destinations {
		t := e.after.Each[i]
		if t.Served == 0 {
			unseen = append(unseen, to.String())
		}
		if to.UDP {
			udp.Served += t.Served
		} else {
			tcp.Served += t.Served
			tcp.Failed += t.Failed
		}
	}
	if tcp.Served+tcp.Failed > 0 {
		parts = append(parts, fmt.Sprintf("%d of %d new connections to %s got an answer", tcp.Served, tcp.Served+tcp.Failed, successor))
	}
	if udp.Served > 0 {
		parts = append(parts, fmt.Sprintf("UDP packets of %s arrived at %s, but ipvsd can't see the replies",
			table.Count(udp.Served, "client"), successor))
	}
	switch {
	case len(unseen) > 0 && e.behind.All.Served+e.behind.All.Failed > 0:
		parts = append(parts, fmt.Sprintf("clients of %s still arrive at the former director; check your hook or routing daemon",
			unseen[0]))
	case len(unseen) > 0:
		parts = append(parts, fmt.Sprintf("too few clients came to judge whether %s serves %s", successor, strings.Join(unseen, ", ")))
	}
	return strings.Join(parts, "; ")
}
