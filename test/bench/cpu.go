package main

import (
	"fmt"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// thousand real servers, with the default interval.
var thousand = plan{virtuals: 100, reals: 10, check: "http", interval: 10 * time.Second, timeout: 5 * time.Second}

// cpuSpan covers many readings of the table and several garbage collections, so that one more of either changes little.
const cpuSpan = 40 * time.Second

// benchCPU compares the processor time and the memory of the whole daemons.
func benchCPU(b *bench) {
	s := b.site()
	s.web()
	ours, peer := s.effortOf(s.ipvsd(thousand)), s.effortOf(s.keepalived(thousand))
	b.report.row(row{
		what: "processor, 1,000 real servers with an HTTP check every 10 s", ours: percentOfCore(ours.share),
		peer: "keepalived " + percentOfCore(peer.share), ratio: quotient(ours.share, peer.share),
	})
	b.report.note("%.0f checks a second, keepalived %.0f", ours.rate, peer.rate)
	b.report.row(row{
		what: "memory, 1,000 real servers", ours: fmt.Sprintf("%.0f MB", ours.memory),
		peer: fmt.Sprintf("keepalived %.0f MB", peer.memory), ratio: quotient(ours.memory, peer.memory),
	})
}

// effort is what a daemon needs for its checks.
type effort struct {
	share  float64 // of a core
	memory float64 // MB at most
	rate   float64 // checks in a second
}

// effortOf lets a daemon check every server once, watches it, and ends it.
func (s *site) effortOf(p *lab.Proc) (e effort) {
	time.Sleep(2 * thousand.interval)
	before, start := s.requests(), time.Now()
	e.share = shareOfCore(cpuSpan, p.PID())
	e.rate = float64(s.requests()-before-1) / time.Since(start).Seconds()
	if !p.Running() || e.rate <= 0 {
		s.b.stage.Fatalf("the daemon has ended or checks nothing:\n%s", p.Output())
	}
	_, e.memory = memory(p.PID())
	s.end(p)
	return e
}

// shareOfCore is the part of a core that one of the processes uses on average: the median of three spans.
func shareOfCore(span time.Duration, pids ...int) float64 {
	used := func() (sum time.Duration) {
		for _, pid := range pids {
			sum += onProcessor(pid)
		}
		return sum
	}
	var perSecond []time.Duration
	for range 3 {
		before, start := used(), time.Now()
		time.Sleep(span)
		perSecond = append(perSecond, time.Duration(float64(used()-before)/time.Since(start).Seconds()))
	}
	return median(perSecond).Seconds() / float64(len(pids))
}

func percentOfCore(share float64) string { return fmt.Sprintf("%.2f %%", 100*share) }
