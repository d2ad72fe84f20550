package doctor

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// TestRealsInVRFs: the virtual address is on eth0 in the VRF blue, and eth1 is in the default VRF.
func TestRealsInVRFs(t *testing.T) {
	blue := host.VRF{Name: "blue", Table: 10}
	eth0, eth1, device := vip.Link{Name: "eth0", VRF: blue}, vip.Link{Name: "eth1"}, vip.Link{Name: "blue", VRF: blue}
	far := netip.MustParseAddr("203.0.113.7")
	for _, tt := range []struct {
		name    string
		real    netip.Addr
		forward table.Forward
		route   ipvsRoute
		rule    string
	}{
		{"with the rule", drReal, table.DR, ipvsRoute{link: eth0}, ""},
		{"the default route of another VRF", drReal, table.DR, ipvsRoute{link: eth1, gateway: true}, "192.0.2.0/24 lookup 10"},
		{"dr through the VRF's device", drReal, table.DR, ipvsRoute{link: device}, "192.0.2.0/24 lookup 10"},
		{"nat through the VRF's device", drReal, table.NAT, ipvsRoute{link: device}, ""},
		{"on a link of the default VRF", inside, table.DR, ipvsRoute{link: eth1}, ""},
		{"behind a router", far, table.NAT, ipvsRoute{link: eth1, gateway: true}, "203.0.113.7/32 lookup 10"},
		{"a tunnel through the default VRF", far, table.Tun, ipvsRoute{link: eth1, gateway: true}, ""},
		{"this machine", netip.MustParseAddr("127.0.0.1"), table.DR, ipvsRoute{local: true}, ""},
	} {
		f := healthy()
		f.Net.Links[1].VRF = blue
		f.withReal(tt.real, tt.forward, Route{})
		f.ipvsRoutes = map[netip.Addr]ipvsRoute{tt.real: tt.route}
		f.findInterfaces()
		got := ""
		for _, x := range realsInVRFs(f) {
			got += strings.TrimPrefix(x.Fix, "ip rule add pref 2000 iif lo to ")
		}
		if got != tt.rule {
			t.Errorf("%s: rule to %q, want %q", tt.name, got, tt.rule)
		}
	}
}

// TestVRFOfClients: eth0 is in the VRF blue, and the real server is behind a router of the default VRF.
func TestVRFOfClients(t *testing.T) {
	far, inDefault := netip.MustParseAddr("203.0.113.7"), netip.MustParseAddr("10.0.0.10")
	for _, c := range []struct {
		name      string
		mark      bool
		addresses []netip.Addr
		want      int
	}{
		{"the service's own VIP counts", false, []netip.Addr{inDefault, vip4}, 1},
		{"for a mark, the first VIP counts", true, []netip.Addr{vip4, inDefault}, 1},
		{"a mark without any VIP", true, nil, 0},
	} {
		f := healthy()
		f.Net.Links[1].VRF = host.VRF{Name: "blue", Table: 10}
		f.withReal(far, table.NAT, Route{})
		f.ipvsRoutes = map[netip.Addr]ipvsRoute{far: {link: vip.Link{Name: "eth1"}, gateway: true}}
		f.addresses, f.places = c.addresses, map[netip.Addr]string{vip4: "eth0", inDefault: "eth1"}
		if c.mark {
			f.Config.Virtuals[0].Service.ServiceKey = mark1
		}
		if got := realsInVRFs(f); len(got) != c.want {
			t.Errorf("%s: got %v, want %d findings", c.name, got, c.want)
		}
	}
}
