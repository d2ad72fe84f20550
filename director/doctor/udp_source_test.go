package doctor

import (
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
)

func TestUDPServers(t *testing.T) {
	const (
		udp = "protocol = \"udp\"\n"
		one = "real = [\"192.0.2.11\"]\n"
		dns = `check = { type = "dns", request = "example.org" }` + "\n"
		gre = `real = [{ address = "192.0.2.11", forward = "tun", tunnel.type = "gre" }]`
	)
	for _, tt := range []struct {
		name, keys string
		asked      bool
	}{
		{"dr", udp + one + dns, true},
		{"tun", udp + one + dns + `forward = "tun"`, true},
		{"the second check", udp + one + `check = [{ type = "ping" }, { type = "udp", send = "a", expect = "b" }]`, true},
		{"nat", udp + one + dns + `forward = "nat"`, false},
		{"TCP", one + dns, false},
		{"weight 0", udp + dns + `real = [{ address = "192.0.2.11", weight = 0 }]`, false},
		{"no request is known", udp + one, false},
		{"the request is for another port", udp + one + `check = { type = "dns", request = "example.org", port = 5353 }`, false},
		{"the check sees it itself", udp + one + `check = { type = "dns", request = "example.org", path = "vip" }`, false},
		{"a secret in a file", udp + one + `check = { type = "radius", login = "a", password_file = "/b", secret_file = "/c" }`, false},
		{"only a secret in a file", udp + one + `check = { type = "radius", secret_file = "/c" }`, false},
		{"a GRE tunnel", udp + dns + gre, false},
		{"a tunnel to IPv6", udp + dns + "forward = 'tun'\nreal = ['2001:db8::11']", false},
		{"the server is the VIP", udp + dns + "real = ['192.0.2.10']", false},
	} {
		cfg, _, err := config.Parse("ipvsd.toml", []byte("[[virtual]]\naddress = \"192.0.2.10:53\"\n"+tt.keys))
		if err != nil {
			t.Errorf("%s: %v", tt.name, err)
		} else if got := udpServers(cfg); (len(got) == 1) != tt.asked {
			t.Errorf("%s: got %v", tt.name, got)
		}
	}
}

func TestQUICServers(t *testing.T) {
	const both, https = "protocol = ['tcp', 'udp']\n", "address = '192.0.2.10:443'\n"
	for keys, want := range map[string]string{
		both + https: quicRequest,
		both + https + "check = { type = 'https' }": quicRequest,
		both + https + "forward = 'nat'":            "",
		both + "address = '192.0.2.10:444'":         "",
		https + "protocol = 'udp'":                  "",
	} {
		cfg, _, err := config.Parse("ipvsd.toml", []byte("[[virtual]]\nreal = ['192.0.2.11']\n"+keys))
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, s := range udpServers(cfg) {
			got += s.check.Send
		}
		if got != want {
			t.Errorf("%q: the requests are %.40q, want %.40q", keys, got, want)
		}
	}
}

func TestQUICServerAtTheVIPIsNotAsked(t *testing.T) {
	const file = "[[virtual]]\naddress = '192.0.2.10:443'\nprotocol = ['tcp', 'udp']\nreal = ['192.0.2.10']"
	if got := udpServers(parseFile(t, file)); len(got) != 0 {
		t.Errorf("got %v, want none", got)
	}
}
