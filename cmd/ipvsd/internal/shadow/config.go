package shadow

import (
	"errors"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
)

// Harmless returns cfg without all that acts outside of the director's table: hooks, mail, sysctls, addresses, the cluster
// and the state directory.
func Harmless(cfg *config.Config) (*config.Config, error) {
	switch {
	case len(cfg.Virtuals) == 0:
		return nil, errors.New("it has no virtual service, so there is nothing to compare")
	case len(cfg.CheckServices) > 0:
		return nil, errors.New(`checks with path = "vip" need entries in the IPVS table; for --shadow, write path = "direct"`)
	}
	c := *cfg
	c.Hooks, c.Email.To, c.Webhook, c.Sysctl.Manage = config.Hooks{}, nil, config.Webhook{}, false
	c.Cluster, c.Groups, c.VIPs = nil, nil, nil
	c.Director.StateDir, c.Director.CleanStop = "", false
	c.Virtuals = slices.Clone(c.Virtuals)
	for i := range c.Virtuals {
		v := &c.Virtuals[i]
		v.Hooks, v.Email, v.HeldByAll = config.VirtualHooks{}, nil, false
	}
	return &c, nil
}
