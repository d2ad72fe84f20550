package core

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// wait is a time for which clients may go unserved. The simulator's limits are sums of these. The numbers are written out,
// so that a longer wait in the election fails a test instead of raising its limit.
type wait struct {
	what                    string
	standard, fast, relaxed int // ms
}

var (
	waitDead      = wait{"until a silent director counts as dead", 280, 90, 3000}
	waitVote      = wait{"the same with `majority`; a vote binds for as long, also over a restart", 340, 260, 3000}
	waitProbes    = wait{"for ARP to show that no machine has the VIPs; it can begin before a director counts as dead", 65, 26, 650}
	waitRetry     = wait{"after a vote has failed, at most; four times as long beside another candidate", 158, 120, 1438}
	waitSuccessor = wait{"for a successor to accept, while the active director still serves", 700, 550, 1500}
	waitUnhealthy = wait{"the same if the active director has a hard fault", 150, 150, 150}
	waitQuiet     = wait{"after a stall, after dropping the VIPs, and after a repair if no other director can serve", 200, 50, 1000}
	waitRecover   = wait{"after a repair if another director may serve, and after a refused VIP", 5000, 5000, 5000}
	waitTrack     = wait{"until a failed tracked condition moves the VIPs, unless it is a `process` with `fall = 1`, or `preempt` acts first", 5000, 5000, 5000}
	waitRestart   = wait{"after a restart, to listen for an active director if a director is missing, at most", 840, 760, 3500}
	waitBoot      = wait{"the same after a boot, or without a witness or `majority`", 3000, 3000, 5500}
	waitLifetime  = wait{"until the VIPs of a killed or hanging process expire, while its kernel still serves", 2000, 2000, 5000}
	waitSwitch    = wait{"until a standby takes over from a dead director for which a switch still answers ARP", 2000, 2000, 3000}
	waitYield     = wait{"after giving way to a standby whose messages don't arrive, if that one doesn't take over", 4000, 4000, 7000}
	waitAnnounce  = wait{"until a neighbor with a wrong ARP entry is told again after a move, at most", 1500, 1500, 1500}

	// documentedWaits are those that an operator can notice.
	documentedWaits = []wait{waitDead, waitVote, waitTrack, waitRestart, waitBoot, waitLifetime, waitSwitch}
)

// sum adds up waits for a profile.
func sum(t Timers, waits ...wait) (d time.Duration) {
	for _, w := range waits {
		switch t.Interval {
		case Fast.Interval:
			d += ms(w.fast)
		case Relaxed.Interval:
			d += ms(w.relaxed)
		default:
			d += ms(w.standard)
		}
	}
	return d
}

func TestWaitsAreThoseOfTheElection(t *testing.T) {
	for _, profile := range []Timers{Standard, Fast, Relaxed} {
		c := New(Config{Directors: 3, Timers: profile})
		for w, got := range map[wait]time.Duration{
			waitDead:      profile.Dead,
			waitVote:      c.ownDead(),
			waitProbes:    (quietAfter + 1) * profile.Burst,
			waitRetry:     c.leaseTime() / 2,
			waitSuccessor: takeTimeout + profile.quiet(),
			waitUnhealthy: unhealthyTimeout,
			waitQuiet:     profile.quiet(),
			waitRecover:   c.cfg.RecoverDelay,
			waitRestart:   c.ownDead() + startMargin,
			waitBoot:      c.cfg.StartHold,
			waitLifetime:  c.lifetime(),
			waitYield:     profile.Lifetime + fenceMargin,
			waitSwitch:    max(confirmTimeout, profile.Dead),
		} {
			if want := sum(profile, w); got.Round(ms(1)) != want {
				t.Errorf("%s: got %v, want %v", w.what, got, want)
			}
		}
	}
}

func TestManualShowsWaits(t *testing.T) {
	const page, head = "../../docs/timers.md", "| wait, in ms | `standard` | `fast` | `relaxed` |\n|---|---|---|---|"
	want := ""
	for _, w := range documentedWaits {
		want += fmt.Sprintf("\n| %s | %d | %d | %d |", w.what, w.standard, w.fast, w.relaxed)
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), head)
	got, _, _ := strings.Cut(rest+"\n", "\n\n") // the table may end the page
	if *update {
		if err := os.WriteFile(page, []byte(strings.Replace(string(text), head+got, head+want, 1)), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != want {
		t.Errorf("%s is out of date; run make docs. Got%s\nwant%s", page, got, want)
	}
}
