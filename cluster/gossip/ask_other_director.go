package gossip

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// A request is repeated until its response arrives, but it is carried out only
// once: a repeated request gets the same response again, and a replayed one
// gets none. For this, a request contains the boot IDs of both processes and a
// number that grows. The layout of requests and responses is:
//
//	boot ID of the receiver 8 | number 8 | topic 1 | body
const (
	askHead     = 8 + 8 + 1
	askEvery    = 150 * time.Millisecond
	askQueue    = 16
	maxAnswered = 64
	maxQuestion = MaxPayload - askHead
)

// ErrUnreadable means that another director's answer has an unknown format.
var ErrUnreadable = errors.New("unreadable answer; does it run a different version of ipvsd?")

// requestTopic selects the handler of a request.
type requestTopic byte

const (
	topicKeys requestTopic = 1 // key rotation
	topicUser requestTopic = 2 // Options.Answer
)

type request struct {
	from   string
	addr   netip.AddrPort
	boot   uint64 // boot ID of the sender
	number uint64
	topic  requestTopic
	body   []byte
}

// requestTable holds the received requests, and the sent requests that wait for
// a response.
type requestTable struct {
	questions chan request
	number    atomic.Uint64 // of the last sent request
	open      sync.Map      // number -> chan []byte
}

// Request sends a question to a director in Members and waits for the result of
// its Options.Answer. Only one request at a time may be open to each director.
func (g *Gossip) Request(ctx context.Context, name string, q []byte) ([]byte, error) {
	return g.ask(ctx, name, topicUser, q)
}

func (g *Gossip) ask(ctx context.Context, name string, t requestTopic, q []byte) ([]byte, error) {
	if len(q) > maxQuestion {
		return nil, fmt.Errorf("request of %d bytes exceeds the limit of %d", len(q), maxQuestion)
	}
	answer := make(chan []byte, 1)
	number := g.asker.number.Add(1)
	g.asker.open.Store(number, answer)
	defer g.asker.open.Delete(number)
	again := time.NewTicker(askEvery)
	defer again.Stop()
	for {
		m := g.view.get(name)
		if m.Name == "" {
			return nil, fmt.Errorf("this director has had no contact with %s", name)
		}
		g.sendPacket([]netip.AddrPort{m.Addr}, kindRequest, askPayload(m.Boot, number, t, q))
		select {
		case b := <-answer:
			return b, nil
		case <-again.C:
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return nil, fmt.Errorf("%s doesn't answer", name)
			}
			return nil, ctx.Err()
		}
	}
}

func askPayload(boot, number uint64, t requestTopic, body []byte) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, askHead+len(body)), boot)
	b = append(binary.BigEndian.AppendUint64(b, number), byte(t))
	return append(b, body...)
}

// receiveRequest queues a request or delivers a response. It runs under
// memberlist's lock.
func (g *Gossip) receiveRequest(e envelope) {
	if len(e.payload) < askHead || binary.BigEndian.Uint64(e.payload) != g.opts.BootID {
		return
	}
	q := request{
		from: e.name, addr: e.addr, boot: e.boot,
		number: binary.BigEndian.Uint64(e.payload[8:]), topic: requestTopic(e.payload[16]), body: bytes.Clone(e.payload[askHead:]),
	}
	if e.kind == kindRequest {
		select {
		case g.asker.questions <- q:
		default: // the sender repeats it
		}
		return
	}
	if open, ok := g.asker.open.Load(q.number); ok {
		select {
		case open.(chan []byte) <- q.body:
		default:
		}
	}
}

// answer carries out the received requests, one after the other, and sends the
// responses.
func (g *Gossip) answer(ctx context.Context) {
	type line struct {
		boot  uint64
		topic requestTopic
	}
	type given struct {
		number uint64
		answer []byte
	}
	last := map[line]given{}
	for {
		var q request
		select {
		case <-ctx.Done():
			return
		case q = <-g.asker.questions:
		}
		if g.view.get(q.from).Boot != q.boot {
			continue // from a process that no longer runs
		}
		at := line{q.boot, q.topic}
		before := last[at]
		if q.number > before.number {
			if len(last) > maxAnswered {
				clear(last)
			}
			before = given{q.number, g.reply(ctx, q)}
			last[at] = before
		}
		if q.number == before.number && before.answer != nil {
			g.sendPacket([]netip.AddrPort{q.addr}, kindResponse, askPayload(q.boot, q.number, q.topic, before.answer))
		}
	}
}

// reply carries out a request. It returns nil if there is no response.
func (g *Gossip) reply(ctx context.Context, q request) []byte {
	var b []byte
	switch {
	case q.topic == topicKeys:
		b = g.rotation.reply(q)
	case q.topic == topicUser && g.opts.Answer != nil:
		b = g.opts.Answer(ctx, q.from, q.body)
	}
	if len(b) > maxQuestion {
		return nil
	}
	return b
}
