package checker

import (
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// maxCloseRate is in checks a second. After a normal close, a socket stays in TIME_WAIT for 60 s. At this rate, such sockets
	// take about half of the default range of ports.
	maxCloseRate = 250

	trackedSeconds = 120     // connection tracking keeps an entry so long after a normal close, and for 10 s after a reset
	trackingShare  = 1.0 / 8 // of the tracking table; clients need the rest

	budgetInterval = 5 * time.Second // a firewall may turn tracking on at any time
)

// closeBudget decides whether the director can afford to close its checks normally. Only the Run goroutine changes it.
type closeBudget struct {
	rate     float64 // of the checks with costsToClose
	reviewAt time.Duration
	exceeded atomic.Bool
}

// costsToClose reports whether a check counts toward the closeBudget. A bare connection always leaves TIME_WAIT on the director,
// and a marked one keeps its port from all others meanwhile.
func (s *Spec) costsToClose() bool {
	bare := s.Type == Connect || s.Ratio != 0
	isTCP := s.Protocol != "udp" && !s.Datagrams()
	return (bare || s.Mark != 0) && isTCP
}

// resets reports whether even a good check must end with a reset.
func (b *closeBudget) resets(spec *Spec) bool { return b.exceeded.Load() && spec.costsToClose() }

// expect sets the checks that will run.
func (b *closeBudget) expect(jobs map[uint64]*sharedCheck) {
	b.rate, b.reviewAt = 0, 0
	for _, j := range jobs {
		if len(j.watches) > 0 && j.spec.costsToClose() {
			b.rate += 1 / j.spec.Interval.Seconds()
		}
	}
}

func (b *closeBudget) review(now time.Duration) {
	if b.rate == 0 || now < b.reviewAt {
		return
	}
	b.reviewAt = now + budgetInterval
	b.exceeded.Store(int(b.rate) > maxCloseRate || b.crowdsTracking())
}

func (b *closeBudget) crowdsTracking() bool {
	size := readNetfilter("nf_conntrack_max") // 0: no limit
	tooSmall := size > 0 && b.rate*trackedSeconds > size*trackingShare
	return tooSmall && readNetfilter("nf_conntrack_count") > 0
}

// readNetfilter returns a sysctl, or 0 if its module is not loaded.
func readNetfilter(name string) float64 {
	text, _ := os.ReadFile("/proc/sys/net/netfilter/" + name)
	value, _ := strconv.ParseFloat(strings.TrimSpace(string(text)), 64)
	return value
}
