package monitoring

import (
	"net"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestPortAtVIPs asks a port for all addresses at each kind of address that a director can have.
func TestPortAtVIPs(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.Host.AddAddr("eth0", "192.168.0.104/24")
	f.Host.AddAddr("eth0", "192.168.0.106/24")
	f.Host.AddAddr("eth0", "fd00::106/64")
	f.Host.AddAddr("lo", "192.168.0.107/32")
	addresses := []struct{ what, addr, metrics string }{
		{"a VIP that ipvsd adds", farm.VIP4, "403"},
		{"a VIP that ipvsd adds", farm.VIP6, "403"},
		{"a VIP of another program", "192.168.0.106", "403"},
		{"a VIP of another program", "fd00::106", "403"},
		{"a VIP on lo", "192.168.0.107", "403"},
		{"the own address with a virtual service", "192.168.0.103", "200"},
		{"the own address with a virtual service", "fd00::103", "200"},
	}
	file := "[http]\nlisten = \":9117\"\n"
	for _, a := range addresses {
		file += "[[virtual]]\naddress = \"" + net.JoinHostPort(a.addr, "80") + "\"\n"
		file += "real = [\"" + f.Node(0, net.ParseIP(a.addr).To4() == nil) + "\"]\n"
	}
	f.StartReady(file)
	answer := func(addr, path string) string {
		code, _ := f.Client.Try("curl", "-gsm5", "-o", "/dev/null", "-w", "%{http_code}", "http://"+net.JoinHostPort(addr, "9117")+path)
		return code
	}
	for _, a := range addresses {
		lab.Eventually(t, "/healthz answers at "+a.addr, func() bool { return answer(a.addr, "/healthz") == "200" })
		if got := answer(a.addr, "/metrics"); got != a.metrics {
			t.Errorf("/metrics at %s, %s: got status %s, want %s", a.addr, a.what, got, a.metrics)
		}
	}
	if got := answer("192.168.0.104", "/metrics"); got != "200" {
		t.Errorf("/metrics at a second address without a virtual service: got status %s, want 200", got)
	}
}

// TestPortAtMarkedVIP has a firewall mark for IPv4, so the file doesn't name the VIP.
func TestPortAtMarkedVIP(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.Host.AddAddr("eth0", farm.VIP4+"/24")
	f.Host.AddAddr("eth0", "fd00::106/64")
	f.Host.AddAddr("lo", "192.168.0.107/32")
	f.StartReady("[http]\nlisten = ':9117'\n[[virtual]]\nfwmark = 1\nfamily = 'ipv4'\nreal = ['192.168.0.101']\ncheck = { port = 80 }\n")
	for addr, want := range map[string]string{farm.VIP4: "403", "192.168.0.103": "200", "192.168.0.107": "200", "fd00::106": "200"} {
		url := "http://" + net.JoinHostPort(addr, "9117") + "/api/v1/status"
		if got := f.Client.Run("curl", "-gsm5", "-o", "/dev/null", "-w", "%{http_code}", url); got != want {
			t.Errorf("%s: got status %s, want %s", url, got, want)
		}
	}
}
