package ipvs

import (
	"context"
	"errors"
	"math"
	"net/netip"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// fullReadInterval is the number of reads of the whole table per full dump. The
// getsockopt interface misses one case: a real server with an IPv6 address is added
// to an IPv4 service that had none. The next full dump finds it. If this process
// added it, that is the next read.
const fullReadInterval = 60

// whole reads the whole table into have, with the counters for which have has maps.
//
// It reads the services from netlink, with one system call per forty services, and
// the real servers of IPv4 services with the older getsockopt interface, which
// copies them in one call. That costs a third as much as a netlink dump, which needs
// two calls and describes every number. The getsockopt interface supports neither
// IPv6 nor tunnels, so whole dumps services that may have those. Its counters of
// connections and packets have 32 bits; see widen.
func (r *reader) whole(ctx context.Context, have table.Have) (table.Have, error) {
	if err := r.allServices(ctx, have); err != nil {
		return table.Have{}, err
	}
	r.dumpDue = r.dumpDue || r.mixedAdded.Swap(false) || r.wholes%fullReadInterval == 0 || have.Reals != nil && r.large == nil
	r.wholes++
	for _, k := range r.keys {
		if err := ctx.Err(); err != nil {
			return table.Have{}, err
		}
		if !r.dumpDue && k.Family == table.IPv4 && !r.mixed[k] && r.cheapRealsOf(have, k) {
			continue
		}
		if err := r.realsOf(ctx, have, k); err != nil {
			return table.Have{}, err
		}
	}
	r.last, r.dumpDue = have.State, false
	if have.Reals != nil {
		r.reals, r.large = len(have.Reals), largeCounters(have.Reals)
	}
	return have, nil
}

// cheapRealsOf is like realsOf, but uses the getsockopt interface. What has not changed
// is shared with the last result. It returns false if the service must be dumped.
func (r *reader) cheapRealsOf(have table.Have, k table.ServiceKey) bool {
	es := r.sockopt.read(k)
	if len(es) == 0 {
		return false // the service may no longer exist
	}
	e, last, ok := have.State[k], r.last[k], false
	if e.Reals, ok = convert(es, last.Reals); !ok {
		return false
	}
	if e.Service.Hashes() {
		e.Hashed = hashed(len(es), func(i int) table.Real { return es[i].real() }, last.Hashed)
	}
	have.State[k] = e
	for i := 0; have.Reals != nil && i < len(es); i++ {
		d, p := &es[i], table.Pair{Service: k, Real: es[i].real().Addr}
		have.Reals[p] = widen(r.large[p], table.Counters{
			Active: d.active, Inactive: d.inactive, Persistent: d.persistent,
			Conns: uint64(d.stats.conns), PacketsIn: uint64(d.stats.packetsIn), PacketsOut: uint64(d.stats.packetsOut),
			BytesIn: d.stats.bytesIn, BytesOut: d.stats.bytesOut,
		})
	}
	return true
}

// largeCounters returns the counters that may exceed 32 bits at the next read, which
// is due before the kernel counts another 2^31 packets: the history of connections
// reads the counters every 10 s.
func largeCounters(all map[table.Pair]table.Counters) map[table.Pair]table.Counters {
	large := map[table.Pair]table.Counters{}
	for p, c := range all {
		if max(c.Conns, c.PacketsIn, c.PacketsOut) >= 1<<31 {
			large[p] = c
		}
	}
	return large
}

// widen adds to 32-bit counters the upper bits that follow from the last read.
func widen(last, now table.Counters) table.Counters {
	if now.BytesIn < last.BytesIn { // the real server was deleted and added again
		return now
	}
	for _, c := range []struct {
		last uint64
		now  *uint64
	}{{last.Conns, &now.Conns}, {last.PacketsIn, &now.PacketsIn}, {last.PacketsOut, &now.PacketsOut}} {
		*c.now |= c.last &^ math.MaxUint32
		if *c.now < c.last {
			*c.now += 1 << 32
		}
	}
	return now
}

// isMixed reports whether a real server has an IPv6 address and its service an IPv4 one.
func isMixed(k table.ServiceKey, real netip.AddrPort) bool {
	return k.Family == table.IPv4 && !real.Addr().Is4()
}

// The getsockopt interface (include/uapi/linux/ip_vs.h). Go lays out the
// structs as C does, except on 32-bit ARM; there the kernel rejects the length.
const getDests = 64 + 1024 + 64 + 4 // IP_VS_SO_GET_DESTS

type getDestsHead struct {
	_        [0]uint64 // aligns the following fields
	protocol uint16
	addr     uint32 // in network byte order, as is port
	port     uint16
	fwmark   uint32
	count    uint32
}

type destEntry struct {
	addr                         uint32
	port                         uint16
	flags, weight                uint32
	upper, lower                 uint32
	active, inactive, persistent uint32
	stats                        struct {
		conns, packetsIn, packetsOut uint32
		bytesIn, bytesOut            uint64
		rates                        [5]uint32
	}
}

// sockopt is the getsockopt interface with its buffer.
type sockopt struct {
	fd     int // valid if opened is set
	opened bool
	broken bool // this kernel's interface is missing or different
	buf    []uint64
	used   int // part of buf that doesn't contain zeros
}

func (s *sockopt) close() error {
	if !s.opened {
		return nil
	}
	s.opened = false
	return os.NewSyscallError("close", unix.Close(s.fd))
}

// read returns the real servers of an IPv4 service, or none if it failed. They are valid
// until the next call.
func (s *sockopt) read(k table.ServiceKey) []destEntry {
	const head, entry = int(unsafe.Sizeof(getDestsHead{})), int(unsafe.Sizeof(destEntry{}))
	clear(s.buf[:s.used])
	for size := max(512, len(s.buf)); ; size *= 2 {
		if size > len(s.buf) {
			s.buf = make([]uint64, size)
		}
		n := (size*8 - head) / entry
		if !s.get(k, n) {
			return nil
		}
		es := unsafe.Slice((*destEntry)(unsafe.Add(unsafe.Pointer(&s.buf[0]), head)), n)
		// The kernel doesn't return the number of entries. No real server has the
		// address 0.0.0.0, so the first entry with that address marks the end.
		used := 0
		for used < n && es[used].addr != 0 {
			used++
		}
		if used < n {
			s.used = (head + used*entry + 7) / 8
			return es[:used]
		}
	}
}

// convert returns the entries as a map, or last if nothing has changed. ok is
// false if there is a tunnel: the interface doesn't return its type and omits
// IPv6 tunnels.
func convert(es []destEntry, last map[netip.AddrPort]table.Real) (reals map[netip.AddrPort]table.Real, ok bool) {
	same := len(es) == len(last)
	for i := range es {
		r := es[i].real()
		if r.Forward == table.Tun {
			return nil, false
		}
		same = same && last[r.Addr] == r
	}
	if same {
		return last, true
	}
	reals = make(map[netip.AddrPort]table.Real, len(es))
	for i := range es {
		r := es[i].real()
		reals[r.Addr] = r
	}
	return reals, true
}

func (e *destEntry) real() table.Real {
	var addr [4]byte
	native.PutUint32(addr[:], e.addr)
	return table.Real{
		Addr:    netip.AddrPortFrom(netip.AddrFrom4(addr), host.NetworkOrder(e.port)),
		Forward: table.Forward(e.flags & forwardMask),
		Weight:  e.weight, Upper: e.upper, Lower: e.lower,
	}
}

// get reads up to n real servers of a service into the buffer, which must contain zeros.
func (s *sockopt) get(k table.ServiceKey, n int) bool {
	if s.broken {
		return false
	}
	if !s.opened {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return false
		}
		s.fd, s.opened = fd, true
	}
	h := (*getDestsHead)(unsafe.Pointer(&s.buf[0]))
	*h = getDestsHead{protocol: uint16(k.Protocol), fwmark: k.FWMark, count: uint32(n)}
	if k.Protocol != 0 {
		addr := k.Addr.Addr().As4()
		h.addr, h.port = native.Uint32(addr[:]), host.NetworkOrder(k.Addr.Port())
	}
	size := uint32(unsafe.Sizeof(getDestsHead{}) + uintptr(n)*unsafe.Sizeof(destEntry{}))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(s.fd), unix.SOL_IP, getDests,
		uintptr(unsafe.Pointer(&s.buf[0])), uintptr(unsafe.Pointer(&size)), 0)
	if errors.Is(errno, unix.EINVAL) || errors.Is(errno, unix.ENOPROTOOPT) {
		s.broken = true
	}
	return errno == 0
}
