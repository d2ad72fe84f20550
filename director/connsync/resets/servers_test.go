package resets

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

var (
	at     = netip.MustParseAddrPort
	client = at("198.51.100.1:4000")
)

// fileWith returns a cluster's configuration with the VIP 192.0.2.10, and a virtual service for each line of keys.
func fileWith(t *testing.T, virtuals ...string) *config.Config {
	t.Helper()
	text := `cluster = { name = "lb1", listen = "192.0.2.3:7946", join = ["192.0.2.4:7946"], insecure = true }
		vip = [{ address = "192.0.2.10" }]
		virtual = [`
	for _, keys := range virtuals {
		text += `{ check.type = "on", ` + keys + " },\n"
	}
	cfg, _, err := config.Parse("f", []byte(text+"]"))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

const (
	nat    = `forward = "nat", `
	web    = nat + `address = "192.0.2.10:80", real = ["10.0.0.1:8080"]`
	web6   = nat + `address = "[2001:db8::10]:80", real = ["[fd00::1]:8080"]`
	marked = nat + `fwmark = 7, real = ["10.0.0.1"], `
)

func TestConnectionsOfReset(t *testing.T) {
	type list = []string
	for _, c := range []struct {
		name     string
		virtuals list
		from     string
		want     string
	}{
		{"another port", list{web}, "10.0.0.1:8080", "[192.0.2.10:80]"},
		{"IPv6", list{web, web6}, "[fd00::1]:8080", "[[2001:db8::10]:80]"},
		{"another program on the server", list{web}, "10.0.0.1:22", "[]"},
		{"a client's reset", list{web}, "198.51.100.2:8080", "[]"},
		{
			"two services",
			list{web, nat + `address = "192.0.2.10:81", real = ["10.0.0.1:8080"]`},
			"10.0.0.1:8080", "[192.0.2.10:80 192.0.2.10:81]",
		},
		{"the fallback", list{web + `, fallback.address = "10.0.0.9:80"`}, "10.0.0.9:80", "[192.0.2.10:80]"},
		{"dr", list{`address = "192.0.2.10:80", real = ["10.0.0.1"]`}, "10.0.0.1:80", "[]"},
		{"snat", list{web + ", snat = true"}, "10.0.0.1:8080", "[]"},
		{"UDP", list{web + `, protocol = "udp"`}, "10.0.0.1:8080", "[]"},
		{"a mark with two ports", list{marked + `address = "192.0.2.10:80,443"`}, "10.0.0.1:443", "[192.0.2.10:443]"},
		{"a mark with a range", list{marked + `address = "192.0.2.10:8000-8100"`}, "10.0.0.1:8001", "[192.0.2.10:8001]"},
		{"a mark with another port", list{web + ", fwmark = 7"}, "10.0.0.1:8080", "[192.0.2.10:80]"},
		{"a mark by hand", list{marked + `family = "ipv4"`, web6}, "10.0.0.1:25", "[192.0.2.10:25]"},
		{
			"FTP's control connection",
			list{nat + `address = "192.0.2.10:21", persistence = "5m", real = ["10.0.0.1"]`},
			"10.0.0.1:21", "[192.0.2.10:21]",
		},
		{
			"FTP's data connection",
			list{nat + `address = "192.0.2.10:21", persistence = "5m", real = ["10.0.0.1"]`},
			"10.0.0.1:5000", "[192.0.2.10:5000]",
		},
	} {
		var got []netip.AddrPort
		reset := packet.Header{From: at(c.from), To: client}
		for _, conn := range serversOf(fileWith(t, c.virtuals...)).appendConns(nil, reset) {
			got = append(got, conn.Virtual)
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: got %v, want %s", c.name, got, c.want)
		}
	}
}

func TestWhichSocketsAreOpen(t *testing.T) {
	r := New(nil)
	for _, step := range []struct {
		name string
		cfg  *config.Config
		want []table.Family
	}{
		{"dr", fileWith(t, `address = "192.0.2.10:80", real = ["10.0.0.1"]`), nil},
		{"snat", fileWith(t, web+", snat = true"), nil},
		{"nat", fileWith(t, web), []table.Family{table.IPv4}},
		{"both IP versions", fileWith(t, web, web6), []table.Family{table.IPv4, table.IPv6}},
		{"a standby", nil, nil},
	} {
		r.Follow(step.cfg)
		if got := slices.Sorted(slices.Values(r.servers.Load().families())); !slices.Equal(got, step.want) {
			t.Errorf("%s: got %v, want %v", step.name, got, step.want)
		}
	}
}
