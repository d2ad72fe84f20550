package scorecard

import (
	"fmt"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// longConnections are open during a gray story, and send a line a second. After 30 s without an answer, one is broken.
const longConnections = 4

// playGray builds a cluster, and plays the cell's story on it.
func playGray(t *testing.T, c cell) (o outcome) {
	cl := newCluster(t, c.setup)
	violations := make(chan violation, 1) // the property ends at its first violation
	cl.active().OnViolation(func(err error) { violations <- violation{err, cl.problems()} })
	if c.gray.prepare != nil {
		c.gray.prepare(cl)
	}
	cl.start()
	defer cl.printLogs()

	service := fmt.Sprint(c.setup.vip(), ":", port)
	var long []*lab.Hold
	for range longConnections {
		long = append(long, cl.client.Hold("tcp", service, time.Second))
	}
	time.Sleep(4 * time.Second) // the kernel syncs a connection after its first packets
	before := cl.takeovers()
	load := cl.client.Load("tcp://"+service, lab.Every(time.Second/time.Duration(c.setup.rate)))
	time.Sleep(1100 * time.Millisecond) // the story begins between two requests

	t.Log("the story begins at", time.Now().Format(time.StampMilli))
	if c.gray.unknowable != "" {
		cl.active().Except(farm.NeverArrives)
	}
	c.gray.play(cl)
	cl.active().EndException(farm.NeverArrives)
	awaitRecovery(load)

	requests := load.Stop()
	t.Log("requests:", requests)
	o.Failed = float64(len(requests.Failed))
	o.Moves = float64(cl.takeovers() - before)
	o.Broken = float64(countBroken(t, long))
	if len(violations) > 0 {
		(<-violations).addTo(&o, c.gray)
	}
	return o
}

// violation is one of the farm's property, with the problems that the directors reported at that time.
type violation struct {
	err      error
	problems []string
}

func (v violation) addTo(o *outcome, s grayStory) {
	text := fmt.Sprintf("%v; the problems are %q", v.err, v.problems)
	if s.mayOnlyWarn != "" && len(v.problems) > 0 {
		o.KnownFault = text
	} else {
		o.Violation = text
	}
}

// start starts the directors one after the other, and waits until the first one serves.
func (c *cluster) start() {
	for i, m := range c.members {
		m.priority = 150 - i
		m.start()
		time.Sleep(5 * time.Second)
	}
	lab.Eventually(c.t, "the first director is active", c.active().HoldsVIP)
}

// problems lists what the directors report.
func (c *cluster) problems() (list []string) {
	for _, m := range c.members {
		for _, p := range m.Status().Problems {
			list = append(list, fmt.Sprint(m.Name, " ", p.Severity, " ", p.Code))
		}
	}
	return list
}

func (c *cluster) printLogs() {
	for _, m := range c.members {
		c.t.Logf("the log of %s:\n%s", m.Name, m.Proc.Output())
	}
}

// awaitRecovery waits until no request has failed for some seconds, or for longer than ipvsd needs to announce the VIP again.
func awaitRecovery(load *lab.Load) {
	const quiet, limit = 8 * time.Second, 70 * time.Second
	end := time.Now().Add(limit)
	time.Sleep(quiet)
	for time.Now().Before(end) && len(load.Between(time.Now().Add(-quiet), time.Now()).Failed) > 0 {
		time.Sleep(time.Second)
	}
}

// countBroken waits until each connection has its answers, or is broken.
func countBroken(t *testing.T, long []*lab.Hold) (broken int) {
	for _, h := range long {
		for r := h.Report(); r.Broken == nil && r.Answered < r.Sent-1; r = h.Report() {
			time.Sleep(time.Second)
		}
		r := h.Stop()
		t.Log("long connection:", r)
		if r.Broken != nil {
			broken++
		}
	}
	return broken
}
