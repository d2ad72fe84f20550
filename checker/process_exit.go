package checker

import (
	"context"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// awaitExit returns true as soon as a process has ended. It returns false when ctx ends, and if the kernel can't tell: before
// Linux 5.3, the next scheduled check notices the exit.
func awaitExit(ctx context.Context, pid string) bool {
	n, _ := strconv.Atoi(pid)
	fd, err := unix.PidfdOpen(n, 0)
	if err != nil {
		return err == unix.ESRCH
	}
	_ = unix.SetNonblock(fd, true) // otherwise Read below fails
	file := os.NewFile(uintptr(fd), "pidfd")
	defer file.Close()
	defer context.AfterFunc(ctx, func() { _ = file.SetReadDeadline(time.Now()) })()
	conn, err := file.SyscallConn()
	return err == nil && conn.Read(func(uintptr) bool {
		ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		return ready > 0
	}) == nil
}

// checkAtExit runs a check of type Process again as soon as the process that it has found ends. With a Fall above 1 it keeps to its
// schedule, because an extra run would shorten the delay.
func (s *schedule) checkAtExit(j *sharedCheck, pid string) {
	s.running.Go(func() {
		if !awaitExit(s.ctx, pid) {
			return
		}
		for busy := make(chan bool, 1); ; {
			err := s.do(s.ctx, func(s *schedule) {
				busy <- j.running // that run may have seen the process
				if slices.ContainsFunc(j.watches, func(w *watch) bool { return w.health.Fall <= 1 }) {
					s.start(j)
				}
			})
			if err != nil || !<-busy || !worker.Sleep(s.ctx, time.Millisecond) {
				return
			}
		}
	})
}
