package ipvsadm

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert"
)

func imported(t *testing.T, rules string) (toml, lost string) {
	t.Helper()
	hosts := map[string]string{"web false": "10.0.0.1", "web true": "2001:db8::1", "six true": "2001:db8::10"}
	r := Convert([]convert.File{{Name: "x", Data: []byte(rules)}}, convert.Options{Host: func(name string, v6 bool) (netip.Addr, error) {
		if a, ok := hosts[fmt.Sprint(name, " ", v6)]; ok {
			return netip.MustParseAddr(a), nil
		}
		return netip.Addr{}, errors.New("no such host")
	}})
	if _, _, err := config.Parse("out", r.TOML()); err != nil {
		t.Errorf("%v in\n%s\nfrom\n%s", err, r.TOML(), rules)
	}
	for _, n := range r.Notes {
		if n.Dropped {
			lost += n.String() + "\n"
		}
	}
	return strings.Join(strings.Fields(string(r.TOML())), " "), lost
}

const (
	service80 = "-A -t 192.0.2.1:80\n"
	server80  = "-a -t 192.0.2.1:80 -r 10.0.0.1:80"
)

var examples = []struct{ rules, has, lacks, lost string }{
	{rules: service80 + server80, has: `scheduler = "wlc" forward = "dr" [virtual.check] type = "on"`},
	{rules: service80 + server80, has: `[[virtual.real]] address = "10.0.0.1" weight = 1`},
	{rules: "-A -t six:https\n-a -t six:https -r web:http-alt -m", has: `address = "[2001:db8::1]:8080"`},
	{
		rules: "/sbin/ipvsadm --add-service --udp-service=192.0.2.1:domain -p -srr # dns",
		has:   `# dns protocol = "udp" scheduler = "rr" persistence = "6m"`,
	},
	{rules: service80 + server80 + "80 -g -x 9 -y 3", has: `address = "10.0.0.1" weight = 1 upper_threshold = 9 lower_threshold = 3`},
	{rules: service80 + server80 + "\n-e" + server80[2:] + " -w 7", has: "weight = 7"},
	{rules: service80 + server80 + "\n-d" + server80[2:], lacks: "virtual.real"},
	{rules: service80 + "-C\n-A -f 3 -6", has: `fwmark = 3 family = "ipv6"`, lacks: "192.0.2.1"},
	{rules: service80 + "-D" + service80[2:], lacks: "virtual"},
	{rules: "--set 900 0 30", has: `[ipvs] tcp_timeout = "15m" udp_timeout = "30s"`},
	{rules: server80, lost: "x:1: no line above adds its virtual service"},
	{rules: service80 + service80, lost: "x:2: line 1 has added"},
	{rules: service80 + server80 + " -w 70000", has: "weight = 65535", lost: "x:2: --weight: 70000 is more"},
	{rules: service80 + server80 + " -z", lacks: "virtual.real", lost: `x:2: "-z" is not known`},
	{rules: service80 + "-a -t 192.0.2.1:80 -r gone:http", lost: `x:2: "gone" can't be resolved`},
	{rules: "-A -t 192.0.2.1:0", has: "# [[virtual]]", lost: "x:1: address: "},
	{rules: "--start-daemon master", lost: "x:1: with a [cluster], ipvsd runs connection sync"},
}

func TestConvert(t *testing.T) {
	for _, c := range examples {
		toml, lost := imported(t, c.rules)
		if !strings.Contains(toml, c.has) || c.lacks != "" && strings.Contains(toml, c.lacks) ||
			!strings.HasPrefix(lost, c.lost) || c.lost == "" && lost != "" {
			t.Errorf("%+v:\n%s\n%s", c, toml, lost)
		}
	}
}

// FuzzConvert: nothing panics, and every output is valid.
func FuzzConvert(f *testing.F) {
	for _, c := range examples {
		f.Add(c.rules)
	}
	f.Fuzz(func(t *testing.T, rules string) { imported(t, rules) })
}
