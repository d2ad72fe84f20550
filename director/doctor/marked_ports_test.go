package doctor

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

func parseMarked(t *testing.T, keys string) *config.Config {
	t.Helper()
	cfg, _, err := config.Parse("f", []byte(`virtual = [{ fwmark = 1, real = ["10.0.0.1"], `+keys+` }]`))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestOtherHolderOfMarkedPorts(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	port := server.Addr().(*net.TCPAddr).Port
	for vip, wantRefusal := range map[string]bool{"127.0.0.1": false, "127.0.0.2": true} {
		addr := netip.MustParseAddr(vip)
		f := Facts{Config: parseMarked(t, fmt.Sprintf(`address = "%s:%d"`, vip, port))}
		f.Answers = []ARPReply{{Addr: addr, MACs: []MAC{{2}}}}
		if f.tryOtherHolders(t.Context()); f.refusing[addr] != wantRefusal {
			t.Errorf("%s refuses: %t, want %t", vip, f.refusing[addr], wantRefusal)
		}
	}
}

func TestKubeProxySparesMarkedPorts(t *testing.T) {
	elsewhere := kubeProxyFacts{Excluded: []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}}
	if !elsewhere.spares(parseMarked(t, `address = "192.0.2.10:80"`)) {
		t.Error("got a conflict, but kube-proxy can't delete a firewall mark")
	}
}

func TestUDPServersOfMarkedPorts(t *testing.T) {
	for keys, want := range map[string]string{
		`address = "192.0.2.10:53,853", protocol = ["tcp", "udp"], check = { type = "dns", request = "a" }`: "[10.0.0.1:53]",
		`address = "192.0.2.10:80,443", protocol = ["tcp", "udp"]`:                                          "[10.0.0.1:443]",
		`address = "192.0.2.10:443", protocol = "udp"`:                                                      "[]",
	} {
		var got []string
		for _, s := range udpServers(parseMarked(t, keys)) {
			got = append(got, s.check.Target.String())
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s: got %v, want %s", keys, got, want)
		}
	}
}

func TestPassiveFTPOfMarkedPorts(t *testing.T) {
	const ftp = `address = "192.0.2.10:21,50000-59999", forward = "nat"`
	const sticky = ftp + `, persistence = "5m"`
	for _, c := range []struct {
		keys      string
		announces announced
		module    []uint16
		want      string
	}{
		{sticky, announcesItself, nil, "pasv_address=192.0.2.10"},
		{sticky, announcesOther, nil, ""},
		{sticky, announcesOther, []uint16{21}, "remove pasv_address"},
		{sticky, announcesItself, []uint16{21}, ""},
		{ftp, announcesItself, nil, ""}, // the file has a warning
	} {
		f := Facts{Config: parseMarked(t, c.keys)}
		f.ftp = ftpFacts{services: f.Config.FTPServices(), ports: c.module}
		f.ftp.announces = map[table.ServiceKey]announced{table.ByMark(table.IPv4, 1): c.announces}
		got := ""
		for _, x := range passiveFTP(&f) {
			got += x.Fix
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
