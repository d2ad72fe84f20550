package checker

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file runs TCP connect checks and plain HTTP checks in the Run goroutine. Nearly all
// checks are of this kind. Such a check needs no goroutine, timer or buffer of its own, and
// only six system calls (socket, connect, epoll_ctl, write, read, close) besides those that a
// group of checks shares. The check method of the probe does the same with blocking calls,
// for transcripts, connect_ratio and path = "vip".

// isAsync reports whether the Run goroutine can run a probe itself.
func isAsync(p probe) bool {
	switch p := p.(type) {
	case *connectProbe:
		return p.spec.Protocol == "tcp"
	case *httpProbe:
		return p.tls == nil
	case *dialogueProbe:
		return p.waitsOnlyForSocket()
	}
	return false
}

// The Run goroutine reads answers up to this size, in at most this many pieces.
// Longer answers are moved to a goroutine of their own.
const (
	quickSize   = 32 << 10
	quickPieces = 4
)

// reactor waits for the sockets of the checks that the Run goroutine runs. It has its
// own epoll instance, which is registered in Go's poller, so that a group of ready
// sockets costs the Go runtime only one wake-up. Except for wait, only the Run
// goroutine uses it.
type reactor struct {
	epoll   int
	file    *os.File // the epoll descriptor in Go's poller
	conn    syscall.RawConn
	active  []*sharedCheck // indexed by file descriptor
	events  [128]unix.EpollEvent
	closing []int // descriptors to close at the next tick
	buf     [quickSize]byte
}

// asyncRun is a check in progress that the Run goroutine runs.
type asyncRun struct {
	fd     int           // -1: no socket
	begun  time.Duration // start time, relative to schedule.begun
	limit  entry         // entry in schedule.limits for the timeout
	phase  phase
	got    []byte // bytes received so far, if the answer arrives in pieces
	pieces int
	ended  bool // the real server has closed its side

	dialogue *coroutine // nil for connect and HTTP checks
}

func newReactor() (*reactor, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, socketError(err)
	}
	// os.NewFile adds only non-blocking descriptors to Go's poller. The flag does
	// not change epoll_wait, which blocks according to its timeout argument.
	_ = unix.SetNonblock(fd, true)
	r := &reactor{epoll: fd, file: os.NewFile(uintptr(fd), "epoll")}
	r.conn, err = r.file.SyscallConn()
	return r, err
}

// wait sends a value to ready each time a socket becomes ready, until ctx ends. It
// stays in a single call of Read, because a wake-up between two calls would be lost.
func (r *reactor) wait(ctx context.Context, ready chan<- struct{}) {
	_ = r.conn.Read(func(uintptr) bool {
		select {
		case ready <- struct{}{}:
			return false
		case <-ctx.Done():
			return true
		}
	})
}

func (s *schedule) startAsync(ctx context.Context, j *sharedCheck, now time.Duration) {
	f := &asyncRun{fd: -1, begun: now, phase: connecting}
	f.limit.job, j.async = j, f
	if err := s.connect(ctx, j); err != nil {
		s.finishAsync(j, failed(err, connecting, j.spec.Timeout), nil, s.now())
		return
	}
	s.setLimit(f, f.begun+j.spec.Timeout)
}

// setLimit sets when a check times out, relative to s.begun.
func (s *schedule) setLimit(f *asyncRun, at time.Duration) {
	s.limits.remove(&f.limit)
	s.limits.add(&f.limit, int64((at+tick-1)/tick))
}

func (s *schedule) connect(ctx context.Context, j *sharedCheck) error {
	if s.reactor == nil {
		r, err := newReactor()
		if err != nil {
			return err
		}
		s.reactor = r
		s.running.Go(func() { r.wait(ctx, s.ready) })
	}
	fd, err := s.env.dial(unix.IPPROTO_TCP, j.spec, j.target)
	if err != nil {
		return err
	}
	r := s.reactor
	for fd >= len(r.active) {
		r.active = append(r.active, make([]*sharedCheck, fd+64-len(r.active))...)
	}
	j.async.fd, r.active[fd] = fd, j
	// Register the socket after connect: an unconnected socket reports EPOLLHUP.
	return unix.EpollCtl(r.epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{
		Fd:     int32(fd),
		Events: unix.EPOLLIN | unix.EPOLLOUT | unix.EPOLLRDHUP | unix.EPOLLET&0xffffffff,
	})
}

// serve continues every check whose socket is ready.
func (s *schedule) serve(ctx context.Context) {
	r := s.reactor
	for {
		n, err := rawEpoll(r.epoll, r.events[:])
		if err == unix.EINTR {
			continue
		}
		now := s.now()
		for _, ev := range r.events[:max(n, 0)] {
			if j := r.active[ev.Fd]; j != nil {
				s.onReady(ctx, j, ev.Events, now)
			}
		}
		if n < len(r.events) {
			return
		}
	}
}

// onReady continues one check after events on its socket.
func (s *schedule) onReady(ctx context.Context, j *sharedCheck, events uint32, now time.Duration) {
	f := j.async
	if f.dialogue != nil {
		f.dialogue.resume()
		return
	}
	if f.phase == connecting {
		switch {
		case events&(unix.EPOLLERR|unix.EPOLLHUP) != 0:
			s.finishAsync(j, failed(cmp.Or(socketErrno(f.fd), error(unix.ECONNRESET)), connecting, j.spec.Timeout), nil, now)
			return
		case events&unix.EPOLLOUT == 0:
			return
		}
		if p, ok := j.probe.(*dialogueProbe); ok {
			s.startDialogue(ctx, j, p)
			return
		}
		if done := s.sendRequest(j, now); done {
			return
		}
	}
	if events&(unix.EPOLLIN|unix.EPOLLRDHUP|unix.EPOLLERR|unix.EPOLLHUP) != 0 {
		f.ended = f.ended || events&(unix.EPOLLRDHUP|unix.EPOLLERR|unix.EPOLLHUP) != 0
		s.readResponse(ctx, j, now)
	}
}

// sendRequest sends the request after the TCP handshake. A check without a request
// is then done.
func (s *schedule) sendRequest(j *sharedCheck, now time.Duration) (done bool) {
	f := j.async
	if _, ok := j.probe.(*httpProbe); !ok {
		linger(f.fd)
		s.finishAsync(j, connected, nil, now)
		return true
	}
	f.phase = waiting
	request := requestBytes(new(j.spec.at(j.target)))
	n, err := rawIO(unix.SYS_WRITE, f.fd, request)
	switch {
	case err != nil:
		s.finishAsync(j, failed(err, waiting, j.spec.Timeout), nil, now)
		return true
	case n < len(request):
		s.finishAsync(j, void("the request is longer than the socket's buffer"), nil, now)
		return true
	}
	return false
}

// readResponse reads the available bytes. It reads again only if the real server has
// closed its side, to reach the end of the answer. Otherwise epoll reports the next
// piece.
func (s *schedule) readResponse(ctx context.Context, j *sharedCheck, now time.Duration) {
	f, buf := j.async, s.reactor.buf[:]
	have := copy(buf, f.got)
	for {
		n, err := rawIO(unix.SYS_READ, f.fd, buf[have:])
		switch {
		case err == unix.EAGAIN || err == unix.EINTR:
			f.got = append(f.got[:0], buf[:have]...)
			return
		case err != nil:
			s.finishAsync(j, failed(err, f.phase, j.spec.Timeout), nil, now)
			return
		case n > 0:
			f.phase = reading
			f.pieces++
		}
		have += n
		complete := false
		r, stack := recoverPanic(func() (r Result) {
			r, complete = j.probe.(*httpProbe).answer(buf[:have], n == 0)
			return r
		})
		switch {
		case complete, stack != nil:
			s.finishAsync(j, r, stack, now)
			return
		case have == len(buf) || f.pieces > quickPieces:
			s.moveToGoroutine(ctx, j, append([]byte(nil), buf[:have]...))
			return
		case !f.ended:
			f.got = append(f.got[:0], buf[:have]...)
			return
		}
	}
}

// moveToGoroutine moves a check and its socket to a new goroutine.
func (s *schedule) moveToGoroutine(ctx context.Context, j *sharedCheck, begun []byte) {
	f := j.async
	s.limits.remove(&f.limit)
	s.reactor.active[f.fd] = nil
	_ = unix.EpollCtl(s.reactor.epoll, unix.EPOLL_CTL_DEL, f.fd, nil)
	start := s.begun.Add(f.begun)
	conn, err := adopt(ctx, f.fd, start.Add(j.spec.Timeout))
	f.fd = -1
	if err != nil {
		s.finishAsync(j, failed(err, reading, j.spec.Timeout), nil, s.now())
		return
	}
	conn.phase, j.async = reading, nil
	probe := *j.probe.(*httpProbe) // the Run goroutine changes the shared one
	s.spawn(ctx, j, func() Result {
		defer conn.Close()
		r, _ := probe.readResponse(io.MultiReader(bytes.NewReader(begun), conn), reading, nil)
		if !r.OK {
			conn.linger()
		}
		r.Start, r.Duration = start, time.Since(start)
		return r
	})
}

// expire ends a check that exceeded its timeout.
func (s *schedule) expire(j *sharedCheck) {
	if j.async.dialogue != nil {
		j.async.dialogue.stop()
		return
	}
	r := failed(os.ErrDeadlineExceeded, j.async.phase, j.spec.Timeout)
	r.Sample = sample(j.async.got, "")
	s.finishAsync(j, r, nil, s.now())
}

// finishAsync ends a check of the Run goroutine: it closes the socket, sets the times of the
// result and calls finish. stack is that of a panic, or nil.
func (s *schedule) finishAsync(j *sharedCheck, r Result, stack []byte, now time.Duration) {
	f := j.async
	s.limits.remove(&f.limit)
	if f.fd >= 0 {
		s.reactor.active[f.fd] = nil
		s.reactor.closeSocket(f, r.OK)
	}
	j.async = nil
	r.Start, r.Duration = s.begun.Add(f.begun), max(now-f.begun, 0)
	s.finish(outcome{j, r, stack})
}

// closeSocket closes the socket of a check, which also removes it from epoll.
//
// The side that closes first keeps the connection in TIME_WAIT for a minute. At
// thousands of checks per second, the real servers should do that, each for its own
// connections. After a complete answer the real server is about to close, so the
// socket stays open until the next tick with work. After a failed check it is closed
// immediately.
func (r *reactor) closeSocket(f *asyncRun, ok bool) {
	switch {
	case ok && f.phase == reading && !f.ended:
		r.closing = append(r.closing, f.fd)
		return
	case !ok && f.phase != connecting && !f.ended:
		linger(f.fd)
	}
	rawClose(f.fd)
}

// closeDelayed closes the sockets that closeSocket left open.
func (r *reactor) closeDelayed() {
	for _, fd := range r.closing {
		rawClose(fd)
	}
	r.closing = r.closing[:0]
}

// closeAll closes the sockets of all checks in progress when Run ends.
func (s *schedule) closeAll() {
	if s.reactor == nil {
		return
	}
	for _, j := range s.reactor.active {
		if j == nil {
			continue
		}
		if j.async.dialogue != nil {
			j.async.dialogue.stop()
		}
		rawClose(j.async.fd)
	}
	s.reactor.closeDelayed()
	_ = s.reactor.file.Close()
}
