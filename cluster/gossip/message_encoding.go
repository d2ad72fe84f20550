package gossip

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// Message is a message from another director.
type Message struct {
	From    string         // name of the sender
	Addr    netip.AddrPort // advertised address of the sender
	Boot    uint64         // boot ID of the sending process
	Payload []byte
	At      time.Time // when it was received; only good for time.Since
	Report  bool      // it was sent by BroadcastReport
}

const (
	// MaxPayload is the maximum size of a request, so that it fits into one
	// Ethernet frame with all its headers.
	MaxPayload = 1200
	// MaxMessage is the maximum size of a message. An advert of the largest cluster
	// has 2427 bytes. IP splits messages that don't fit into one frame.
	MaxMessage = 4096
	// MaxMeta is the space in memberlist's 512 bytes of metadata that this
	// package's own fields, and those of later versions, leave.
	MaxMeta = memberlist.MetaMaxSize - metaHead - 32

	metaHead = 1 + 8 + 1

	// minVersion is the oldest accepted version of envelope and metadata. Later
	// versions may only add kinds, which this version ignores, and fields. If
	// there are added fields, the bit extended is set in the byte that holds
	// the kind (envelope) or the number of keys (metadata). The added fields
	// then precede the payload, after one byte with their length.
	minVersion = 1
	extended   = 0x80
)

type kind byte

const (
	kindMessage  kind = 1 // the payload is the caller's
	kindLeave    kind = 2 // the process with this boot ID is leaving
	kindRequest  kind = 3 // a request, see Request
	kindResponse kind = 4 // the response to a request
	kindReport   kind = 5 // like kindMessage, but not part of the election
)

// envelope wraps each payload, since memberlist delivers messages without their
// sender:
//
//	version 1 | kind 1 | boot ID 8 | port 2 | length 1, address | length 1, name | later fields | payload
type envelope struct {
	kind    kind
	boot    uint64
	addr    netip.AddrPort
	name    string
	payload []byte
}

func (e envelope) encode() []byte {
	ip := e.addr.Addr().AsSlice()
	b := make([]byte, 0, 14+len(ip)+len(e.name)+len(e.payload))
	b = append(b, version, byte(e.kind))
	b = binary.BigEndian.AppendUint64(b, e.boot)
	b = binary.BigEndian.AppendUint16(b, e.addr.Port())
	b = append(append(b, byte(len(ip))), ip...)
	b = extendEnvelope(append(append(b, byte(len(e.name))), e.name...))
	return append(b, e.payload...)
}

var (
	errShort = errors.New("truncated")
	errOld   = errors.New("its version is too old")
)

// decodeEnvelope parses an envelope. The payload shares the memory of b.
func decodeEnvelope(b []byte) (envelope, error) {
	if len(b) < 14 {
		return envelope{}, errShort
	}
	if b[0] < minVersion {
		return envelope{}, errOld
	}
	more := b[1]&extended != 0
	e := envelope{kind: kind(b[1] &^ extended), boot: binary.BigEndian.Uint64(b[2:])}
	port := binary.BigEndian.Uint16(b[10:])
	ip, b, ok := cutField(b[12:])
	if !ok {
		return envelope{}, errShort
	}
	addr, ok := netip.AddrFromSlice(ip)
	if !ok || addr.Is4In6() {
		return envelope{}, errors.New("not an address")
	}
	e.addr = netip.AddrPortFrom(addr, port)
	name, b, ok := cutField(b)
	if ok && more {
		_, b, ok = cutField(b)
	}
	if !ok {
		return envelope{}, errShort
	}
	e.name, e.payload = string(name), b
	return e, nil
}

// cutField splits off a field that starts with its length in one byte.
func cutField(b []byte) (field, rest []byte, ok bool) {
	if len(b) < 1 || len(b)-1 < int(b[0]) {
		return nil, nil, false
	}
	n := 1 + int(b[0])
	return b[1:n], b[n:], true
}

// metadata is the information that a director publishes through memberlist's
// gossip:
//
//	version 1 | boot ID 8 | number of keys 1, fingerprint 4 each | later fields | the caller's metadata
//
// Only the first versions sent fingerprints. The first of the later fields is a byte of flags.
type metadata struct {
	boot    uint64
	streams bool
	user    []byte
}

const flagStreams = 1 // the director accepts streams

func (m metadata) encode() []byte {
	var flags byte
	if m.streams {
		flags = flagStreams
	}
	fields := extendMeta([]byte{flags})
	b := binary.BigEndian.AppendUint64([]byte{version}, m.boot)
	b = append(b, extended, byte(len(fields)))
	return slices.Concat(b, fields, m.user)
}

// decodeMeta parses metadata. The field user shares the memory of b.
func decodeMeta(b []byte) (metadata, error) {
	if len(b) < metaHead {
		return metadata{}, errShort
	}
	if b[0] < minVersion {
		return metadata{}, errOld
	}
	m := metadata{boot: binary.BigEndian.Uint64(b[1:])}
	more, start := b[9]&extended != 0, metaHead+fingerprintSize*int(b[9]&^extended)
	if len(b) < start {
		return metadata{}, errShort
	}
	m.user = b[start:]
	if more {
		fields, user, ok := cutField(m.user)
		if !ok {
			return metadata{}, errShort
		}
		m.user, m.streams = user, len(fields) > 0 && fields[0]&flagStreams != 0
	}
	return m, nil
}
