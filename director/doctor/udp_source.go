package doctor

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

const (
	udpSourceCheck = "udp-source"

	maxUDPServers = 256                    // all are asked at the same time
	udpTimeout    = 500 * time.Millisecond // with a correct server, the doctor always waits for this long
)

// udpServer is a real server that answers its UDP clients directly, and for which a request is known: that of its health check, or of QUIC.
type udpServer struct {
	virtual string
	vip     netip.AddrPort
	forward table.Forward
	check   checker.Spec
}

func udpServers(cfg *config.Config) (list []udpServer) {
	var quic []udpServer
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		for _, at := range v.SinglePorts(table.UDP) {
			checked, unchecked := udpServersAt(v, at)
			list, quic = append(list, checked...), append(quic, unchecked...)
		}
	}
	list = append(list, quic...) // last, so that many web servers don't crowd out the others
	return list[:min(len(list), maxUDPServers)]
}

// udpServersAt returns the real servers whose check can ask one port of a virtual service, and the others with HTTP/3.
func udpServersAt(v *config.Virtual, at netip.AddrPort) (list, quic []udpServer) {
	http3 := at.Port() == 443 && (v.HTTP3 || v.HasTCPPort(443))
	for _, r := range v.Reals {
		direct := r.Forward == table.DR || r.Forward == table.Tun && r.Tunnel == (table.Tunnel{})
		if !direct || r.Weight == 0 || r.Check == nil || table.FamilyOf(r.Addr.Addr()) != v.Service.Family {
			continue
		}
		own := netip.AddrPortFrom(r.Addr.Addr(), at.Port())
		usable := func(c config.Check) bool {
			readsFile := c.Spec.PasswordFile != "" || c.Spec.SecretFile != "" // see askPassiveAddress
			return c.Spec.Datagrams() && c.Spec.Target == own && own != at && !readsFile
		}
		checks := r.Checks()
		if j := slices.IndexFunc(checks, usable); j >= 0 {
			list = append(list, udpServer{v.Name, at, r.Forward, checks[j].Spec})
		} else if http3 && own != at {
			quic = append(quic, udpServer{v.Name, at, r.Forward, quicCheck(r.Check.Source, own)})
		}
	}
	return list, quic
}

// askUDPServers finds the real servers that answer a request to the VIP from their own address. The requests bypass IPVS,
// which would choose the server itself and count a connection. Only such an answer is a finding, and silence never.
func (f *Facts) askUDPServers(ctx context.Context) {
	servers := udpServers(f.config())
	if len(servers) == 0 {
		return
	}
	neighbors, _ := host.Neighbors() // the health checks keep them there
	wrong, errs := make([]bool, len(servers)), make([]error, len(servers))
	var asking sync.WaitGroup
	for i, s := range servers {
		s.check.Timeout = udpTimeout
		asking.Go(func() {
			defer worker.SideJob("doctor").Recover()
			wrong[i] = checker.AnswersFromTarget(ctx, s.check, func(from netip.AddrPort, request []byte) error {
				errs[i] = s.send(packet.IP(unix.IPPROTO_UDP, from.Addr(), s.vip.Addr(), packet.UDP(from, s.vip, request)), neighbors)
				return errs[i]
			})
		})
	}
	asking.Wait()
	for i, s := range servers {
		if wrong[i] {
			f.wrongSources = append(f.wrongSources, s)
		}
	}
	if err := cmp.Or(errs...); err != nil {
		f.unknown("from which address UDP servers reply", withPermissionHint(err), udpSourceCheck)
	}
}

// send forwards an IP packet to the server as IPVS does. With dr, it sends nothing unless the server is a known neighbor.
func (s udpServer) send(ip []byte, neighbors []netlink.Neigh) error {
	to := s.check.Target.Addr()
	tunnel := "ip4:4"
	if to.Is6() {
		tunnel = "ip6:41"
	}
	if s.forward == table.Tun {
		conn, err := net.Dial(tunnel, to.String())
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = conn.Write(ip)
		return err
	}
	neighbor, known := packet.FindNeighbor(neighbors, to)
	if !known {
		return nil
	}
	socket, err := packet.Listen(0, packet.Filter{packet.Reject}, 0) // it only sends
	if err != nil {
		return err
	}
	defer packet.Close(socket)
	return socket.Send(neighbor, ip)
}

func udpSources(f *Facts) (out []Finding) {
	for _, s := range f.wrongSources {
		own := s.check.Target.Addr()
		out = append(out, Finding{
			Object: s.virtual + " " + own.String(),
			Reason: fmt.Sprintf("it replies to UDP requests for %s from its own address, not the VIP; clients discard such replies", s.vip),
			Fix:    fmt.Sprintf("let the server on %s listen on %s and on %s, instead of on all addresses", own, s.vip, s.check.Target),
		})
	}
	return out
}
