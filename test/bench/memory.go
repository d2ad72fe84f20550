package main

import (
	"fmt"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// tenThousand real servers are checked every 30 s: the emulated processor can't do much more.
var tenThousand = plan{virtuals: 1000, reals: 10, check: "http", interval: 30 * time.Second, timeout: 5 * time.Second}

// benchMemory compares the highest resident sizes in the first round of checks and the beginning of the second.
func benchMemory(b *bench) {
	const most = 70
	p := tenThousand
	s := b.site()
	web := s.web()
	now, high, rate := s.resident(s.ipvsd(p), s.requests)
	ours := high
	b.report.note("%.0f MB at the end, %.0f checks/s", now, rate)
	b.stop(web)
	mute := s.web("mute")
	now, high, _ = s.resident(s.ipvsd(p), func() int { return 0 })
	b.report.row(row{
		what: "memory, 10,000 real servers of which none answers", ours: fmt.Sprintf("%.0f MB", high), bar: "≤ 100 MB", pass: high <= 100,
	})
	b.report.note("%.0f MB at the end", now)
	b.stop(mute)
	s.web()
	now, high, rate = s.resident(s.keepalived(p), s.requests)
	b.report.row(row{
		what: "memory, 10,000 real servers", ours: fmt.Sprintf("%.0f MB", ours), bar: "≤ 70 MB", pass: ours <= most,
		peer: fmt.Sprintf("keepalived %.0f MB", high), ratio: quotient(ours, high),
	})
	b.report.note("%.0f MB at the end, %.0f checks/s", now, rate)
}

// resident watches a daemon's memory for more than one round of checks.
func (s *site) resident(p *lab.Proc, requests func() int) (now, high, rate float64) {
	const wait = 40 * time.Second
	before := requests()
	time.Sleep(wait)
	if !p.Running() {
		s.b.stage.Fatalf("the daemon has ended:\n%s", p.Output())
	}
	now, high = memory(p.PID())
	rate = float64(requests()-before) / wait.Seconds()
	s.end(p)
	return now, high, rate
}
