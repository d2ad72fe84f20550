package sysctl

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// threeCards has the default route of IPv4 on eth0.
func threeCards() (n network) {
	for prefix, link := range map[string]string{
		"192.0.2.1/24": "eth0", "2001:db8::1/64": "eth0", "198.51.100.1/24": "eth1", "10.0.0.1/16": "eth2",
	} {
		n.addSubnet(netip.MustParsePrefix(prefix), link)
	}
	n.defaults = []SharedInterface{{"eth0", table.IPv4}}
	n.vips = map[netip.Addr]string{netip.MustParseAddr("203.0.113.2"): "eth2"}
	return n
}

func TestSharedInterfaces(t *testing.T) {
	nat := func(vip, server string) string {
		return fmt.Sprintf("address = %q\nforward = \"nat\"\nreal = [%q]\n", vip, server)
	}
	eth0 := []SharedInterface{{"eth0", table.IPv4}}
	for _, tt := range []struct {
		name, keys string
		want       []SharedInterface
	}{
		{"the VIP's subnet", nat("198.51.100.10:80", "198.51.100.11"), []SharedInterface{{"eth1", table.IPv4}}},
		{"the default route", nat("203.0.113.1:80", "192.0.2.11"), eth0},
		{"the default route without manage", nat("203.0.113.1:80", "192.0.2.11") + "[sysctl]\nmanage = false", nil},
		{"the VIP's interface", nat("203.0.113.2:80", "10.0.0.11"), []SharedInterface{{"eth2", table.IPv4}}},
		{"IPv6", nat("[2001:db8::10]:80", "2001:db8::11"), []SharedInterface{{"eth0", table.IPv6}}},
		{"a mark", "fwmark = 1\nfamily = \"ipv4\"\nforward = \"nat\"\nreal = [\"192.0.2.11:80\"]", eth0},
		{"a fallback", nat("192.0.2.10:80", "10.0.0.11") + `fallback = { address = "192.0.2.11", forward = "nat" }`, eth0},
		{"two ports", nat("192.0.2.10:25,80", "192.0.2.11"), eth0},
		{"an inner network", nat("192.0.2.10:80", "10.0.0.11"), nil},
		{"behind a router", nat("192.0.2.10:80", "172.16.0.11"), nil},
		{"the default route of the other family", nat("[2001:db8:1::10]:80", "2001:db8::11"), nil},
		{"snat", nat("192.0.2.10:80", "192.0.2.11") + "snat = true", nil},
		{"dr", "address = \"192.0.2.10:80\"\nreal = [\"192.0.2.11\"]", nil},
	} {
		cfg, _, err := config.Parse("ipvsd.toml", []byte("[[virtual]]\n"+tt.keys))
		if err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		if diff := cmp.Diff(tt.want, threeCards().sharedInterfaces(cfg)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}

func TestNeighborTables(t *testing.T) {
	servers := func(first string, n int) (v config.Virtual) {
		for addr := netip.MustParseAddr(first); len(v.Reals) < n; addr = addr.Next() {
			v.Reals = append(v.Reals, config.Real{Real: table.Real{Addr: netip.AddrPortFrom(addr, 80)}})
		}
		return v
	}
	usual := NeighborLimits{Soft: 512, Hard: 1024}
	for _, tt := range []struct {
		name     string
		virtuals []config.Virtual
		limits   NeighborLimits
		want     []string
	}{
		{"they fit", []config.Virtual{servers("10.0.1.0", 768)}, usual, nil},
		{"two services have the same", []config.Virtual{servers("10.0.1.0", 700), servers("10.0.1.0", 700)}, usual, nil},
		{"behind a router", []config.Virtual{servers("172.16.0.0", 1200)}, usual, nil},
		{"each family has a table", []config.Virtual{servers("10.0.1.0", 700), servers("2001:db8::10", 700)}, usual, nil},
		{"the limits are unknown", []config.Virtual{servers("10.0.1.0", 1200)}, NeighborLimits{}, nil},
		{"the operator has raised them", []config.Virtual{servers("10.0.1.0", 1200)}, NeighborLimits{Soft: 512, Hard: 2000}, nil},
		{"too many", []config.Virtual{servers("10.0.1.0", 600), servers("10.0.8.0", 600)}, usual, []string{
			"sysctl -w net.ipv4.neigh.default.gc_thresh3=4096", "sysctl -w net.ipv4.neigh.default.gc_thresh2=2048",
		}},
		{"a higher soft limit stays", []config.Virtual{servers("2001:db8::10", 769)}, NeighborLimits{Soft: 8192, Hard: 1024}, []string{
			"sysctl -w net.ipv6.neigh.default.gc_thresh3=2048",
		}},
	} {
		var got []string
		limits := func(table.Family) NeighborLimits { return tt.limits }
		for _, neighbors := range threeCards().neighborTables(&config.Config{Virtuals: tt.virtuals}, limits) {
			for _, s := range neighbors.Settings() {
				got = append(got, s.String())
			}
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}
