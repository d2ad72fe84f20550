package conntrack

import (
	"cmp"
	"encoding/binary"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

const batchSize = 30 // the answers to so many items fit into the socket

// socket sends many requests with one system call. Package nl needs several calls and allocations for each request.
type socket struct {
	mu       sync.Mutex
	fd       int // 0: closed
	requests []byte
	answer   [4096]byte
}

// answers get the index of the item whose request the kernel has answered. Each may be nil.
type answers struct {
	entry  func(int, Entry)
	exists func(int) // a new entry clashes with another
}

// send sends the requests for n items. A missing entry is no error. After any other, it continues and returns the first.
func (s *socket) send(n int, appendRequests func(b []byte, item int) []byte, a answers) (err error) {
	for first := 0; first < n; first += batchSize {
		s.mu.Lock()
		s.requests = s.requests[:0]
		for i := first; i < min(first+batchSize, n); i++ {
			s.requests = appendRequests(s.requests, i)
		}
		err = cmp.Or(err, s.exchange(a))
		s.mu.Unlock()
	}
	return err
}

// exchange relies on the kernel, which has written all answers when it has taken the requests.
func (s *socket) exchange(a answers) (refusal error) {
	if s.fd == 0 {
		fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_NETFILTER)
		if err != nil {
			return os.NewSyscallError("socket", err)
		}
		s.fd = fd
	}
	if _, err := unix.Write(s.fd, s.requests); err != nil {
		return os.NewSyscallError("send", err)
	}
	for {
		n, err := unix.Read(s.fd, s.answer[:])
		if err == unix.EAGAIN {
			return refusal
		} else if err != nil {
			s.closeLocked() // the next requests must not get these answers
			return os.NewSyscallError("receive", err)
		}
		refusal = cmp.Or(refusal, a.take(s.answer[:n]))
	}
}

func (a answers) take(message []byte) error {
	kind, item := binary.NativeEndian.Uint16(message[4:]), int(binary.NativeEndian.Uint32(message[8:]))
	body := message[unix.NLMSG_HDRLEN:]
	if kind != unix.NLMSG_ERROR {
		a.entry(item, parseEntry(body))
		return nil
	}
	switch code := unix.Errno(-int32(binary.NativeEndian.Uint32(body))); {
	case code == unix.EEXIST && a.exists != nil:
		a.exists(item)
	case code != unix.EEXIST && code != unix.ENOENT:
		return code
	}
	return nil
}

func (s *socket) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closeLocked()
}

func (s *socket) closeLocked() {
	if s.fd != 0 {
		_ = unix.Close(s.fd) // it has nothing left to send
		s.fd = 0
	}
}
