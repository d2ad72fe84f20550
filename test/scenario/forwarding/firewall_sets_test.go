package forwarding

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/firewall"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestFirewallSets: for each kind of set, the ports that count as closed are those at which a client fails.
func TestFirewallSets(t *testing.T) {
	n := lab.New(t)
	client, director := n.Host("client", "192.168.0.1/24"), n.Host("director", farm.VIP4+"/24")
	cfg := &config.Config{}
	for port := uint16(7001); port <= 7007; port++ {
		address := scenario.Target(farm.VIP4, port)
		director.QuietServer(address)
		key := table.ByAddr(table.TCP, netip.MustParseAddrPort(address))
		cfg.Virtuals = append(cfg.Virtuals, config.Virtual{Name: address, Service: table.Service{ServiceKey: key}})
	}
	var cache firewall.Cache
	for _, rule := range []string{
		"tcp dport { 7001, 7003 } drop",
		"tcp dport != { 7002-7004, 7006-65535 } drop",
		"tcp dport { 0-7001, 7004, 7006 } drop",
		"tcp dport vmap { 7002-7003 : drop, 7004-7005 : accept, 7006 : drop }",
		"tcp dport vmap { 7002 : accept, * : drop }",
		"ip daddr . tcp dport { 192.168.0.105 . 7002, 192.168.0.106 . 7003 } drop",
		"ip daddr . tcp dport { 192.168.0.0/24 . 7002-7004, 10.0.0.0/8 . 7006 } drop",
		"ip daddr { 192.168.0.105, 10.0.0.1 } tcp dport 7001 drop",
		"ip daddr @ranges tcp dport 7002 drop",
	} {
		director.Run("nft", fmt.Sprintf(`flush ruleset; table inet f {
			set ranges { type ipv4_addr; flags interval; elements = { 10.0.0.0/8, 192.168.0.96/28 }; }
			chain input { type filter hook input priority filter; %s; }; }`, rule))
		var report firewall.Report
		if err := director.Do(func() (err error) { report, err = cache.Inspect(cfg); return err }); err != nil {
			t.Fatal(err)
		}
		for _, v := range cfg.Virtuals {
			closed := slices.ContainsFunc(report.Problems, func(p firewall.Problem) bool { return p.Object == v.Name })
			c, err := client.Dial("tcp", v.Name, 300*time.Millisecond)
			if err == nil {
				c.Close()
			}
			if closed != (err != nil) {
				t.Errorf("%s: %s counts as closed: %v; a client gets %v", rule, v.Name, closed, err)
			}
		}
	}
}
