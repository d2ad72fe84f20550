package member

import (
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
)

// IsVIP reports whether the configuration offers an address to clients, by name or by a firewall mark. A virtual
// service can also be on the machine's own address, which is no VIP.
func IsVIP(cfg *config.Config, addr netip.Addr) bool {
	if addr.IsLoopback() {
		return false
	}
	offered := slices.ContainsFunc(cfg.VIPs, func(v config.VIP) bool { return v.Address.Addr() == addr }) ||
		slices.ContainsFunc(cfg.Virtuals, func(v config.Virtual) bool { return v.Service.Addr.Addr() == addr })
	if !offered {
		marked, err := MarkedAddresses(cfg)
		return marked[addr] != "" || err != nil
	}
	machine, _ := vip.ReadWithoutDefaults() // after an error, no address is known as its own
	return !machine.IsOwn(addr)
}
