package member

import (
	"net/netip"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
)

// IsVIP reports whether the configuration offers an address to clients, by name or by a firewall mark. A virtual
// service can also be on the machine's own address, which is no VIP.
func IsVIP(cfg *config.Config, addr netip.Addr) bool {
	if addr.IsLoopback() {
		return false
	}
	if !cfg.HasVIP(addr) {
		marked, err := MarkedAddresses(cfg)
		return marked[addr] != "" || err != nil
	}
	machine, _ := vip.ReadWithoutDefaults() // after an error, no address is known as its own
	return !machine.IsOwn(addr)
}
