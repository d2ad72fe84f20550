package rollout

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/ipvsd/ipvsd/director/reload"
)

// reportHead is the size of a request for a part of a report.
const reportHead = 2 + 8 + 4

// fetchReport asks a director what a step has changed there. A report may need many messages, so the step's reply has only
// its size. The step has succeeded even if the report doesn't arrive.
func (r *Rollout) fetchReport(ctx context.Context, name string, reply stepReply) reload.Report {
	unknown := reload.Report{Name: name, Unknown: true}
	var packed []byte
	for len(packed) < min(reply.Report, maxSent) {
		offset := binary.BigEndian.AppendUint32(nil, uint32(len(packed)))
		part, err := r.ask(ctx, name, slices.Concat([]byte{msgReport}, reply.sum, offset))
		if err != nil || len(part) == 0 {
			return unknown
		}
		packed = append(packed, part...)
	}
	var report reload.Report
	if unpackInto(&report, packed) != nil {
		return unknown
	}
	report.Name = name
	return report
}

// reportPart returns a part of the report on the step with this checksum, or nil if another step has followed.
func (s *server) reportPart(sum string, offset uint32) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sum != s.sum || offset > uint32(len(s.report)) {
		return nil
	}
	rest := s.report[offset:]
	return rest[:min(len(rest), maxPart)]
}

func reportOf(a reload.Result) reload.Report {
	return reload.Report{Changes: a.Changes, Warnings: a.Warnings, Kept: a.Kept}
}
