package cluster

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/gossip"
)

// report is a message of a director to all others about its shared groups.
type report struct {
	Seq      uint64 // increases with each report of a process
	Stopping bool   // the process ends and has no addresses any more
	Groups   []groupReport
	Drained  []uint64 // see Serving.Drained
	Question uint64   // not 0: the sender can't serve a group, and wants to know who can; a new number for each failure
	Answers  []uint64 // the questions that the sender knew when it reported this
}

type groupReport struct {
	ID     core.GroupID
	Holds  bool // the addresses are on its machine
	Serves bool // it can serve them
}

// Encoding of a report: version 1 byte | flags 1 | Seq 8 | number of groups 1 |
// for each: ID 4, flags 1 | number of drained real servers 1 | 8 each | Question 8 |
// number of answers 1 | 8 each. Later versions may add flags, and fields at the end.
const (
	reportVersion  = 1 // the version that is written, and the oldest that is read
	reportStopping = 1

	groupHolds  = 1
	groupServes = 2

	maxDrained = 80 // so that a report fits into a message; the others are reported when some of these are gone
)

var errReport = errors.New("malformed report")

func (r *report) encode() []byte {
	b := []byte{reportVersion, flag(r.Stopping, reportStopping)}
	b = binary.BigEndian.AppendUint64(b, r.Seq)
	b = append(b, byte(len(r.Groups)))
	for _, g := range r.Groups {
		b = binary.BigEndian.AppendUint32(b, uint32(g.ID))
		b = append(b, flag(g.Holds, groupHolds)|flag(g.Serves, groupServes))
	}
	b = appendNumbers(b, r.Drained[:min(len(r.Drained), maxDrained)])
	b = binary.BigEndian.AppendUint64(b, r.Question)
	return appendNumbers(b, r.Answers)
}

func appendNumbers(b []byte, numbers []uint64) []byte {
	b = append(b, byte(len(numbers)))
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

// readNumbers returns false if b ends too early.
func readNumbers(b []byte) (numbers []uint64, rest []byte, ok bool) {
	if len(b) < 1 || len(b) < 1+8*int(b[0]) {
		return nil, nil, false
	}
	n, b := int(b[0]), b[1:]
	for range n {
		numbers, b = append(numbers, binary.BigEndian.Uint64(b)), b[8:]
	}
	return numbers, b, true
}

func flag(set bool, f byte) byte {
	if set {
		return f
	}
	return 0
}

func decodeReport(b []byte) (*report, error) {
	if len(b) < 11 || b[0] < reportVersion {
		return nil, errReport
	}
	r := &report{Stopping: b[1]&reportStopping != 0, Seq: binary.BigEndian.Uint64(b[2:])}
	n, b := int(b[10]), b[11:]
	if len(b) < 5*n+1 {
		return nil, errReport
	}
	for range n {
		r.Groups = append(r.Groups, groupReport{core.GroupID(binary.BigEndian.Uint32(b)), b[4]&groupHolds != 0, b[4]&groupServes != 0})
		b = b[5:]
	}
	var ok bool
	if r.Drained, b, ok = readNumbers(b); !ok {
		return nil, errReport
	}
	if len(b) < 8 {
		return nil, errReport
	}
	r.Question = binary.BigEndian.Uint64(b)
	if r.Answers, _, ok = readNumbers(b[8:]); !ok {
		return nil, errReport
	}
	return r, nil
}

// group returns what the report says about a group. If it says nothing, its
// sender doesn't have the group.
func (r *report) group(id core.GroupID) groupReport {
	for _, g := range r.Groups {
		if g.ID == id {
			return g
		}
	}
	return groupReport{ID: id}
}

// reportShared sends the state of the shared groups to the other directors.
func (s *sharing) reportShared() {
	s.reportAt = s.now() + reportEvery
	if err := s.broadcast(s.report().encode()); err != nil {
		s.warnOnce(notSent, "err", err)
	}
}

func (s *sharedAddresses) report() *report {
	s.seq++
	r := &report{Seq: s.seq, Stopping: s.stopping, Drained: s.serving.Drained}
	for _, name := range sortedKeys(s.reports) {
		if q := s.reports[name].Question; q != 0 {
			r.Answers = append(r.Answers, q)
		}
	}
	for _, g := range s.groups {
		r.Groups = append(r.Groups, groupReport{core.ID(g.Name), g.up, g.known && g.problem == ""})
		if g.problem != "" {
			r.Question = s.question
		}
	}
	return r
}

// receivedReport stores a report of another director.
func (s *sharing) receivedReport(m gossip.Message) error {
	r, err := decodeReport(m.Payload)
	if err != nil {
		return err
	}
	if s.received(m.From, peerReport{r, m.Boot, s.at(m.At)}) {
		s.history.changed = true
	}
	return nil
}

// received stores a report of another director. It returns false if the report says
// nothing new about the groups. The network may repeat and reorder messages.
func (s *sharedAddresses) received(from string, r peerReport) (news bool) {
	old := s.reports[from]
	if old.report != nil && old.boot == r.boot && old.Seq >= r.Seq {
		return false
	}
	s.reports[from] = r
	if r.Question != 0 && (old.report == nil || old.Question != r.Question) {
		s.reportAt = 0
	}
	return old.report == nil || !slices.Equal(old.Groups, r.Groups)
}
