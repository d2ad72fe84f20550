package scorecard

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// socket is a nonblocking socket with the next steps of its owner.
type socket struct {
	fd       int    // -1 after close
	readable func() // runs when there is data, an end or an error; nil: the socket isn't polled
	due      time.Time
	expired  func() // runs once, when the socket is due
}

func (s *socket) closed() bool { return s.fd < 0 }

func (s *socket) close() {
	if !s.closed() {
		unix.Close(s.fd)
	}
	*s = socket{fd: -1}
}

// read returns the first byte that has arrived, or 0 after an end or an error.
func (s *socket) read() byte {
	var data [1024]byte
	_, _ = unix.Read(s.fd, data[:])
	return data[0]
}

// write ignores errors: the client counts the request that gets no answer.
func (s *socket) write(data ...byte) { _ = unix.Send(s.fd, data, unix.MSG_NOSIGNAL) }

// sockets are those of all clients and servers. One thread serves them, because goroutines are expensive in the lab.
type sockets struct {
	now  time.Time // the start of the current step
	open []*socket
}

func newSocket(kind int) (int, error) {
	return unix.Socket(unix.AF_INET, kind|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
}

func (all *sockets) add(fd int) *socket {
	s := &socket{fd: fd}
	all.open = append(all.open, s)
	return s
}

// after replaces the socket's timer.
func (all *sockets) after(d time.Duration, s *socket, f func()) {
	s.due = all.now.Add(d)
	s.expired = f
}

// poll serves the sockets that are readable, or become so within the timeout.
func (all *sockets) poll(timeout time.Duration) {
	all.open = slices.DeleteFunc(all.open, (*socket).closed)
	var polled []*socket
	var fds []unix.PollFd
	for _, s := range all.open {
		if s.readable != nil {
			polled = append(polled, s)
			fds = append(fds, unix.PollFd{Fd: int32(s.fd), Events: unix.POLLIN})
		}
	}
	limit := unix.NsecToTimespec(max(0, timeout.Nanoseconds()))
	_, _ = unix.Ppoll(fds, &limit, nil) // after a signal, the next poll finds the sockets
	for i, s := range polled {
		if fds[i].Revents != 0 && s.readable != nil {
			s.readable()
		}
	}
}

// expire runs the timers that are due, and reports whether there were any.
func (all *sockets) expire() (ran bool) {
	for _, s := range all.open {
		if f := s.expired; f != nil && !s.due.After(all.now) {
			s.expired = nil
			f()
			ran = true
		}
	}
	return ran
}

func (all *sockets) close() {
	for _, s := range all.open {
		s.close()
	}
}

// sleepUntil blocks the thread. time.Sleep would switch to another thread and back.
func sleepUntil(end time.Time) {
	for left := time.Until(end); left > 0; left = time.Until(end) {
		span := unix.NsecToTimespec(left.Nanoseconds())
		_ = unix.Nanosleep(&span, nil)
	}
}
