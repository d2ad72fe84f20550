package watch

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/icmp"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver/host"
	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

const (
	probeTries  = 3
	readsPerTry = 10
	readPause   = 20 * time.Millisecond

	// An ID is the identifier of a ping, or the source port of a SYN. These are above the kernel's default local ports.
	firstID = 61000
	ids     = 1<<16 - firstID
)

// sentProbe is a probe with its packet.
type sentProbe struct {
	probe
	via packet.Neighbor
	ip  []byte
}

// exchange sends the probes, and repeats those without an answer. A server that is no known neighbor gets none.
//
// IPv4 drops an answer from the VIP, because that is an address of this machine. A packet socket gets it before that,
// so the test needs no sysctl.
func exchange(ctx context.Context, cfg *config.Config, probes []probe) (map[probe]bool, error) {
	if len(probes) == 0 {
		return nil, nil
	}
	waiting, err := prepareProbes(cfg, probes)
	if err != nil {
		return nil, err
	}
	var sockets []packet.Socket
	defer func() { packet.Close(sockets...) }()
	for _, version := range packet.IPVersions {
		socket, err := packet.Listen(version, answerFilter(version), answerBuffer)
		if err != nil {
			return nil, err
		}
		sockets = append(sockets, socket)
	}
	answered := map[probe]bool{}
	for i := 0; i < probeTries*readsPerTry && len(waiting) > 0; i++ {
		if i%readsPerTry == 0 {
			if err := sendAll(sockets[0], waiting); err != nil {
				return nil, err
			}
		}
		if !worker.Sleep(ctx, readPause) {
			return nil, ctx.Err()
		}
		for _, socket := range sockets {
			socket.Receive(maxAnswers, func(b []byte, from *unix.SockaddrLinklayer) {
				h, _ := packet.Parse(b)
				id := cmp.Or(h.EchoID, h.To.Port())
				if p, ok := waiting[id]; ok && p.isAnswer(h, [6]byte(from.Addr[:])) {
					answered[p.probe] = true
					delete(waiting, id)
				}
			})
		}
	}
	return answered, nil
}

func sendAll(socket packet.Socket, probes map[uint16]sentProbe) error {
	for _, p := range probes {
		if err := socket.Send(p.via, p.ip); err != nil {
			return fmt.Errorf("test whether %s has the VIP: %w", p.server, err)
		}
	}
	return nil
}

// isAnswer reports whether a packet with the probe's ID, which came from a MAC address, is its answer.
func (p sentProbe) isAnswer(h packet.Header, from [6]byte) bool {
	if p.to.Port() == 0 {
		return h.EchoID != 0 && h.From.Addr() == p.to.Addr()
	}
	// A server that forwards packets returns the SYN, and IPVS may pass it to another server.
	return h.From == p.to && from == p.via.MAC
}

// prepareProbes returns the probes that can be sent, by their IDs. Equal probes share one packet.
func prepareProbes(cfg *config.Config, probes []probe) (map[uint16]sentProbe, error) {
	neighbors, err := host.Neighbors() // the health checks keep the real servers there
	if err != nil {
		return nil, fmt.Errorf("read the neighbor table: %w", err)
	}
	vips := cfg.DirectVIPs()
	addrs := sync.OnceValue(func() []host.Addr { list, _ := host.ReadAddrs(); return list }) // or the kernel's choice stays
	all, seen, offset := map[uint16]sentProbe{}, map[probe]bool{}, rand.N(ids)
	for _, p := range probes {
		if seen[p] {
			continue
		}
		seen[p] = true
		via, known := packet.FindNeighbor(neighbors, p.server)
		source := cmp.Or(p.source, vips.Source(p.server, addrs).Other, kernelSource(p.server))
		if known && source.BitLen() == p.to.Addr().BitLen() {
			id := uint16(firstID + (offset+len(all))%ids)
			all[id] = sentProbe{p, via, p.packet(source, id)}
		}
	}
	return all, nil
}

// kernelSource returns the zero address if there is no route.
func kernelSource(to netip.Addr) netip.Addr {
	_, route, _ := host.NextHop(to, nil)
	source, _ := netip.AddrFromSlice(route.Src)
	return source.Unmap()
}

func (p probe) packet(source netip.Addr, id uint16) []byte {
	to := p.to.Addr()
	if p.to.Port() != 0 {
		return packet.IP(unix.IPPROTO_TCP, source, to, packet.TCP(netip.AddrPortFrom(source, id), p.to, packet.SYN))
	}
	return packet.ICMP(source, to, icmp.Request(icmp.TypesOf(to.Is6()).EchoRequest, id, 1, nil))
}

// answerFilter accepts echo replies, and SYN-ACKs and resets for the ports that are IDs.
func answerFilter(version uint16) packet.Filter {
	v6 := version == unix.ETH_P_IPV6
	echoReply := slices.Concat(
		packet.Require(bpf.JumpEqual, uint32(packet.ICMPProtocol(v6))),
		packet.Filter{bpf.LoadIndirect{Size: 1}}, packet.Require(bpf.JumpEqual, uint32(icmp.TypesOf(v6).EchoReply)),
		packet.FromOtherMachines,
	)
	return slices.Concat(
		packet.LoadProtocol(version),
		packet.Unless(bpf.JumpEqual, unix.IPPROTO_TCP, echoReply),
		packet.Filter{bpf.LoadIndirect{Off: 2, Size: 2}}, packet.Require(bpf.JumpGreaterOrEqual, firstID),
		packet.Filter{packet.LoadFlags}, packet.Require(bpf.JumpBitsSet, packet.SYN|packet.RST),
		packet.FromOtherMachines,
	)
}
