package served

import (
	"math"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"golang.org/x/net/bpf"

	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

// Destination is where clients send to.
type Destination struct {
	Addr netip.AddrPort `json:"a"`
	UDP  bool           `json:"u,omitempty"`
}

func (d Destination) String() string {
	if d.UDP {
		return d.Addr.String() + "/udp"
	}
	return d.Addr.String()
}

// Attempt is a new TCP connection, or a UDP packet from a client's port, of which one counts in udpAgain.
type Attempt struct {
	To Destination
	At time.Time

	// Answered says that the client has sent more than SYNs, so it got an answer, whatever way that took. With UDP no
	// director need see the answer, and it is always true.
	Answered bool
	Took     time.Duration // until then

	seq uint32
}

// Attempts sees the clients that come to this machine, whatever serves them. It adds CPU time to each packet, so it is for
// short times. If there are too many packets, it sees only a share of the clients.
type Attempts struct {
	List  []Attempt // by time; Receive changes it
	Share float64

	sockets []packet.Socket
	flows   map[clientFlow]int       // of TCP: index in List
	senders map[clientFlow]time.Time // of UDP: the last attempt
}

type clientFlow struct {
	from netip.AddrPort
	to   Destination
}

const (
	attemptBuffer    = 4 << 20
	attemptPackets   = 512     // read from one socket at a time; more make the share smaller
	maxAttempts      = 100_000 // later ones are not seen
	maxControlPacket = 160     // bytes; larger TCP packets have data
	udpAgain         = 2 * time.Second
)

// WatchAttempts begins to watch all interfaces.
func WatchAttempts() (*Attempts, error) {
	a := &Attempts{Share: 1, flows: map[clientFlow]int{}, senders: map[clientFlow]time.Time{}}
	for _, version := range packet.IPVersions {
		socket, err := packet.Listen(version, attemptFilter(version, a.Share), attemptBuffer)
		if err != nil {
			a.Close()
			return nil, err
		}
		a.sockets = append(a.sockets, socket)
	}
	return a, nil
}

// Close ends the watch.
func (a *Attempts) Close() { packet.Close(a.sockets...) }

// Receive takes the packets since its last call, which should be some milliseconds ago.
func (a *Attempts) Receive(now time.Time) {
	waiting := make([]int, len(a.sockets))
	for i, socket := range a.sockets {
		waiting[i], _ = socket.Arrived() // a full buffer has more than attemptPackets
	}
	if slices.Max(waiting) > attemptPackets {
		a.thin(waiting)
		return
	}
	for i, socket := range a.sockets {
		socket.Receive(waiting[i], func(b []byte, _ *unix.SockaddrLinklayer) { a.add(b, now) })
	}
}

// thin watches fewer clients from now on. It discards the packets that wait, and the attempts whose answers it may miss.
func (a *Attempts) thin(waiting []int) {
	a.Share /= 4
	discard := func([]byte, *unix.SockaddrLinklayer) {}
	for i, socket := range a.sockets {
		_ = socket.Attach(attemptFilter(packet.IPVersions[i], a.Share)) // otherwise the next call thins again
		socket.Receive(waiting[i], discard)
		meanwhile, _ := socket.Arrived()
		socket.Receive(meanwhile, discard)
	}
	a.List = slices.DeleteFunc(a.List, func(at Attempt) bool { return !at.Answered })
	clear(a.flows)
}

// add takes an IP packet that has passed the filter.
func (a *Attempts) add(b []byte, now time.Time) {
	h, ok := packet.Parse(b)
	if !ok {
		return
	}
	udp := h.Protocol == unix.IPPROTO_UDP
	flow := clientFlow{h.From, Destination{h.To, udp}}
	i, known := a.flows[flow]
	syn := h.Opens()
	switch {
	case udp && now.Sub(a.senders[flow]) < udpAgain:
	case !udp && !syn:
		if known && !a.List[i].Answered {
			a.List[i].Answered, a.List[i].Took = true, now.Sub(a.List[i].At)
		}
	case syn && (!fromClient(h) || known && a.List[i].seq == h.Seq): // a scanner, or a repetition
	case len(a.List) >= maxAttempts:
		a.Share = 0
	case udp:
		a.senders[flow] = now
		a.List = append(a.List, Attempt{To: flow.to, At: now, Answered: true})
	default:
		a.flows[flow] = len(a.List)
		a.List = append(a.List, Attempt{To: flow.to, At: now, seq: h.Seq})
	}
}

// attemptFilter accepts what other machines send to this one: UDP, and TCP without data that is no answer to a SYN. It
// accepts all or none of a client's packets, by a hash of the ports.
func attemptFilter(version uint16, share float64) packet.Filter {
	const goldenRatio = 0x9e3779b1
	tcp := slices.Concat(
		packet.Require(bpf.JumpEqual, unix.IPPROTO_TCP),
		packet.Filter{bpf.LoadExtension{Num: bpf.ExtLen}},
		packet.Require(bpf.JumpLessOrEqual, maxControlPacket),
		packet.Filter{packet.LoadFlags, bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: packet.SYN | packet.ACK}},
		packet.Require(bpf.JumpNotEqual, packet.SYN|packet.ACK),
	)
	return slices.Concat(
		packet.LoadProtocol(version),
		packet.Unless(bpf.JumpEqual, unix.IPPROTO_UDP, tcp),
		packet.Filter{packet.LoadPorts, bpf.ALUOpConstant{Op: bpf.ALUOpMul, Val: goldenRatio}},
		packet.Require(bpf.JumpLessOrEqual, uint32(share*math.MaxUint32)),
		packet.FromOtherMachines,
	)
}
