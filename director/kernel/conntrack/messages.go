package conntrack

import (
	"encoding/binary"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/kernel/nft"
	"github.com/ipvsd/ipvsd/director/table"
)

// From nfnetlink_conntrack.h, nf_conntrack_common.h and nf_conntrack_tcp.h.
const (
	attrShift = 15 // CTA_SEQ_ADJ_ORIG; that of the reply follows

	attrNATSource, attrNATAddress4, attrNATPorts, attrNATAddress6 = 6, 1, 3, 4
	attrLowestPort, attrHighestPort                               = 1, 2
	attrFilter, attrFilterOriginal, filterProtocol                = 25, 1, 8

	statusAnswered, statusConfirmed       = 2, 8
	tcpEstablished, tcpTimeWait, tcpClose = 3, 7, 8
	tcpLiberal                            = 8
)

func parseEntry(message []byte) (e Entry) {
	for kind, value := range nft.Attrs(message[nl.SizeofNfgenmsg:]).All() {
		switch kind {
		case nl.CTA_TUPLE_ORIG:
			e.Original = parseFlow(value)
		case nl.CTA_TUPLE_REPLY:
			e.Reply = parseFlow(value)
		case nl.CTA_MARK:
			e.Mark = binary.BigEndian.Uint32(value)
		case nl.CTA_TIMEOUT:
			e.Seconds = binary.BigEndian.Uint32(value)
		case nl.CTA_STATUS:
			e.Answered = binary.BigEndian.Uint32(value)&statusAnswered != 0
		case nl.CTA_PROTOINFO:
			state := value.Get(nl.CTA_PROTOINFO_TCP).Get(nl.CTA_PROTOINFO_TCP_STATE)
			e.Closed = len(state) == 1 && (state[0] == tcpTimeWait || state[0] == tcpClose)
		case attrShift, attrShift + 1:
			e.Shifts[kind-attrShift] = Shift{value.Number(1), value.Number(2), value.Number(3)}
		}
	}
	return e
}

// parseFlow returns the zero value for a protocol without ports.
func parseFlow(tuple nft.Attrs) Flow {
	ip, ports := tuple.Get(nl.CTA_TUPLE_IP), tuple.Get(nl.CTA_TUPLE_PROTO)
	from, to := ip.Get(nl.CTA_IP_V4_SRC), ip.Get(nl.CTA_IP_V4_DST)
	if from == nil {
		from, to = ip.Get(nl.CTA_IP_V6_SRC), ip.Get(nl.CTA_IP_V6_DST)
	}
	fromPort, toPort := ports.Get(nl.CTA_PROTO_SRC_PORT), ports.Get(nl.CTA_PROTO_DST_PORT)
	if fromPort == nil {
		return Flow{}
	}
	return Flow{table.Protocol(ports.Get(nl.CTA_PROTO_NUM)[0]), endpoint(from, fromPort), endpoint(to, toPort)}
}

func endpoint(address, port []byte) netip.AddrPort {
	a, _ := netip.AddrFromSlice(address)
	return netip.AddrPortFrom(a, binary.BigEndian.Uint16(port))
}

// appendLookup appends a request that needs only a flow.
func appendLookup(b []byte, kind uint16, item int, f Flow) []byte {
	return beginRequest(b, kind, 0, item, f).end()
}

// appendCreate appends a request for an entry that translates only the source; the destination is the task of IPVS.
// The entry isn't "assured" before its first packet, so a full table evicts it.
func appendCreate(b []byte, item int, e Entry) []byte {
	r := beginRequest(b, nl.IPCTNL_MSG_CT_NEW, unix.NLM_F_CREATE|unix.NLM_F_EXCL, item, e.Original)
	r.flow(nl.CTA_TUPLE_REPLY, Flow{e.Reply.Protocol, e.Reply.From, e.Original.From})
	r.number(nl.CTA_STATUS, statusAnswered|statusConfirmed)
	if e.Translated() {
		source := e.Reply.To
		nat := r.nest(attrNATSource)
		r.address(attrNATAddress4, attrNATAddress6, source)
		ports := r.nest(attrNATPorts)
		r.port(attrLowestPort, source)
		r.port(attrHighestPort, source)
		r.unnest(ports, nat)
	}
	r.state(e)
	return r.end()
}

func appendUpdate(b []byte, item int, e Entry) []byte {
	r := beginRequest(b, nl.IPCTNL_MSG_CT_NEW, 0, item, e.Original)
	r.state(e)
	return r.end()
}

// request is a netlink message at the end of others.
type request struct {
	bytes []byte
	start int
}

func beginRequest(b []byte, kind, flags uint16, item int, f Flow) request {
	r, order := request{start: len(b)}, binary.NativeEndian
	b = order.AppendUint32(b, 0) // the length
	b = order.AppendUint16(b, unix.NFNL_SUBSYS_CTNETLINK<<8|kind)
	b = order.AppendUint16(b, unix.NLM_F_REQUEST|flags)
	b = order.AppendUint32(b, uint32(item)) // the sequence number, which answers repeat
	b = order.AppendUint32(b, 0)            // the sender
	r.bytes = append(b, nft.Family(table.FamilyOf(f.From.Addr())), 0, 0, 0)
	r.flow(nl.CTA_TUPLE_ORIG, f)
	return r
}

func (r request) end() []byte {
	binary.NativeEndian.PutUint32(r.bytes[r.start:], uint32(len(r.bytes)-r.start))
	return r.bytes
}

// state adds what can change in an entry. TCP accepts any sequence number, because its packets pass another machine now.
func (r *request) state(e Entry) {
	r.number(nl.CTA_TIMEOUT, e.Seconds)
	r.number(nl.CTA_MARK, e.Mark)
	if e.Original.Protocol != table.TCP {
		return
	}
	info, tcp := r.nest(nl.CTA_PROTOINFO), r.nest(nl.CTA_PROTOINFO_TCP)
	r.attr(nl.CTA_PROTOINFO_TCP_STATE, tcpEstablished)
	r.attr(nl.CTA_PROTOINFO_TCP_FLAGS_ORIGINAL, tcpLiberal, tcpLiberal) // the flags, and their mask
	r.attr(nl.CTA_PROTOINFO_TCP_FLAGS_REPLY, tcpLiberal, tcpLiberal)
	r.unnest(tcp, info)
	if e.Shifts == [2]Shift{} {
		return
	}
	for direction, shift := range e.Shifts {
		at := r.nest(attrShift + uint16(direction))
		for i, n := range shift {
			r.number(uint16(1+i), n)
		}
		r.unnest(at)
	}
}

func (r *request) flow(kind uint16, f Flow) {
	tuple, ip := r.nest(kind), r.nest(nl.CTA_TUPLE_IP)
	r.address(nl.CTA_IP_V4_SRC, nl.CTA_IP_V6_SRC, f.From)
	r.address(nl.CTA_IP_V4_DST, nl.CTA_IP_V6_DST, f.To)
	r.unnest(ip)
	ports := r.nest(nl.CTA_TUPLE_PROTO)
	r.attr(nl.CTA_PROTO_NUM, byte(f.Protocol))
	r.port(nl.CTA_PROTO_SRC_PORT, f.From)
	r.port(nl.CTA_PROTO_DST_PORT, f.To)
	r.unnest(ports, tuple)
}

func (r *request) address(kind4, kind6 uint16, a netip.AddrPort) {
	if bytes := a.Addr().As16(); a.Addr().Is4() {
		r.attr(kind4, bytes[12:]...)
	} else {
		r.attr(kind6, bytes[:]...)
	}
}

func (r *request) port(kind uint16, a netip.AddrPort) {
	r.attr(kind, byte(a.Port()>>8), byte(a.Port()))
}

func (r *request) number(kind uint16, n uint32) {
	r.attr(kind, byte(n>>24), byte(n>>16), byte(n>>8), byte(n))
}

func (r *request) attr(kind uint16, value ...byte) {
	const padding = "\x00\x00\x00"
	b := binary.NativeEndian.AppendUint16(r.bytes, uint16(unix.SizeofNlAttr+len(value)))
	b = binary.NativeEndian.AppendUint16(b, kind)
	r.bytes = append(append(b, value...), padding[:-len(value)&3]...)
}

// nest begins an attribute that contains the next ones, and returns its place for unnest.
func (r *request) nest(kind uint16) (at int) {
	at = len(r.bytes)
	r.attr(kind | unix.NLA_F_NESTED)
	return at
}

func (r *request) unnest(places ...int) {
	for _, at := range places {
		binary.NativeEndian.PutUint16(r.bytes[at:], uint16(len(r.bytes)-at))
	}
}
