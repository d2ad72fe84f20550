package relay

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/ipvsd/ipvsd/director/connsync/records"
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
	list := message[headerSize:]
	return append(list, make([]byte, -len(list)&3)...) // the last record comes without its padding
}

func emptyMessage(syncID uint8) []byte { return []byte{0, syncID, 0, headerSize, 0, version, 0, 0} }

// pack yields the records in messages of at most limit bytes.
func pack(list []byte, syncID uint8, limit int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		m := slices.Grow(emptyMessage(syncID), min(len(list), limit))
		for record := range records.Split(list) {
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
