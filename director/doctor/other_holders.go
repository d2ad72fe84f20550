package doctor

import (
	"context"
	"net/netip"

	"github.com/ipvsd/ipvsd/cluster/vip"
)

// OtherHolders probes for the VIPs on an interface. For each VIP that another machine answers for, it returns that MAC address.
func OtherHolders(card string, vips []netip.Addr) (map[netip.Addr]string, error) {
	machine, err := vip.Read()
	if err != nil {
		return nil, err
	}
	link, _ := machine.Link(card)
	answers, err := vip.FindStrangers(context.Background(), machine, link, vips)
	holders := map[netip.Addr]string{}
	for _, a := range answers {
		holders[a.Addr] = MAC(a.MAC).String()
	}
	return holders, withPermissionHint(err)
}
