package doctor

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/firewall"
	"github.com/ipvsd/ipvsd/director/member/ability"
	"github.com/ipvsd/ipvsd/realserver/host"
)

func TestObstacles(t *testing.T) {
	const (
		cluster = "[cluster]\nname = \"lb1\"\nlisten = \"127.0.0.1:7946\"\ninsecure = true\ninterface = \"eth0\"\n"
		dr      = "[[virtual]]\nname = \"web\"\naddress = \"192.0.2.10:80\"\nreal = [{ address = \"10.0.0.11\" }]\n"
		nat     = dr + "forward = \"nat\"\n"
		address = "[[vip]]\naddress = \"192.0.2.10\"\n"
		hook    = "[cluster.hooks]\nactive = [\"/bin/true\"]\n"
	)
	for _, c := range []struct {
		file, back, sysctls string
		policy              bool
		firewall            []firewall.Problem
		level               core.Level
		why                 string
	}{
		{file: nat, back: "eth0"},
		{file: nat, back: "eth1"},
		{file: dr},
		{file: nat, level: core.ServesNeighbors, why: "no default route"},
		{file: address, level: core.ServesNeighbors, why: "no default route"},
		{file: dr, sysctls: "conf/eth0/rp_filter=2", level: core.ServesNeighbors, why: "no default route"},
		{file: nat + hook, level: core.ServesAll, why: "unless the hook"},
		{file: nat, policy: true},
		{file: nat + address + "routes = [\"default via 192.0.2.1\"]\n"},
		{file: dr, back: "eth1", sysctls: "conf/all/rp_filter=1", level: core.ServesNeighbors, why: "rp_filter is strict on eth0"},
		{file: dr, back: "eth1", sysctls: "conf/all/rp_filter=1 conf/eth0/rp_filter=2"},
		{file: dr, back: "eth0", sysctls: "conf/all/rp_filter=1"},
		{file: dr + address + "interface = \"lo\"\n", back: "eth0", sysctls: "conf/all/rp_filter=1"},
		{file: nat, back: "eth0", sysctls: "conf/eth0/forwarding=0 conf/eth1/forwarding=0", level: core.ServesNobody, why: "forwarding is off"},
		{file: nat, back: "eth0", sysctls: "conf/eth0/forwarding=0 conf/eth1/forwarding=1"},
		{file: dr, back: "eth0", sysctls: "conf/eth0/forwarding=0 conf/eth1/forwarding=0"},
		{file: nat + "snat = true\n", back: "eth0", sysctls: "vs/conntrack=0", level: core.ServesNobody, why: "snat needs 1"},
		{file: nat, back: "eth0", sysctls: "vs/conntrack=0"},
		{file: dr, firewall: []firewall.Problem{{Kind: firewall.Closed, Object: "web", Reason: "it drops"}}, level: core.ServesNobody, why: "it drops"},
		{file: dr, firewall: []firewall.Problem{{Kind: firewall.Limited, Object: "web", Reason: "it drops"}}},
		{file: dr, firewall: []firewall.Problem{{Kind: firewall.Closed, Object: "port 7946", Reason: "it drops"}}},
	} {
		cfg, _, err := config.Parse("test.toml", []byte(cluster+c.file))
		if err != nil {
			t.Fatal(err)
		}
		f := &Facts{Config: cfg, Firewall: c.firewall, Sysctls: map[host.Sysctl]string{}}
		f.Net.Links = []vip.Link{{Name: "lo", Loopback: true}, {Name: "eth0"}, {Name: "eth1"}}
		for setting := range strings.FieldsSeq(c.sysctls) {
			key, value, _ := strings.Cut(setting, "=")
			f.Sysctls[host.Sysctl("net/ipv4/"+key)] = value
		}
		f.findInterfaces()
		found := ability.Obstacles{}
		f.obstaclesOfServices(found)
		f.obstaclesOfRoutes(clientRouteFacts{via: map[netip.Addr]string{netip.MustParseAddr("192.0.2.10"): c.back}, policy: c.policy}, found)
		var got ability.Obstacle
		for _, got = range found {
		}
		if len(found) > 1 || got.Level != c.level || !strings.Contains(got.Why, c.why) {
			t.Errorf("%+v: %v", c, found)
		}
	}
}
