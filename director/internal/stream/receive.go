package stream

import (
	"bufio"
	"context"
	"encoding/json"
	"net"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// receiver is the end of a session that gets another director's connections. Stream.mu guards its fields.
type receiver struct {
	director string
	end      context.CancelFunc
	last     report // Number 0: none has come
	deaf     bool   // this kernel had a problem when the session began; its end ends the session
}

// receiveFrom dials a director again and again while it is present. The last session lasts until the director closes it,
// because a director that has left the cluster still sends its last connections.
func (s *Stream) receiveFrom(ctx, present context.Context, director string) {
	for pause := time.Duration(0); worker.Sleep(present, pause) && present.Err() == nil; {
		began := time.Now()
		c, err := s.Dial(director)
		if err == nil {
			err = s.receive(ctx, director, c)
		}
		s.change(func() { s.failures[director] = err })
		if pause = min(2*pause+redialPause, reportInterval); time.Since(began) > giveUpAfter {
			pause = 0
		}
	}
}

func (s *Stream) receive(ctx context.Context, director string, c net.Conn) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = c.Close() })
	in := &receiver{director: director, end: cancel}
	s.change(func() { s.receivers[director], in.deaf = in, !s.view.works() })
	defer s.change(func() {
		s.forget(in.last.Holds)
		if s.receivers[director] == in {
			delete(s.receivers, director)
		}
	})
	for frames := bufio.NewReaderSize(c, 64<<10); ; {
		_ = c.SetDeadline(time.Now().Add(giveUpAfter))
		kind, payload, err := readFrame(frames)
		switch {
		case err != nil:
		case kind == kindRecords && !in.deaf:
			err = s.Kernel.Write(payload)
		case kind == kindReport:
			err = s.answer(ctx, in, payload, c)
		}
		if err != nil {
			return err
		}
	}
}

func (s *Stream) forget(groups []string) {
	for _, g := range groups {
		delete(s.whole, g)
	}
}

// answer acknowledges a report when the kernel has all records before it.
func (s *Stream) answer(ctx context.Context, in *receiver, payload []byte, c net.Conn) error {
	var r report
	if err := json.Unmarshal(payload, &r); err != nil {
		return err
	}
	if !in.deaf {
		if err := s.Kernel.Settle(); err != nil {
			return err
		}
	}
	a := ack{Number: r.Number}
	s.change(func() {
		if ctx.Err() != nil { // Restart was first
			return
		}
		if in.last.Number == 0 {
			s.forget(r.Holds) // what it made before this session is missing here
		}
		in.last, s.heard[in.director] = r, time.Now()
		for _, g := range r.Sent {
			s.whole[g] = true
		}
		// A director that holds a group, too, keeps its own connections: the other's copies of them may be old.
		for _, g := range r.Holds {
			if !s.whole[g] && !s.held[g] && !in.deaf && r.works() {
				a.Wants = append(a.Wants, g)
			}
		}
	})
	if ctx.Err() != nil {
		return errRestart
	}
	_, err := c.Write(appendJSON(nil, kindAck, a))
	return err
}
