package config

import (
	"testing"
)

const byNAT = `forward = "nat"`

func TestFTPServices(t *testing.T) {
	const ftp, checkFTP = "192.0.2.10:21", "check.port = 21"
	const markForIPv6 = "[[virtual]]\nfwmark = 3\nfamily = 'ipv6'\nforward = 'tun'\ncheck.port = 21\n" + twoServers
	const direct, nat = "192.0.2.10:21 direct", "192.0.2.10:2121 nat"
	for _, c := range []struct{ name, file, want string }{
		{"dr", virtualAt(ftp), direct},
		{"tun", virtualAt(ftp, `forward = "tun"`), direct},
		{"another port", virtualAt("192.0.2.10:2121", byNAT, `real = ["10.0.0.1:21"]`, `check.type = "ftp"`), nat},
		{
			"another port, checked through the VIP",
			virtualAt("192.0.2.10:2121", byNAT, `real = ["10.0.0.1:21"]`, `check = { type = "ftp", path = "vip" }`),
			nat,
		},
		{
			"the check is for another program",
			virtualAt("192.0.2.10:2121", byNAT, `real = ["10.0.0.1:80"]`, `check = { type = "ftp", port = 2121 }`), "",
		},
		{
			"the check is for another program, through the VIP",
			virtualAt("192.0.2.10:80", `check = { type = "ftp", port = 21, path = "vip" }`), "",
		},
		{"data on a high port", virtualAt(ftp) + virtualAt("192.0.2.10:50000", checkFTP), ""},
		{"data on all ports", virtualAt(ftp) + virtualAt("192.0.2.10:0", sticky, checkFTP), ""},
		{"data by a mark", virtualAt(ftp) + handMarkedFTP, ""},
		{"a high port of UDP", virtualAt(ftp) + virtualAt("192.0.2.10:50000", `protocol = "udp"`, checkFTP), direct},
		{"a high port of another VIP", virtualAt(ftp) + virtualAt("192.0.2.11:50000", checkFTP), direct},
		{"a mark for IPv6", virtualAt(ftp) + markForIPv6, direct},
	} {
		cfg, _, err := Parse("f", []byte(c.file))
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		got := ""
		for _, s := range cfg.FTPServices() {
			got += s.Control.String()
			if s.Direct {
				got += " direct"
			}
			if s.NAT {
				got += " nat"
			}
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestServicesThatTheFTPModuleMayBreak(t *testing.T) {
	for file, want := range map[string]bool{
		markedAt("192.0.2.10:21,50000-59999", byNAT, sticky):       true,
		markedAt("192.0.2.10:80,443", byNAT, sticky):               false,
		virtualAt("192.0.2.10:0", byNAT, sticky, "check.port = 8"): true,
		handMarkedFTP + "\n" + byNAT:                               true,
	} {
		cfg, _ := mustParse(t, file)
		if got := len(cfg.FTPWithoutModule()) > 0; got != want {
			t.Errorf("%s\ngot %t, want %t", file, got, want)
		}
	}
}
