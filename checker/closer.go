package checker

import (
	"context"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Limits for what a server may still send after a check has its result.
const (
	drainTime = time.Second
	maxDrain  = 2 << 20
)

// closer closes the connections of checks without a reset, which many servers log as an error. The kernel sends one if a closed
// socket has unread data or receives more, such as a banner. So closer reads in the background until the server has closed, too.
type closer struct {
	ctx      context.Context // ends the reading
	wait     time.Duration   // drainTime, except in tests
	draining sync.WaitGroup
}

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
