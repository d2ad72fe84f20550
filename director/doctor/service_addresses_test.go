package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

func parseFile(t *testing.T, text string) *config.Config {
	t.Helper()
	cfg, _, err := config.Parse("f", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func serviceAt(address, forward, server string) string {
	return fmt.Sprintf("[[virtual]]\naddress = %q\nforward = %q\nreal = [%q]\n", address, forward, server)
}

func TestMethodInCureOfRealServer(t *testing.T) {
	const server = "192.0.2.21"
	for _, c := range []struct{ name, file, want string }{
		{"tun", serviceAt("192.0.2.10:80", "tun", server), " --method tun"},
		{"tun for another VIP", serviceAt("192.0.2.11:80", "tun", server), ""},
		{"tun for another server", serviceAt("192.0.2.10:80", "tun", "192.0.2.22"), ""},
		{
			"tun for the second port",
			serviceAt("192.0.2.10:80", "dr", server) + serviceAt("192.0.2.10:443", "tun", server), " --method tun",
		},
	} {
		f := Facts{Config: parseFile(t, c.file)}
		if got := f.methodFlag(netip.MustParseAddr("192.0.2.10"), []string{server}); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestCureForIPv6NamesVIPWithNAT(t *testing.T) {
	f := Facts{Config: parseFile(t, serviceAt("192.0.2.10:80", "nat", "10.0.0.11")+
		serviceAt("[2001:db8::10]:80", "dr", "2001:db8::21")+
		serviceAt("[2001:db8::11]:80", "nat", "2001:db8:1::21"))}
	if got, want := f.natVIP6(), "2001:db8::11"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestDirectorAsRealServerNeedsVIPOnLoopback(t *testing.T) {
	self := netip.MustParseAddr("192.0.2.1")
	onLoopback := vip.Held{Addr: netip.PrefixFrom(vip4, 32), Interface: "lo", Loopback: true}
	for _, c := range []struct {
		name   string
		change func(*Facts)
		want   []string // the objects of the findings
	}{
		{"lo lacks it", func(*Facts) {}, []string{vip4.String()}},
		{"lo has it", func(f *Facts) { f.Net.Held = append(f.Net.Held, onLoopback) }, nil},
		{"a hand-written mark", func(f *Facts) { f.Config.Virtuals[0].Service.ServiceKey = mark1 }, nil},
		{"nat", func(f *Facts) { f.withReal(self, table.NAT, Route{}) }, []string{self.String()}},
	} {
		f := healthy()
		f.withCluster()
		f.withReal(self, table.DR, Route{})
		c.change(f)
		var got []string
		for _, x := range directorIsReal(f) {
			got = append(got, x.Object)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func TestDirectorIsActiveOnlyWithTheVIPThatItAdded(t *testing.T) {
	for _, c := range []struct {
		name string
		held vip.Held
		want bool
	}{
		{"the VIP", vip.Held{Addr: netip.PrefixFrom(vip4, 32), Managed: true}, true},
		{"the VIP on lo", vip.Held{Addr: netip.PrefixFrom(vip4, 32), Loopback: true}, false},
		{"another VIP", vip.Held{Addr: netip.PrefixFrom(vip4.Next(), 32), Managed: true}, false},
	} {
		f := healthy()
		f.Net.Held = append(f.Net.Held, c.held)
		if got := f.isActiveFor(f.Config.Virtuals[0]); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}

func TestOnlyNATAtTheVIPNeedsRouteToClients(t *testing.T) {
	const mark = "[[virtual]]\nfwmark = 1\nfamily = 'ipv4'\nforward = 'nat'\ncheck.port = 80\nreal = ['10.0.0.11']\n"
	nat, dr := serviceAt(vip4.String()+":80", "nat", "10.0.0.11"), serviceAt(vip4.String()+":25", "dr", "192.0.2.21")
	for file, want := range map[string]int{nat + dr: 1, mark + dr: 0} {
		f := healthy()
		f.Config, f.missing.cutOff = parseFile(t, file), []netip.Addr{vip4}
		if got := clientRoutes(f); len(got) != want {
			t.Errorf("%s\ngot %v, want %d findings", file, got, want)
		}
	}
}
