package rollout

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/ipvsd/ipvsd/director/reload"
)

// server carries out the steps that other directors ask for. answer must return
// at once, because one goroutine answers all requests of other directors; run
// has the goroutine that carries out the steps, one after the other.
type server struct {
	reloader *reload.Reloader
	steps    chan []byte // compressed

	mu     sync.Mutex
	sum    string // checksum of the latest step
	packed []byte // what was received of it
	busy   bool   // it is being carried out
	reply  stepReply
	report []byte // what it has changed, compressed
}

// answer answers a request of another director. nil means that there is no
// reply.
func (s *server) answer(_ context.Context, question []byte) []byte {
	var reply any
	switch {
	case len(question) >= partHead && question[1] == msgStep:
		reply = s.receive(string(question[2:10]), int(binary.BigEndian.Uint32(question[10:])), int(binary.BigEndian.Uint32(question[14:])), question[partHead:])
	case len(question) >= reportHead && question[1] == msgReport:
		part := s.reportPart(string(question[2:10]), binary.BigEndian.Uint32(question[10:]))
		return append([]byte{MsgRollout}, part...)
	case len(question) >= 2 && question[1] == msgState:
		state := s.reloader.State()
		reply = stateReply{State: state, Left: time.Until(state.Deadline)}
	default:
		return nil
	}
	b, err := json.Marshal(reply)
	if err != nil {
		return nil
	}
	return append([]byte{MsgRollout}, b...)
}

// receive stores a part of a step and begins the step after the last part. It returns
// the result if there is one already.
func (s *server) receive(sum string, size, offset int, part []byte) stepReply {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sum != s.sum && s.busy {
		return stepReply{} // the latest step goes on; this one is requested again
	}
	if sum != s.sum {
		s.sum, s.packed, s.reply = sum, nil, stepReply{}
	}
	if offset == s.reply.Next && len(part) > 0 && offset+len(part) <= min(size, maxSent) {
		s.packed = append(s.packed, part...)
		if s.reply.Next += len(part); s.reply.Next == size {
			s.busy = true
			s.steps <- s.packed // has room, because no step is running
			s.packed = nil
		}
	}
	return s.reply
}

func (s *server) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case packed := <-s.steps:
			a := s.do(ctx, packed)
			report, _ := pack(reportOf(a)) // plain values
			s.mu.Lock()
			s.reply.Done, s.reply.Error, s.busy = true, shorten(a.Error), false
			s.reply.Unfit = slices.Collect(maps.Keys(a.Unfit))
			s.report, s.reply.Report = report, len(report)
			s.mu.Unlock()
		}
	}
}

func (s *server) do(ctx context.Context, packed []byte) reload.Result {
	q, err := unpack(packed)
	// An empty change would match a director without a trial, or with one of its own.
	if err != nil || q.From == "" || q.Change == "" {
		return reload.Result{Error: "unreadable request; do all directors run the same version of ipvsd?"}
	}
	a, err := s.reloader.Step(ctx, q.Step)
	if err != nil {
		a.Error = err.Error()
	}
	return a
}

// shorten cuts errors so that they fit into a message, after a whole line if
// possible.
func shorten(text string) string {
	fits := func(s string) bool {
		b, err := json.Marshal(s)
		return err == nil && len(b) <= maxError
	}
	if fits(text) {
		return text
	}
	rest := " … (the log of this director has the whole text)"
	text = strings.ToValidUTF8(text[:min(len(text), maxError)], "")
	for !fits(text + rest) {
		_, size := utf8.DecodeLastRuneInString(text)
		text = text[:len(text)-size]
	}
	if i := strings.LastIndexByte(text, '\n'); i > 0 {
		text = text[:i+1]
	}
	return text + rest
}
