package firewall

import (
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// localAnswers tries what a real server with dr or tun sends to a program on the director, for local_clients.
func (in *inspector) localAnswers(s service, n *network) {
	key := s.Service.ServiceKey
	i := slices.IndexFunc(s.Reals, func(r config.Real) bool {
		return r.Forward != table.NAT && !n.own[r.Addr.Addr()] && !r.Addr.Addr().IsLoopback()
	})
	if i < 0 || key.Addr.Port() == 0 {
		return
	}
	p := packet{
		family: key.Family, protocol: key.Protocol, src: key.Addr.Addr(), srcPort: key.Addr.Port(), fromVIP: true,
		dstPort: clientPort, in: n.linksTo(s.Reals[i].Addr.Addr()),
	}
	const what = "the replies to programs on the director itself: they hang in spite of local_clients"
	in.drops(firstAnswer(p, in.conntrack), Limited, s.Name, what, answerOpening(p))
}
