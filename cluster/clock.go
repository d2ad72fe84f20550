package cluster

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// clock is the machine's uptime (CLOCK_BOOTTIME) with one timer. Unlike the clock of package
// time, it continues while the machine is suspended.
type clock struct {
	timer   *os.File        // a timerfd
	raw     syscall.RawConn // of timer
	expired worker.Signal
}

func newClock() (clock, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_BOOTTIME, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return clock{}, fmt.Errorf("create a timer: %v", err)
	}
	timer := os.NewFile(uintptr(fd), "timer")
	if err := timer.SetDeadline(time.Time{}); err != nil { // epoll has refused the file
		timer.Close()
		return clock{}, fmt.Errorf("wait for a timer: %v", err)
	}
	raw, _ := timer.SyscallConn() // it fails only without a file
	return clock{timer, raw, worker.NewSignal()}, nil
}

func (clock) Uptime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &t) // it fails only for wrong arguments
	return time.Duration(t.Nano())
}

func (c clock) WakeAt(uptime time.Duration) <-chan struct{} {
	_ = c.raw.Control(func(fd uintptr) { // it fails once run has ended
		t := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(uptime))}
		_ = unix.TimerfdSettime(int(fd), unix.TFD_TIMER_ABSTIME, &t, nil)
	})
	return c.expired
}

// run signals each expiry of the timer until ctx ends, and then closes the timer.
func (c clock) run(ctx context.Context) {
	context.AfterFunc(ctx, func() { c.timer.Close() })
	_ = c.raw.Read(func(uintptr) bool { // epoll reports each expiry, even if the last one was not read
		c.expired.Set()
		return false
	})
}
