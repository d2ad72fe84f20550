package checker

import (
	"context"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"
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
