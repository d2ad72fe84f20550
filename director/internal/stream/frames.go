package stream

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
)

// A session is a sequence of frames in each direction: kind 1 | length 4 | payload. Later versions may add kinds,
// and fields to the JSON; this one ignores them.
const (
	kindRecords = 'r' // the kernel's records
	kindReport  = 's' // a report, as JSON
	kindAck     = 'a' // an ack, as JSON

	frameHead = 5
	maxFrame  = 1 << 20
)

// report is what the sender says about itself.
type report struct {
	Number  uint64   `json:"number"`
	Holds   []string `json:"holds,omitempty"` // the groups whose connections it sends
	Sent    []string `json:"sent,omitempty"`  // groups whose table has been sent completely just now
	Verdict Verdict  `json:"verdict"`         // whether it has the connections of the others
	Condition
}

// ack answers a report.
type ack struct {
	Number uint64   `json:"number"`
	Wants  []string `json:"wants,omitempty"` // groups whose table the receiver lacks
}

func appendFrame(b []byte, kind byte, payload []byte) []byte {
	b = binary.BigEndian.AppendUint32(append(b, kind), uint32(len(payload)))
	return append(b, payload...)
}

func appendJSON(b []byte, kind byte, v any) []byte {
	payload, _ := json.Marshal(v) // plain values
	return appendFrame(b, kind, payload)
}

func readFrame(r *bufio.Reader) (kind byte, payload []byte, err error) {
	var head [frameHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	size := binary.BigEndian.Uint32(head[1:])
	if size > maxFrame {
		return 0, nil, fmt.Errorf("a frame of %d bytes", size)
	}
	payload = make([]byte, size)
	_, err = io.ReadFull(r, payload)
	return head[0], payload, err
}
