package checker

import (
	"context"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestAnswerDuringPause: the Run goroutine stands still for longer than the timeout, as in
// a frozen process. An answer that has arrived meanwhile counts.
func TestAnswerDuringPause(t *testing.T) {
	t.Parallel()
	const timeout = 3 * time.Second
	var runs sync.WaitGroup
	for range 10 { // after the pause, either the timer or the socket is first
		asked, paused, answered := make(chan struct{}), make(chan struct{}), make(chan struct{})
		web := standIn(t, "127.0.0.1:0", func(c net.Conn) {
			play(c, []string{"< GET"})
			close(asked)
			<-paused
			_, _ = io.WriteString(c, "HTTP/1.1 204 No Content\r\n\r\n")
			close(answered)
		})
		other := standIn(t, "127.0.0.1:0", func(net.Conn) { <-asked })
		ctx, cancel := context.WithCancel(t.Context())
		c := New(Options{Observe: func(id ID, r Result) {
			if id == "other" {
				close(paused)
				<-answered
				time.Sleep(timeout + 2*tick)
				return
			}
			if cancel(); !r.OK {
				t.Errorf("the check failed: %s", r.Reason)
			}
		}})
		c.Set([]Watch{
			{ID: "web", Spec: &Spec{Type: HTTP, Target: web, Interval: 1e5 * time.Hour, Timeout: timeout}},
			{ID: "other", Spec: &Spec{Type: HTTP, Target: other, Interval: 1e5 * time.Hour, Timeout: time.Minute}},
		})
		runs.Go(func() { _ = c.Run(ctx) })
	}
	runs.Wait()
}

// TestStopDuringDialogue: Run closes the connection and reports no result.
func TestStopDuringDialogue(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	closed := make(chan error)
	target := standIn(t, "127.0.0.1:0", func(c net.Conn) {
		play(c, []string{"> 220 mail", "< EHLO"})
		cancel()
		_, err := c.Read(make([]byte, 1))
		closed <- err
	})
	c := New(Options{Observe: func(_ ID, r Result) { t.Errorf("result: %+v", r) }})
	c.Set([]Watch{{ID: "mail", Spec: &Spec{Type: SMTP, Target: target, Interval: time.Hour, Timeout: time.Minute}}})
	_ = c.Run(ctx)
	if err := <-closed; os.IsTimeout(err) {
		t.Error("the connection stayed open")
	}
}

// TestPauseBeforeTimeouts: the pause begins after fire has polled the sockets, and before it looks for timeouts.
func TestPauseBeforeTimeouts(t *testing.T) {
	const timeout = time.Hour
	servers := map[ID]net.Conn{}
	results := map[ID]Result{}
	var s *schedule
	answer := func(id ID) {
		_, _ = io.WriteString(servers[id], "HTTP/1.1 204 No Content\r\n\r\n")
		awaitInput(t, s, servers[id].LocalAddr())
	}
	s = New(Options{Observe: func(id ID, r Result) {
		results[id] = r
		if id == "before" {
			answer("during")
			s.begun = s.begun.Add(-2 * timeout)
		}
	}}).newSchedule(t.Context())
	defer s.close()

	var watches []Watch
	for _, id := range []ID{"before", "during", "never"} {
		target := standIn(t, "127.0.0.1:0", func(c net.Conn) {
			_ = c.SetDeadline(time.Time{})
			play(c, []string{"< GET"})
			s.calls <- func(*schedule) { servers[id] = c }
			<-t.Context().Done()
		})
		watches = append(watches, Watch{ID: id, Spec: &Spec{Type: HTTP, Target: target, Interval: 1e5 * time.Hour, Timeout: timeout}})
	}
	s.Set(watches)
	for len(servers) < len(watches) {
		s.step()
	}

	answer("before")
	s.fire()
	s.fire()
	if r := results["during"]; !r.OK {
		t.Errorf("the server that has answered during the pause has not passed: %q", r.Reason)
	}
	if r := results["never"]; !strings.HasPrefix(r.Reason, "timeout") {
		t.Errorf("the silent server has the result %q, want a timeout", r.Reason)
	}
}

// awaitInput returns when the socket of the check of a server has something to read.
func awaitInput(t *testing.T, s *schedule, server net.Addr) {
	t.Helper()
	for fd, run := range s.reactor.active {
		if run.job.target.String() != server.String() {
			continue
		}
		for ready := 0; ready < 1; { // a signal may interrupt the call
			ready, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, -1)
		}
		return
	}
	t.Fatalf("no check of %s is in progress", server)
}
