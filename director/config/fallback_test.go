package config

import (
	"fmt"
	"testing"

	"github.com/ipvsd/ipvsd/director/table"
)

func TestMethodOfFallback(t *testing.T) {
	const (
		v4, v6  = "address = '192.0.2.10:80'\n", "address = '[2001:db8::10]:80'\n"
		mark    = "fwmark = 1\nfamily = 'ipv4'\ncheck = { port = 80 }\n"
		nat     = "forward = 'nat'\n"
		plain   = "real = ['10.0.0.1']\n"
		eachNAT = "real = [{ address = '10.0.0.1', forward = 'nat' }]\n"
		eachDR  = "real = [{ address = '10.0.0.1', forward = 'dr' }]\n"
		oneNAT  = "real = ['10.0.0.1', { address = '10.0.0.2', forward = 'nat' }]\n"
		oneDR   = "real = ['10.0.0.1', { address = '10.0.0.2', forward = 'dr' }]\n"
		sorry   = "address = '10.0.0.9'"
	)
	for _, tt := range []struct {
		name, service, fallback string
		want                    table.Forward
	}{
		{"dr", v4 + plain, sorry, table.DR},
		{"tun", v4 + "forward = 'tun'\n" + plain, sorry, table.DR},
		{"nat", v4 + nat + plain, sorry, table.NAT},
		{"snat", v4 + nat + "snat = true\n" + plain, sorry, table.NAT},
		{"another port", v4 + nat + plain, "address = '10.0.0.9:8080'", table.NAT},
		{"IPv6", v6 + nat + "real = ['fd00::1']\n", "address = 'fd00::9'", table.NAT},
		{"a firewall mark", mark + nat + plain, sorry, table.NAT},
		{"nat, and no server in the file", v4 + nat, sorry, table.NAT},
		{"dr, and no server in the file", v4, sorry, table.DR},
		{"each server says nat", v4 + eachNAT, sorry, table.NAT},
		{"each server says dr", v4 + nat + eachDR, sorry, table.DR},
		{"one server says nat", v4 + oneNAT, sorry, table.DR},
		{"one server says dr", v4 + nat + oneDR, sorry, table.NAT},
		{"it says dr", v4 + nat + plain, sorry + ", forward = 'dr'", table.DR},
		{"loopback", v4 + nat + plain, "address = '127.0.0.1'", table.DR},
		{"loopback of IPv6", v6 + nat + "real = ['fd00::1']\n", "address = '::1'", table.DR},
		{"the VIP", v4 + nat + plain, "address = '192.0.2.10'", table.DR},
		{"the VIP beside a mark", v4 + "fwmark = 1\n" + nat + plain, "address = '192.0.2.10'", table.DR},
		{"a [[vip]]", mark + nat + plain, "address = '192.0.2.20'", table.DR},
		{"a real server with nat", v4 + nat + oneDR, "address = '10.0.0.1'", table.NAT},
		{"a real server with dr", v4 + nat + oneDR, "address = '10.0.0.2'", table.DR},
	} {
		file := fmt.Sprintf("[[vip]]\naddress = '192.0.2.20'\n[[virtual]]\n%sfallback = { %s }\n", tt.service, tt.fallback)
		cfg, _, err := Parse("ipvsd.toml", []byte(file))
		if err != nil {
			t.Errorf("%s: %v", tt.name, err)
		} else if got := cfg.Virtuals[0].Fallback.Forward; got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}
