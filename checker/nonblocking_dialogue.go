package checker

import (
	"context"
	"iter"
	"os"
	"slices"
	"time"
)

// The dialogues of these types use one connection and no library.
var simpleDialogues = []Type{SMTP, Submission, POP, IMAP, NNTP, Redis, Memcached}

// waitsOnlyForSocket reports whether the Run goroutine can run the dialogue. A TLS
// handshake computes for too long, and reading a password file may block.
func (p *dialogueProbe) waitsOnlyForSocket() bool {
	return slices.Contains(simpleDialogues, p.spec.Type) && p.tls == nil && p.spec.PasswordFile == ""
}

// coroutine is a dialogue that takes turns with the Run goroutine. It replaces Go's
// poller in the socket of the dialogue: instead of waiting, it yields until the reactor
// reports an event or the deadline has passed.
type coroutine struct {
	schedule *schedule
	run      *asyncRun
	resume   func() (_ struct{}, waits bool)
	stop     func() // makes all reads and writes fail, and returns when the dialogue has ended
	yield    func(struct{}) bool
}

// startDialogue starts the dialogue of j on its established connection. The dialogue
// ends the check.
func (s *schedule) startDialogue(ctx context.Context, j *sharedCheck, p *dialogueProbe) {
	f := j.async
	c := &coroutine{schedule: s, run: f}
	c.resume, c.stop = iter.Pull(func(yield func(struct{}) bool) {
		c.yield = yield
		r, stack := recoverPanic(func() Result {
			talk := p.newSession(s.begun.Add(f.begun), nil)
			talk.use(&socket{file: c, raw: c, phase: waiting, until: talk.until, stop: func() bool { return true }})
			return talk.run(ctx)
		})
		if ctx.Err() == nil { // otherwise closeAll closes the socket
			s.finishAsync(j, r, stack, s.now())
		}
	})
	f.phase, f.dialogue = waiting, c
	c.resume()
}

// Read implements syscall.RawConn.
func (c *coroutine) Read(done func(fd uintptr) bool) error {
	for !done(uintptr(c.run.fd)) {
		if !c.yield(struct{}{}) {
			return os.ErrDeadlineExceeded
		}
	}
	return nil
}

// SetDeadline changes when the Run goroutine calls stop.
func (c *coroutine) SetDeadline(t time.Time) error {
	c.schedule.setLimit(c.run, t.Sub(c.schedule.begun))
	return nil
}

// The other methods of syscall.RawConn and socketFile. finishAsync closes the socket.
func (c *coroutine) Write(done func(fd uintptr) bool) error { return c.Read(done) }
func (c *coroutine) Control(f func(fd uintptr)) error       { f(uintptr(c.run.fd)); return nil }
func (c *coroutine) SetReadDeadline(t time.Time) error      { return c.SetDeadline(t) }
func (c *coroutine) SetWriteDeadline(t time.Time) error     { return c.SetDeadline(t) }
func (c *coroutine) Close() error                           { return nil }
