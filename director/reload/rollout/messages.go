package rollout

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/peers"
	"github.com/ipvsd/ipvsd/director/reload"
)

// Protocol between directors. Each request begins with MsgRollout and one of the
// bytes below; each reply begins with MsgRollout. A step with its file is compressed
// and sent in parts that fit into a message. It may take longer than a request: the
// last one is repeated until the reply has the result.
const (
	MsgRollout = 'f'

	msgStep   = 's' // request: checksum 8, size 4, offset 4, part of the stepRequest; reply: stepReply
	msgState  = 'q' // reply: stateReply
	msgReport = 'r' // request: the step's checksum 8, offset 4; reply: part of the compressed reload.Report
)

const (
	partHead = 2 + 8 + 4 + 4
	maxPart  = gossip.MaxPayload - 32 - partHead
	maxSent  = 2 << 20 // of the compressed step
	maxError = 1100    // of the errors in a reply, in JSON

	repeatAfter = 50 * time.Millisecond // the request for a step that is not done
)

// MaxText is the maximum size of the file.
const MaxText = 16 << 20

type stepRequest struct {
	reload.Step
	Text string `json:"text,omitempty"`
}

type stepReply struct {
	Next  int    `json:"next"` // offset of the next part
	Done  bool   `json:"done,omitempty"`
	Error string `json:"error,omitempty"`

	Unfit  []core.GroupID `json:"unfit,omitempty"`  // see reload.Result
	Report int            `json:"report,omitempty"` // size of the compressed report

	sum []byte // the step's checksum, which the sender adds
}

type stateReply struct {
	reload.State
	Left time.Duration `json:"left,omitempty"` // until the deadline; the directors' clocks may differ
}

func (r *Rollout) request(ctx context.Context, name string, s reload.Step) (none stepReply, _ error) {
	s.From = r.o.Name
	packed, err := pack(stepRequest{s, string(s.Text)})
	if err != nil {
		return none, err
	}
	if len(packed) > maxSent || len(s.Text) > MaxText {
		return none, fmt.Errorf("the file is too large: at most %d MB, and 2 MB when compressed; copy it to the directors", MaxText>>20)
	}
	sum := sha256.Sum256(packed)
	head := binary.BigEndian.AppendUint32(append([]byte{msgStep}, sum[:8]...), uint32(len(packed)))
	for sent := 0; ; {
		offset := binary.BigEndian.AppendUint32(nil, uint32(sent))
		b, err := r.ask(ctx, name, slices.Concat(head, offset, packed[sent:min(sent+maxPart, len(packed))]))
		if err != nil {
			return none, err
		}
		var reply stepReply
		if json.Unmarshal(b, &reply) != nil || reply.Next < 0 || reply.Next > len(packed) {
			return none, gossip.ErrUnreadable
		}
		switch {
		case reply.Error != "":
			return none, errors.New(reply.Error)
		case reply.Done:
			reply.sum = sum[:8]
			return reply, nil
		case reply.Next <= sent: // it carries out this step, or another one
			select {
			case <-time.After(repeatAfter):
			case <-ctx.Done():
				return none, errors.New("not finished in time")
			}
		}
		sent = reply.Next
	}
}

// ask sends a request until it is answered, the director is dead or ctx ends, and returns the reply
// without its first byte.
func (r *Rollout) ask(ctx context.Context, name string, question []byte) ([]byte, error) {
	for {
		switch b, err := peers.Rollout.Ask(ctx, r.o.Peers, name, question); {
		case err == nil || errors.Is(err, gossip.ErrUnreadable):
			return b, err
		case ctx.Err() != nil, !slices.Contains(r.o.Peers.Peers(), override.Peer{Name: name, Alive: true}):
			return nil, errors.New("doesn't answer")
		}
		time.Sleep(repeatAfter)
	}
}

func pack(value any) ([]byte, error) {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	err := errors.Join(json.NewEncoder(w).Encode(value), w.Close())
	return b.Bytes(), err
}

func unpack(packed []byte) (q stepRequest, err error) {
	err = unpackInto(&q, packed)
	q.Step.Text = []byte(q.Text)
	return q, err
}

func unpackInto(value any, packed []byte) error {
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return err
	}
	return json.NewDecoder(io.LimitReader(r, 2*MaxText)).Decode(value) // JSON may need more bytes than the text
}
