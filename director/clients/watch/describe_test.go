package watch

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/clients/served"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestAllAtThreshold(t *testing.T) {
	type server struct{ weight, upper, lower, closed uint32 }
	full := server{1, 40, 0, 40}
	for _, c := range []struct {
		name    string
		servers []server
		want    bool
	}{
		{"all", []server{full, full}, true},
		{"one has room", []server{full, {1, 40, 0, 29}}, false},
		{"one is not below three quarters yet", []server{full, {1, 40, 0, 30}}, true},
		{"or its lower threshold", []server{full, {1, 40, 10, 10}}, true},
		{"one has no limit", []server{full, {1, 0, 0, 99}}, false},
		{"the other is down", []server{full, {0, 40, 0, 0}}, true},
		{"all are down", []server{{0, 40, 0, 40}}, false},
	} {
		key, reals := table.ByMark(table.IPv4, 1), map[netip.AddrPort]table.Real{}
		have := table.Have{State: table.State{key: {Reals: reals}}, Reals: map[table.Pair]table.Counters{}}
		for i, s := range c.servers {
			addr := netip.AddrPortFrom(netip.IPv4Unspecified(), uint16(i))
			reals[addr] = table.Real{Addr: addr, Weight: s.weight, Upper: s.upper, Lower: s.lower}
			have.Reals[table.Pair{Service: key, Real: addr}] = table.Counters{Inactive: s.closed}
		}
		if got := allAtThreshold(have, key); got != c.want {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}

// The doctor prints Repair, so that must not send its reader to the doctor.
func TestRepairOfFailingClients(t *testing.T) {
	for _, c := range []struct {
		key     table.ServiceKey
		failure served.Failure
		advice  string
	}{
		{table.ServiceKey{Protocol: table.TCP}, served.Failure{Cause: served.NotScheduled}, `; run "ipvsd doctor"`},
		{table.ServiceKey{FWMark: 1}, served.Failure{Cause: served.NotScheduled}, `; "ipvsd doctor" checks this director's firewall`},
		{table.ServiceKey{Protocol: table.TCP}, served.Failure{Cause: served.Refused}, ""},
	} {
		f := Describe(new(config.Config), new(config.Config).VirtualOf(c.key), c.failure)
		if f.Repair == "" || strings.Contains(f.Repair, "doctor") || f.Cure != f.Repair+c.advice {
			t.Errorf("%+v: %+v", c.failure, f)
		}
	}
}

func TestHintNamesVIPAndMethod(t *testing.T) {
	for method, f := range map[string]served.Failure{
		"dr":              {Forward: table.DR},
		"tun":             {Forward: table.Tun},
		"gue --port 7000": {Forward: table.Tun, Tunnel: table.Tunnel{Type: table.TunnelGUE, Port: 7000}},
	} {
		f.Cause = served.Incomplete
		f.To = netip.MustParseAddrPort("192.0.2.10:80")
		want := `"ipvsd realserver status --vip 192.0.2.10 --method ` + method + `"`
		if got := Describe(new(config.Config), new(config.Virtual), f).Cure; !strings.Contains(got, want) {
			t.Errorf("%q lacks %s", got, want)
		}
	}
}

func TestCauseOfNATWithoutReplies(t *testing.T) {
	const loopback, gateway = "another address of this director", "make it the gateway"
	for reals, want := range map[string]string{
		"127.0.0.1:80": loopback, "[::1]:8080": loopback, "10.0.0.1:80": gateway, "10.0.0.1:80 127.0.0.1:80": gateway,
	} {
		f := served.Failure{Cause: served.NoAnswer, Forward: table.NAT, To: netip.MustParseAddrPort("192.0.2.10:80")}
		for real := range strings.FieldsSeq(reals) {
			f.Reals = append(f.Reals, netip.MustParseAddrPort(real))
		}
		if got := Describe(new(config.Config), new(config.Virtual), f).Cure; !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q in it", reals, got, want)
		}
	}
}

func TestUncheckedPort(t *testing.T) {
	for _, tt := range []struct{ forward, real, check, want string }{
		{"dr", "192.0.2.11:80", "{ port = 8000 }", "tests port 8000, but clients use port 80 there, because dr can't change the port"},
		{"nat", "192.0.2.11:8080", "{ port = 8000 }", "tests port 8000, but clients use port 8080 there"},
		{"nat", "192.0.2.11:8080", "{}", ""},
		{"dr", "192.0.2.11:80", "[{ port = 8000 }, { port = 80 }]", ""},
		{"dr", "192.0.2.11:80", "{ type = 'ping' }", ""},
	} {
		const file = "[[virtual]]\naddress = '192.0.2.10:80'\nforward = %q\nreal = [%q]\ncheck = %s"
		cfg, _, err := config.ParseText("ipvsd.toml", fmt.Appendf(nil, file, tt.forward, tt.real, tt.check))
		if err != nil {
			t.Fatal(err)
		}
		v := &cfg.Virtuals[0]
		f := served.Failure{Forward: v.Reals[0].Forward, To: v.Service.Addr, Reals: []netip.AddrPort{v.Reals[0].Addr}}
		if got := strings.TrimPrefix(uncheckedPort(v, f), "; the health check "); got != tt.want {
			t.Errorf("%s with %s: got %q, want %q", tt.forward, tt.check, got, tt.want)
		}
	}
}

func TestAdviceForAMarkBesideAnAddress(t *testing.T) {
	v := &config.Virtual{Marked: []config.Ports{config.ParsePorts("192.0.2.10:80/tcp")}}
	v.Service.FWMark = 118
	for cause, wrong := range map[served.Cause]string{served.NotScheduled: "firewall mark", served.Incomplete: "path ="} {
		if got := Describe(new(config.Config), v, served.Failure{Cause: cause}).Cure; strings.Contains(got, wrong) {
			t.Errorf("got %q, want nothing about %q", got, wrong)
		}
	}
}

func TestAdviceAboutSNAT(t *testing.T) {
	vip := netip.MustParseAddrPort("127.0.0.10:80") // each machine has this subnet
	cfg := &config.Config{Cluster: &config.Cluster{}, Groups: []config.Group{{VIPs: []netip.Addr{vip.Addr()}}}}
	cfg.Cluster.Sync.Enabled = true
	f := served.Failure{Cause: served.NoAnswer, Forward: table.NAT, To: vip, Reals: []netip.AddrPort{netip.MustParseAddrPort("10.0.0.1:80")}}
	for snat, want := range map[config.SNAT]string{
		{}:                                   `or set snat = "127.0.0.10".`,
		{Enabled: true}:                      "most likely a firewall",
		{Enabled: true, Address: vip.Addr()}: "need a route to 127.0.0.10",
	} {
		if got := Describe(cfg, &config.Virtual{SNAT: snat}, f).Cure; !strings.Contains(got, want) {
			t.Errorf("with snat = %s: got %q, want %q in it", snat, got, want)
		}
	}
}
