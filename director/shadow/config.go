package shadow

import (
	"errors"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert/ldirectord"
)

// LoadLdirectord reads an ldirectord.cf. Errors with which ldirectord starts are only warnings, because they are usual
// in a trial: a check program is missing on every machine but the director.
func LoadLdirectord(path string, text []byte) (*config.Config, []config.Warning, error) {
	cfg, warnings, err := ldirectord.Loader{Listen: "127.0.0.1:9117", Starting: true}.LoadText(path, text)
	if cfg == nil {
		return nil, warnings, err
	}
	tolerated, _ := errors.AsType[config.Errors](err)
	return cfg, append(warnings, tolerated...), nil
}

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
