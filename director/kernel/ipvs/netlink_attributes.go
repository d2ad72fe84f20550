package ipvs

import (
	"errors"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// Generic netlink commands and attributes of IPVS (include/uapi/linux/ip_vs.h).
const (
	familyName    = "IPVS"
	familyVersion = 1

	cmdGetService = 4
	cmdNewReal    = 5
	cmdSetReal    = 6
	cmdDelReal    = 7
	cmdGetReal    = 8
	cmdSetConfig  = 12
	cmdGetConfig  = 13
	cmdGetInfo    = 15

	attrService = 1
	attrReal    = 2

	attrTimeoutTCP    = 4
	attrTimeoutTCPFin = 5
	attrTimeoutUDP    = 6

	svcFamily    = 1
	svcProtocol  = 2
	svcAddr      = 3
	svcPort      = 4
	svcFWMark    = 5
	svcScheduler = 6
	svcFlags     = 7
	svcTimeout   = 8
	svcNetmask   = 9
	svcPE        = 11
	svcStats64   = 12

	realAddr        = 1
	realPort        = 2
	realForward     = 3
	realWeight      = 4
	realUpper       = 5
	realLower       = 6
	realActive      = 7
	realInactive    = 8
	realPersistent  = 9
	realFamily      = 11
	realStats64     = 12
	realTunnelType  = 13
	realTunnelPort  = 14
	realTunnelFlags = 15

	statsConns      = 1
	statsPacketsIn  = 2
	statsPacketsOut = 3
	statsBytesIn    = 4
	statsBytesOut   = 5

	flagPersistent = 0x0001 // IP_VS_SVC_F_PERSISTENT
	forwardMask    = 0x0007 // IP_VS_CONN_F_FWD_MASK
)

var errMalformed = errors.New("an answer of the kernel is malformed")

// begin starts a generic netlink message at the end of l.out. It returns the
// position for end.
func (l *netlinkSocket) begin(family uint16, cmd uint8, flags uint16) (at int) {
	at = len(l.out)
	l.seq++
	l.out = append(l.out, make([]byte, unix.NLMSG_HDRLEN)...)
	native.PutUint16(l.out[at+4:], family)
	native.PutUint16(l.out[at+6:], unix.NLM_F_REQUEST|flags)
	native.PutUint32(l.out[at+8:], l.seq)
	native.PutUint32(l.out[at+12:], l.port)
	l.out = append(l.out, cmd, familyVersion, 0, 0)
	return at
}

// end sets the length of the message that begin started.
func (l *netlinkSocket) end(at int) { native.PutUint32(l.out[at:], uint32(len(l.out)-at)) }

// attr appends an attribute with its padding.
func (l *netlinkSocket) attr(kind uint16, value ...byte) {
	l.out = native.AppendUint16(l.out, uint16(unix.SizeofNlAttr+len(value)))
	l.out = native.AppendUint16(l.out, kind)
	l.out = append(l.out, value...)
	for len(l.out)%4 != 0 {
		l.out = append(l.out, 0)
	}
}

func (l *netlinkSocket) attr16(kind, v uint16) {
	var b [2]byte
	native.PutUint16(b[:], v)
	l.attr(kind, b[:]...)
}

func (l *netlinkSocket) attr32(kind uint16, v uint32) {
	var b [4]byte
	native.PutUint32(b[:], v)
	l.attr(kind, b[:]...)
}

// nest starts an attribute that contains others; unnest ends it.
func (l *netlinkSocket) nest(kind uint16) (at int) {
	at = len(l.out)
	l.attr(kind | unix.NLA_F_NESTED)
	return at
}

func (l *netlinkSocket) unnest(at int) { native.PutUint16(l.out[at:], uint16(len(l.out)-at)) }

// nested returns the attribute of this kind.
func nested(b []byte, kind uint16) ([]byte, error) {
	for k, v := range host.Attributes(b) {
		if k == kind {
			return v, nil
		}
	}
	return nil, errMalformed
}

// These functions decode numeric attributes. They return 0 if the kernel sent
// too few bytes.

func num16(b []byte) uint16 {
	if len(b) < 2 {
		return 0
	}
	return native.Uint16(b)
}

func num32(b []byte) uint32 {
	if len(b) < 4 {
		return 0
	}
	return native.Uint32(b)
}

func num64(b []byte) uint64 {
	if len(b) < 8 {
		return 0
	}
	return native.Uint64(b)
}
