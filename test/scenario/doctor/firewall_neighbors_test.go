package doctor

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestNeighborDiscovery: an open port is of no use to IPv6 clients while nftables drops neighbor discovery.
func TestNeighborDiscovery(t *testing.T) {
	for _, accepted := range []string{"icmpv6 type nd-neighbor-solicit accept", "ct state established,related accept"} {
		t.Run(accepted, func(t *testing.T) {
			cureCase{checks: "firewall", hurts: true, cause: func(f *faultyFarm) {
				f.run(scenario.WebByDR)
				f.sh(f.Host, `nft "table inet filter { chain input { type filter hook input priority 0; policy drop;
					`+accepted+`; tcp dport 80 accept; tcp sport 80 accept; }; }"; ip neigh flush all`)
			}}.try(newFaultyFarm(t, true))
		})
	}
}
