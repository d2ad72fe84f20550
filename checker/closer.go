package checker

import (
	"context"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Limits for what a server may still send after a check has its result.
const (
	drainTime = time.Second
	maxDrain  = 16 << 20
)

// maxCloseRate is the number of checks a second for which costsToClose may be true before they end with a reset. After a normal
// close, a socket stays in TIME_WAIT for 60 s and a tracking entry for 120 s. At this rate, they take about half of the default
// range of ports, and half of a tracking table with 65,536 entries.
const maxCloseRate = 250

// costsToClose reports whether a check counts toward maxCloseRate. A bare connection always leaves TIME_WAIT on the director,
// and a marked one keeps its port from all others meanwhile. ldirectord closes normally at any rate.
func (s *Spec) costsToClose() bool {
	bare := s.Type == Connect || s.Ratio != 0
	isTCP := s.Protocol != "udp" && !s.Datagrams()
	return (bare || s.Mark != 0) && isTCP && !s.Ldirectord
}

// closer closes the connections of checks without a reset, which many servers log as an error. The kernel sends one if a closed
// socket has unread data or receives more, such as a banner. So closer reads in the background until the server has closed, too.
type closer struct {
	ctx      context.Context // ends the reading
	wait     time.Duration   // drainTime, except in tests
	tooMany  atomic.Bool     // the checks exceed maxCloseRate
	draining sync.WaitGroup
}

// expect sets the checks that will run.
func (c *closer) expect(jobs map[uint64]*sharedCheck) {
	rate := 0.0
	for _, j := range jobs {
		if len(j.watches) > 0 && j.spec.costsToClose() {
			rate += 1 / j.spec.Interval.Seconds()
		}
	}
	c.tooMany.Store(int(rate) > maxCloseRate)
}

// resets reports whether even a good check must end with a reset.
func (c *closer) resets(spec *Spec) bool { return c.tooMany.Load() && spec.costsToClose() }

// close takes over a non-blocking socket, and returns at once.
func (c *closer) close(fd int) {
	if hasEnded(fd) {
		_ = unix.Close(fd)
		return
	}
	_ = unix.Shutdown(fd, unix.SHUT_WR)
	c.draining.Go(func() {
		file := os.NewFile(uintptr(fd), "")
		defer file.Close()
		_ = file.SetReadDeadline(time.Now().Add(c.wait))
		defer context.AfterFunc(c.ctx, func() { _ = file.SetReadDeadline(longAgo) })()
		_, _ = io.CopyN(io.Discard, file, maxDrain)
	})
}

// hasEnded reports whether the server has closed the connection and left nothing to read. It may discard a byte.
func hasEnded(fd int) bool {
	n, err := unix.Read(fd, make([]byte, 1))
	return n <= 0 && err != unix.EAGAIN
}
