package member

import (
	"net/netip"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// MarkedAddresses returns the addresses of this machine that may be the VIPs of a firewall mark, with their interfaces.
// If the file names no address for a mark, each later address of its family on a network card counts,
// except that of the cluster.
func MarkedAddresses(cfg *config.Config) (map[netip.Addr]string, error) {
	marked := map[table.Family]bool{}
	for i := range cfg.Virtuals {
		if v := &cfg.Virtuals[i]; v.HandMarked() {
			marked[v.Service.Family] = true
		}
	}
	if len(marked) == 0 {
		return nil, nil
	}
	machine, err := vip.ReadWithoutDefaults()
	found := map[netip.Addr]string{}
	for _, h := range machine.LaterAddresses() {
		if addr := h.Addr.Addr(); marked[table.FamilyOf(addr)] {
			found[addr] = h.Interface
		}
	}
	if cfg.Cluster != nil {
		delete(found, cfg.Cluster.Listen.Addr())
	}
	return found, err
}
