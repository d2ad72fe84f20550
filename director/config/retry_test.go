package config

import (
	"fmt"
	"strings"
	"testing"
)

const (
	retryHead = "[[virtual]]\nretry = true\n"
	retryNAT  = "forward = \"nat\"\nreal = [\"10.0.0.1\"]\n"
	retryPort = "address = \"192.0.2.10:80\"\n"
)

func TestRetryRefuses(t *testing.T) {
	const names = `bypass the director; leave it out, and run "ipvsd realserver setup --retry PORTS"`
	const ping = "check = { type = \"ping\" }\n"
	for keys, want := range map[string]string{
		retryPort + `real = ["10.0.0.1"]`:                                                      `"dr" the replies of real servers ` + names,
		retryPort + "forward = \"tun\"\nreal = [\"10.0.0.1\"]":                                 `"tun" the replies of real servers ` + names,
		retryPort + `discover = { dns = "web.example.org" }`:                                   names,
		retryPort + "forward = \"nat\"\nreal = [{ address = \"10.0.0.1\", forward = \"dr\" }]": "the real server in line 5 " + names,
		retryPort + `real = [{ address = "10.0.0.1", forward = "nat" }]`:                       `added later would get forward = "dr"`,
		retryPort + retryNAT + `protocol = "udp"`:                                              "only for tcp, and this service is udp",
		retryPort + retryNAT + ping + `protocol = ["sctp", "udp"]`:                             "only for tcp, and this service is sctp",
		retryNAT + ping + "fwmark = 1\nfamily = \"ipv4\"":                                      "replies have no firewall mark",
		retryNAT + ping + "address = \"192.0.2.10:0\"\npersistence = \"5m\"":                   "with all ports",
	} {
		_, _, err := Parse("ipvsd.toml", []byte(retryHead+keys))
		if got := fmt.Sprint(err); !strings.HasPrefix(got, "ipvsd.toml:2: retry: ") || !strings.Contains(got, want) {
			t.Errorf("%s\ngot %v, want an error in line 2 with %q", keys, err, want)
		}
	}
}

func TestRetryAccepts(t *testing.T) {
	for keys, want := range map[string]string{
		retryPort:                                          "[true]",
		`address = "192.0.2.10:80,443"`:                    "[true true]",
		retryPort + `protocol = ["udp", "tcp"]`:            "[false true]",
		retryPort + `fallback = { address = "127.0.0.1" }`: "[true]",
	} {
		cfg, _, err := Parse("ipvsd.toml", []byte(retryHead+retryNAT+keys))
		if err != nil {
			t.Fatalf("%s\n%v", keys, err)
		}
		var got []bool
		for _, v := range cfg.Virtuals {
			got = append(got, v.Retry)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s\ngot retry %v, want %s", keys, got, want)
		}
	}
}

func TestRetryLimit(t *testing.T) {
	const most = retryHead + retryNAT + "address = \"192.0.2.10:1001-2000\"\n"
	for more, want := range map[string]string{
		"[[virtual]]\n" + retryNAT + retryPort: "<nil>",
		retryHead + retryNAT + retryPort:       "ipvsd.toml:7: retry: more than 1,000 addresses and ports",
	} {
		_, _, err := Parse("ipvsd.toml", []byte(most+more))
		if !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%s\ngot %v, want %s", more, err, want)
		}
	}
}
