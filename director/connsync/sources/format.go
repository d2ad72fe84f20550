package sources

import (
	"encoding/binary"
	"net/netip"

	"github.com/ipvsd/ipvsd/director/kernel/conntrack"
	"github.com/ipvsd/ipvsd/director/table"
)

// A translation is, in bytes and in the network's order:
//
//	protocol 1 | size of an address 1 | number of shifts 1 | mark 4 | seconds 4
//	client | virtual service | real server | source, each an address and a port
//	12 for each shift
const (
	headSize  = 11
	shiftSize = 12
)

func appendEntry(b []byte, e conntrack.Entry) []byte {
	be, shifts := binary.BigEndian, e.Shifts[:]
	if e.Shifts == [2]conntrack.Shift{} {
		shifts = nil
	}
	b = append(b, byte(e.Original.Protocol), byte(e.Original.From.Addr().BitLen()/8), byte(len(shifts)))
	b = be.AppendUint32(be.AppendUint32(b, e.Mark), e.Seconds)
	for _, a := range [...]netip.AddrPort{e.Original.From, e.Original.To, e.Reply.From, e.Reply.To} {
		b, _ = a.Addr().AppendBinary(b) // it never fails
		b = be.AppendUint16(b, a.Port())
	}
	for _, shift := range shifts {
		b, _ = binary.Append(b, be, shift) // its size is fixed
	}
	return b
}

// parse ends at a malformed translation.
func parse(b []byte) (entries []conntrack.Entry) {
	be := binary.BigEndian
	for len(b) >= headSize {
		e := conntrack.Entry{Mark: be.Uint32(b[3:]), Seconds: be.Uint32(b[7:])}
		protocol, width, shifts := table.Protocol(b[0]), int(b[1]), int(b[2])
		b = b[headSize:]
		if width != 4 && width != 16 || shifts > len(e.Shifts) || len(b) < 4*(width+2)+shifts*shiftSize {
			break
		}
		for _, to := range [...]*netip.AddrPort{&e.Original.From, &e.Original.To, &e.Reply.From, &e.Reply.To} {
			addr, _ := netip.AddrFromSlice(b[:width])
			*to, b = netip.AddrPortFrom(addr, be.Uint16(b[width:])), b[width+2:]
		}
		for i := range shifts {
			e.Shifts[i], b = conntrack.Shift{be.Uint32(b), be.Uint32(b[4:]), be.Uint32(b[8:])}, b[shiftSize:]
		}
		e.Original.Protocol, e.Reply.Protocol = protocol, protocol
		entries = append(entries, e)
	}
	return entries
}
