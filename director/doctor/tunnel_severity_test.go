package doctor

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestNarrowTunnelForHTTPS(t *testing.T) {
	for _, tt := range []struct {
		name   string
		ports  []uint16
		marked bool
		want   Severity
	}{
		{"HTTP", []uint16{80}, false, Note},
		{"HTTPS", []uint16{443}, false, Warning},
		{"both share a finding", []uint16{80, 443, 8080}, false, Warning},
		{"a firewall mark", []uint16{443}, true, Warning},
	} {
		f := healthy()
		f.withReal(inside, table.Tun, Route{"eth1", 1500})
		v := f.Config.Virtuals[0]
		vip := v.FirstVIP()
		f.Config.Virtuals = nil
		for _, port := range tt.ports {
			if v.Service.Addr = netip.AddrPortFrom(vip, port); tt.marked {
				v.Marked = []config.Ports{config.PortOf(table.TCP, v.Service.Addr)}
				v.Service.ServiceKey = table.ServiceKey{FWMark: 118, Family: table.IPv4}
			}
			f.Config.Virtuals = append(f.Config.Virtuals, v)
		}
		var got []Severity
		for _, x := range Diagnose(*f) {
			if x.Check == "tunnel-mtu" {
				got = append(got, x.Severity)
			}
		}
		if !slices.Equal(got, []Severity{tt.want}) {
			t.Errorf("%s: got %v, want one %s", tt.name, got, tt.want)
		}
	}
}
