package config

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/table"
)

func TestSNATAdvice(t *testing.T) {
	vip, other := netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("192.0.2.11")
	serve := func(c *Config, addr netip.Addr, forward table.Forward) {
		v := Virtual{Reals: []Real{{Real: table.Real{Addr: netip.MustParseAddrPort("192.0.2.21:80"), Forward: forward}}}}
		v.Service.ServiceKey = table.ByAddr(table.TCP, netip.AddrPortFrom(addr, 80))
		c.Virtuals = append(c.Virtuals, v)
	}
	onLo := func(addr netip.Addr) []VIP { return []VIP{{Address: netip.PrefixFrom(addr, 32), Interface: "lo"}} }
	const moving, own = `snat = "192.0.2.10"`, "snat = true"
	subnets := []netip.Prefix{netip.MustParsePrefix("192.0.2.3/24"), netip.MustParsePrefix("10.0.0.3/24")}
	behind := func(c *Config) { c.Virtuals[0].Reals[0].Addr = netip.MustParseAddrPort("10.0.0.1:80") }
	for _, c := range []struct {
		name   string
		change func(*Config)
		want   string
	}{
		{"a pair on a LAN", func(*Config) {}, moving},
		{"a single director", func(c *Config) { c.Cluster = nil }, own},
		{"no connection sync", func(c *Config) { c.Cluster.Sync.Enabled = false }, own},
		{"a cloud", func(c *Config) { c.VIPs = onLo(vip) }, own},
		{"another address is on lo", func(c *Config) { c.VIPs = onLo(other) }, moving},
		{"all hold it", func(c *Config) { c.Groups[0].Holders = AllHolders }, own},
		{"it is in no group", func(c *Config) { c.Groups[0].VIPs[0] = other }, own},
		{"real servers have the VIP", func(c *Config) { serve(c, vip, table.DR) }, `snat = "ADDRESS"`},
		{"they are in another subnet", behind, `snat = "ADDRESS"`},
		{"they have another", func(c *Config) { serve(c, other, table.DR) }, moving},
	} {
		cfg := &Config{Cluster: &Cluster{}, Groups: []Group{{VIPs: []netip.Addr{vip}}}}
		cfg.Cluster.Sync.Enabled = true
		serve(cfg, vip, table.NAT)
		c.change(cfg)
		if got := cfg.SNATAdvice(&cfg.Virtuals[0], vip, subnets); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
