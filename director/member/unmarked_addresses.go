package member

import (
	"cmp"
	"fmt"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
)

// PresentAddresses returns the VIPs of a configuration that this machine has, see [vip.KernelState.Instances].
func PresentAddresses(cfg *config.Config, kernel vip.KernelState) []vip.Held {
	wants := WantedAddresses(cfg)
	if c := cfg.Cluster; c != nil {
		kernel.Home = kernel.HomeOf(c.Listen.Addr(), cfg.Interfaces())
		for i := range wants {
			wants[i].Interface = cmp.Or(wants[i].Interface, c.Interface)
		}
	}
	return kernel.Instances(wants)
}

// reportUnmarked adds a problem for the first VIP that another program has added. One command cures all of them.
func (m *Member) reportUnmarked(s *cluster.Status) {
	cfg := m.cfg.Load()
	for _, h := range PresentAddresses(cfg, m.Node.Interfaces()) {
		if a := h.Addr.Addr(); !h.Managed && !cfg.IsShared(a) {
			text := fmt.Sprintf(`ipvsd didn't add %s to %s, so it can't move it; if an old program left it, run "ipvsd adopt"`, a, h.Interface)
			s.AddProblem(cluster.Problem{Kind: "unmarked", Text: text})
			return
		}
	}
}
