package failover

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestVIPBringsPathToServers has directors that reach the real server only while they have the VIP that is its gateway.
func TestVIPBringsPathToServers(t *testing.T) {
	for _, tt := range []struct{ name, vip, server, gateway, keys string }{
		{"IPv4", farm.VIP4 + ":80", "10.7.0.11/24", "10.7.0.1", `address = "10.7.0.1/24"`},
		{"IPv6", "[" + farm.VIP6 + "]:80", "fd07::11/64", "fd07::1", `address = "fd07::1/64"`},
		{"route", farm.VIP4 + ":80", "10.7.0.11/24", "10.7.0.1", "address = '10.7.0.1'\nroutes = ['10.7.0.0/24 dev eth1']"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := farm.ClusterOf(farm.New(t, 0), 2)
			c.Net.Bridge("inner")
			server := c.Net.Bare("web1").Attach("inner", "eth0", tt.server)
			server.Run("ip", "route", "add", "default", "via", tt.gateway)
			server.Web(":80", "web1")
			for _, d := range c.Directors {
				d.Host.Attach("inner", "eth1")
			}
			real := netip.AddrPortFrom(netip.MustParsePrefix(tt.server).Addr(), 80).String()
			c.StartServices(fmt.Sprintf(`[[vip]]
address = %q
[[vip]]
interface = "eth1"
%s
[[virtual]]
name = "web"
address = %q
forward = "nat"
real = [%q]
check = { interval = "10m" }
`, farm.VIP4, tt.keys, tt.vip, real))
			c.Directors[0].AwaitState("web", real, status.StateUp)
			c.Directors[1].AwaitState("web", real, status.StateDown)

			c.Directors[0].PowerOff()
			lab.Eventually(t, "the standby has the VIP", c.Directors[1].HoldsVIP)
			lab.Within(t, time.Second, "a client is served", func() bool {
				_, err := c.Client.Get("http://"+tt.vip+"/", 200*time.Millisecond)
				return err == nil
			})
		})
	}
}
