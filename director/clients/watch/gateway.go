package watch

import (
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/clients/served"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

// The answers of one round are a sample.
const (
	answerBuffer = 208 << 10
	maxAnswers   = 1024
)

// routedAnswers finds real servers with dr or tun that use this director as their gateway. Their answers come from the VIP,
// and IPv4 drops a packet from an own address. The socket is open only while clients fail.
type routedAnswers struct {
	socket packet.Socket
	last   map[netip.AddrPort]answer // by VIP and port; nil: the socket is closed
}

// answer is a SYN-ACK that has arrived here for a client.
type answer struct {
	link   int
	client netip.Addr
}

func lacksDirectAnswers(f served.Failure) bool {
	return f.Cause == served.Incomplete && f.Forward != table.NAT && f.To.Addr().Is4()
}

// update reads the answers since its last call.
func (r *routedAnswers) update(failures map[table.ServiceKey]served.Failure) {
	failing := map[netip.AddrPort]answer{}
	for _, f := range failures {
		if lacksDirectAnswers(f) {
			failing[f.To] = r.last[f.To]
		}
	}
	if len(failing) == 0 {
		r.close()
		return
	}
	if r.last == nil && r.open() != nil {
		return // the failure keeps its general cure
	}
	r.last = failing
	own, _ := host.Addresses() // answers to this machine say nothing about a gateway
	r.socket.Receive(maxAnswers, func(b []byte, from *unix.SockaddrLinklayer) {
		h, ok := packet.Parse(b)
		if _, fails := failing[h.From]; ok && fails && !own[h.To.Addr()] {
			r.last[h.From] = answer{from.Ifindex, h.To.Addr()}
		}
	})
}

func (r *routedAnswers) open() (err error) {
	filter := slices.Concat(
		packet.LoadTCPFlags(unix.ETH_P_IP),
		packet.Require(bpf.JumpBitsSet, packet.SYN),
		packet.Require(bpf.JumpBitsSet, packet.ACK),
		packet.FromOtherMachines,
	)
	r.socket, err = packet.Listen(unix.ETH_P_IP, filter, answerBuffer)
	return err
}

func (r *routedAnswers) close() {
	if r.last != nil {
		packet.Close(r.socket)
		r.last = nil
	}
}

// cause returns the cause of a failure with its cure if the kernel refuses to route the answers, and otherwise "".
func (r *routedAnswers) cause(f served.Failure) string {
	a := r.last[f.To]
	if !a.client.IsValid() {
		return ""
	}
	arrival := &netlink.RouteGetOptions{SrcAddr: f.To.Addr().AsSlice(), IifIndex: a.link}
	if _, err := netlink.RouteGetWithOptions(a.client.AsSlice(), arrival); err == nil {
		return ""
	}
	link, err := net.InterfaceByIndex(a.link)
	if err != nil {
		return ""
	}
	settings := missingSettings(link.Name)
	if settings == "" {
		return ""
	}
	return fmt.Sprintf("this director is the gateway of the real servers, and drops their replies from the VIP. "+
		`Give them a different gateway, or run "sysctl -w%s" on each director, and add that to /etc/sysctl.d`, settings)
}

// missingSettings returns what an interface needs to forward packets from an own address, as arguments of sysctl.
func missingSettings(link string) (settings string) {
	conf := host.Sysctl("net/ipv4/conf/" + link + "/")
	value := func(name host.Sysctl) string { // the kernel uses the larger one
		own, _ := (conf + name).Get(host.ProcSys)
		all, _ := ("net/ipv4/conf/all/" + name).Get(host.ProcSys)
		return max(own, all)
	}
	if value("accept_local") == "0" {
		settings += fmt.Sprintf(" %s=1", conf+"accept_local")
	}
	if value("rp_filter") == "1" {
		settings += fmt.Sprintf(" %s=2", conf+"rp_filter")
	}
	if value("forwarding") == "0" {
		settings += fmt.Sprintf(" %s=1", conf+"forwarding")
	}
	return settings
}
