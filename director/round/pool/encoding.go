package pool

import (
	"encoding/json"
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// encodedHistory is a History on its way to `ipvsd plan`.
type encodedHistory struct {
	Records      map[netip.AddrPort]encodedRecord
	Since, Until time.Time
	Failing, Of  int
}

type encodedRecord struct {
	Good, First, Damped, Kept, Refused bool
	State                              uint8
	Rising, Failed, Changed            time.Time
	Falls                              []time.Time
}

// GobEncode implements gob.GobEncoder.
func (m History) GobEncode() ([]byte, error) {
	e := encodedHistory{Since: m.open.since, Until: m.open.until, Failing: m.open.failing, Of: m.open.of}
	if m.records != nil { // nil means that there was no update yet
		e.Records = map[netip.AddrPort]encodedRecord{}
	}
	for addr, r := range m.records {
		e.Records[addr] = encodedRecord{
			Good: r.good, First: r.first, Damped: r.damped, Kept: r.kept, Refused: r.refused,
			State: uint8(r.state), Rising: r.rising, Failed: r.failed, Changed: r.changed, Falls: r.falls,
		}
	}
	return json.Marshal(e)
}

// GobDecode implements gob.GobDecoder.
func (m *History) GobDecode(data []byte) error {
	var e encodedHistory
	if err := json.Unmarshal(data, &e); err != nil {
		return err
	}
	*m = History{open: failOpenPeriod{since: e.Since, until: e.Until, failing: e.Failing, of: e.Of}}
	if e.Records != nil {
		m.records = map[netip.AddrPort]record{}
	}
	for addr, r := range e.Records {
		m.records[addr] = record{
			good: r.Good, first: r.First, damped: r.Damped, kept: r.Kept, refused: r.Refused,
			state: checker.State(r.State), rising: r.Rising, failed: r.Failed, changed: r.Changed, falls: r.Falls,
		}
	}
	return nil
}
