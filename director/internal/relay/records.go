package relay

import (
	"encoding/binary"
	"iter"
)

// The layout of version 1: a header, and records that each begin at a multiple of 4.
const (
	headerSize = 8
	version    = 1
	minRecord  = 36
	maxRecords = 255
	maxMessage = 1472 // fits into an Ethernet frame
)

// body returns the records of a message, or nil if it has another version.
func body(message []byte) []byte {
	if len(message) < headerSize || message[0] != 0 || message[5] != version {
		return nil
	}
	records := message[headerSize:]
	return append(records, make([]byte, -len(records)&3)...) // the last record comes without its padding
}

// split yields each record with its padding. It ends at a malformed one.
func split(records []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for len(records) >= minRecord {
			size := (int(binary.BigEndian.Uint16(records[2:])) + 3) &^ 3
			if size < minRecord || size > len(records) || !yield(records[:size]) {
				return
			}
			records = records[size:]
		}
	}
}

func emptyMessage(syncID uint8) []byte { return []byte{0, syncID, 0, headerSize, 0, version, 0, 0} }

// pack yields the records in messages of at most limit bytes.
func pack(records []byte, syncID uint8, limit int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		m := emptyMessage(syncID)
		for record := range split(records) {
			if m[4] == maxRecords || m[4] > 0 && len(m)+len(record) > limit {
				if !yield(m) {
					return
				}
				m = emptyMessage(syncID)
			}
			m = append(m, record...)
			m[4]++
			binary.BigEndian.PutUint16(m[2:], uint16(len(m)))
		}
		if m[4] > 0 {
			yield(m)
		}
	}
}
