package stream

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// completeStandby returns a director that has all connections of the active lb2, and its session from lb2.
func completeStandby() (*Stream, *receiver) {
	s := &Stream{Kernel: &director{}, Tables: &director{}, Changed: func() {}}
	s.Init()
	s.SetView(View{Peers: []Peer{{Name: "lb2", Active: true}}})
	in := &receiver{director: "lb2", end: func() {}, last: report{Number: 1, Holds: []string{"web"}}}
	s.receivers["lb2"], s.whole["web"] = in, true
	return s, in
}

func TestVerdict(t *testing.T) {
	var s *Stream
	var in *receiver
	condition := func(c Condition) { s.SetView(View{s.view.Peers, c}) }
	overflowed := func(hadTable bool) {
		in.last.NoTable, in.last.ExceptAtStart, s.hadTable = "overloaded", true, hadTable
		clear(s.whole)
	}
	join := func(p Peer) { s.SetView(View{Peers: append(slices.Clone(s.view.Peers), p)}) }
	refused := errors.New("refused")
	for _, c := range []struct {
		name, about string
		change      func()
		want        State
		reason      string
	}{
		{"all is there", "", func() {}, Complete, ""},
		{"no other is active", "", func() { s.view.Peers[0].Active = false }, Unneeded, ""},
		{"own problem", "", func() { condition(Condition{Problem: "no lo"}) }, Failing, "no lo"},
		{"own start", "", func() { s.view.Starting = true }, Receiving, "still receiving"},
		{"after an own problem", "", func() { condition(Condition{Problem: "no lo"}); condition(Condition{}) }, Receiving, ""},
		{"after an own start", "", func() { condition(Condition{Starting: true}); condition(Condition{}) }, Receiving, ""},
		{"after own omissions", "", func() { condition(Condition{Omits: "some"}); condition(Condition{}) }, Receiving, ""},
		{"the sender has a problem", "", func() { in.last.Problem = "no lo" }, Failing, "lb2 can't send its connections: no lo"},
		{"the sender omits some", "", func() { in.last.Omits = "some" }, Failing, "lb2 can't send its connections: some"},
		{"the sender's table has grown too large", "", func() { in.last.NoTable = "large" }, Complete, ""},
		{"and it is needed", "", func() { in.last.NoTable = "large"; clear(s.whole) }, Failing, "lb2 can't send its connection table: large"},
		{"it is needed at the start", "", func() { overflowed(false) }, Receiving, "still receiving"},
		{"it is needed again", "", func() { overflowed(true) }, Failing, "can't send its connection table: overloaded"},
		{"the own table has grown too large", "", func() { condition(Condition{NoTable: "large"}) }, Complete, ""},
		{"the sender starts", "", func() { in.last.Starting = true }, Receiving, "still receiving"},
		{"the sender names no group", "", func() { in.last.Holds = nil }, Receiving, "still receiving"},
		{"one group is missing", "", func() { in.last.Holds = []string{"web", "mail"} }, Receiving, "still receiving"},
		{"a tunnel is missing", "", func() { in.tunnel = "web3" }, Failing, "web3"},
		{"the kernels differ", "", func() { clear(s.whole); in.difference = Verdict{Failing, "fewer"} }, Failing, "fewer"},
		{"both hold the group", "", func() { clear(s.whole); s.Hold("web") }, Complete, ""},
		{"handed over", "", func() { clear(s.whole); s.Release("web", true) }, Complete, ""},
		{"lost without a handover", "", func() { s.Release("web", false) }, Receiving, "still receiving"},
		{"no report yet", "", func() { in.last.Number = 0 }, Receiving, "is starting"},
		{"the session has just ended", "", func() { clear(s.receivers) }, Receiving, "is starting"},
		{"the report is late", "", func() { time.Sleep(3*time.Second - 1) }, Complete, ""},
		{"the report is too old", "", func() { s.failures["lb2"] = refused; time.Sleep(3 * time.Second) }, Failing, "nothing arrives"},
		{"dialing hangs", "", func() { clear(s.receivers); time.Sleep(staleAfter) }, Failing, "nothing arrives"},
		{"dialing fails", "", func() { clear(s.receivers); s.failures["lb2"] = refused; time.Sleep(staleAfter) }, Failing, "refused"},
		{"failing and receiving", "", func() { time.Sleep(staleAfter); join(Peer{"lb3", true}) }, Failing, "lb2"},

		{"as it reports", "lb2", func() { in.last.Verdict = Verdict{Failing, "no lo"} }, Failing, "no lo"},
		{"it is silent", "lb2", func() { in.last.Verdict.State = Complete; time.Sleep(staleAfter) }, Failing, "broken"},
		{"it is absent", "lb3", func() {}, Unneeded, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, in = completeStandby()
			c.change()
			if got := s.Verdict(c.about); got.State != c.want || !strings.Contains(got.Reason, c.reason) {
				t.Errorf("%s: got %+v, want %q with %q", c.name, got, c.want, c.reason)
			}
		})
	}
}

// recordedConn keeps the payload of the last frame.
type recordedConn struct {
	net.Conn
	payload string
}

func (c *recordedConn) Write(frame []byte) (int, error) {
	c.payload = string(frame[frameHead:])
	return len(frame), nil
}

type unsettledKernel struct{ Kernel }

func (unsettledKernel) Settle() error { return errors.New("records were dropped") }

func TestAnswerToReport(t *testing.T) {
	const content, wants = `{"number":2}`, `{"number":2,"wants":["web"],"fetch":1}`
	var s *Stream
	var in *receiver
	var r report
	for _, c := range []struct {
		name   string
		change func()
		ack    string
		whole  bool
	}{
		{"it lacks the table", func() {}, wants, false},
		{"it has the table", func() { s.whole["web"] = true }, content, true},
		{"it has that of an earlier session", func() { s.whole["web"], in.last = true, report{} }, wants, false},
		{"the counts must confirm it", func() { r.Sent = r.Holds }, wants, false},
		{"the kernel didn't take it", func() { r.Sent, s.Kernel = r.Holds, unsettledKernel{} }, "", false},
		{"a restart was first", func() { r.Sent = r.Holds; s.Restart() }, "", false},
		{"it holds the group, too", func() { s.Hold("web") }, content, false},
		{"its kernel has a problem", func() { in.deaf, s.Kernel = true, unsettledKernel{} }, content, false},
		{"the sender starts", func() { r.Starting = true }, content, false},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		s, in = completeStandby()
		clear(s.whole)
		in.end, r = cancel, report{Number: 2, Holds: []string{"web"}}
		c.change()
		payload, _ := json.Marshal(r)
		var conn recordedConn
		err := s.answer(ctx, in, payload, &conn)
		if conn.payload != c.ack || s.whole["web"] != c.whole || (err != nil) != (c.ack == "") {
			t.Errorf("%s: got %s, whole %v, %v; want %s, %v", c.name, conn.payload, s.whole["web"], err, c.ack, c.whole)
		}
	}
}

func TestAwait(t *testing.T) {
	for _, c := range []struct {
		name    string
		session *sender
		done    bool
	}{
		{"acknowledged", &sender{ack: ack{Number: 1}}, true},
		{"only an earlier report is acknowledged", &sender{last: report{Number: 1}, ack: ack{Number: 1}}, false},
		{"a table is missing", &sender{ack: ack{Number: 1, Wants: []string{"web"}}}, false},
		{"the kernel's list is on its way", &sender{ack: ack{Number: 1, Wants: []string{"web"}, Audit: true}}, true},
		{"no session", nil, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := &director{}
			d.Kernel, d.Tables, d.Changed = d, d, func() {}
			d.Init()
			d.SetView(View{Peers: []Peer{{Name: "lb2"}}})
			d.senders["lb2"] = c.session
			if err := await(d); (err == nil) != c.done {
				t.Errorf("%s: got %v", c.name, err)
			}
		})
	}
}

func TestNoReportAfterLoss(t *testing.T) {
	s, _ := completeStandby()
	ctx, cancel := context.WithCancelCause(t.Context())
	var conn recordedConn
	s.senders["lb2"] = &sender{conn: &conn, cancel: cancel}
	s.Restart()
	if err := s.write(ctx, s.senders["lb2"], nil, &sentTable{Sent: []string{"web"}}); err == nil || conn.payload != "" {
		t.Errorf("sent %q, %v", conn.payload, err)
	}
}

func TestFailedTableIsNotComplete(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c cluster) {
		synctest.Wait()
		c[0].with(func() { c[0].noTable = true })
		c[0].Restart()
		for range 20 {
			time.Sleep(100 * time.Millisecond)
			if v := c[1].Verdict(""); v.State == Complete {
				t.Errorf("got %+v", v)
			}
		}
	})
}

func TestServesUntilFlushed(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c cluster) {
		for active := range 2 {
			if !c[active].Serves() || c[1-active].Serves() {
				t.Errorf("want only director %d to serve", active)
			}
			c.move(c[active], c[1-active])
			synctest.Wait()
		}
	})
}

func TestEndOfSession(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c cluster) {
		synctest.Wait()
		c[1].Dial = func(string) (net.Conn, error) { return nil, errors.New("refused") }
		c[1].cutLinks()
		time.Sleep(2 * staleAfter)
		if v := c[1].Verdict(""); v.State != Failing || !strings.Contains(v.Reason, "refused") || c[0].Serves() {
			t.Errorf("got %+v; the active director serves: %v", v, c[0].Serves())
		}
		c[1].mu.Lock()
		defer c[1].mu.Unlock()
		if c[1].whole["web"] {
			t.Error("its table still counts as whole")
		}
	})
}

// lateKernel reports a connection only when it is flushed.
type lateKernel struct{ *director }

func (k lateKernel) Flush(context.Context) { k.connect("late") }

func TestAwaitIncludesLastRecords(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c cluster) {
		synctest.Wait()
		c[0].change(func() { c[0].Kernel = lateKernel{c[0]} })
		began := time.Now()
		if err := await(c[0]); err != nil || len(c[1].connections()) != 1 || time.Since(began) > 0 {
			t.Errorf("the standby has %q after %v: %v", c[1].connections(), time.Since(began), err)
		}
	})
}
