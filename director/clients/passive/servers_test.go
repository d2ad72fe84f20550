package passive

import (
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// realOf returns a real server with checks whose targets need no address.
func realOf(port uint16, first checker.Spec, further ...checker.Spec) config.Real {
	addr := netip.MustParseAddr("192.0.2.1")
	r := config.Real{Real: table.Real{Addr: netip.AddrPortFrom(addr, port)}, Check: &first}
	for _, spec := range further {
		spec.Target = netip.AddrPortFrom(addr, spec.Target.Port())
		r.Further = append(r.Further, config.Check{Spec: spec})
	}
	return r
}

// serviceOf returns a virtual service for TCP.
func serviceOf(reals ...config.Real) config.Virtual {
	return config.Virtual{Service: table.Service{ServiceKey: table.ServiceKey{Protocol: table.TCP}}, Reals: reals}
}

func serversOf(virtuals ...config.Virtual) servers {
	return newServers(Input{Config: &config.Config{Virtuals: virtuals}}, servers{}, 0)
}

var port80 = netip.AddrPortFrom(netip.Addr{}, 80)

func TestTarget(t *testing.T) {
	type outcome struct {
		port        uint16
		checked, ok bool
	}
	http := checkOf(80, time.Minute)
	checked, unchecked := outcome{80, true, true}, outcome{80, false, true}
	for _, c := range []struct {
		name     string
		protocol table.Protocol
		real     config.Real
		want     outcome
	}{
		{"TCP", table.TCP, realOf(80, http), checked},
		{"UDP", table.UDP, realOf(80, http), outcome{}},
		{"a firewall mark for all ports", 0, realOf(0, http), checked},
		{"all ports, and only a ping", 0, realOf(0, checker.Spec{Type: checker.Ping}), outcome{}},
		{"no check", table.TCP, realOf(80, checker.Spec{Type: checker.On}), outcome{}},
		{"another port", table.TCP, realOf(80, checkOf(8080, time.Minute)), unchecked},
		{"the second check", table.TCP, realOf(80, checkOf(8080, time.Minute), http), checked},
		{"a ping", table.TCP, realOf(80, checker.Spec{Type: checker.Ping, Target: port80}), unchecked},
		{"a check by UDP", table.TCP, realOf(80, checker.Spec{Type: checker.UDP, Target: port80}), unchecked},
		{"a check by SCTP", table.TCP, realOf(80, checker.Spec{Type: checker.Connect, Target: port80, Protocol: "sctp"}), unchecked},
		{"a check through the VIP", table.TCP, realOf(80, checker.Spec{Type: checker.HTTP, Target: port80, Mark: 1}), unchecked},
	} {
		target, checked, ok := targetOf(c.protocol, c.real)
		if got := (outcome{target.to.Port(), checked, ok}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestChecksThatCountAgainstTheBudget(t *testing.T) {
	for _, c := range []struct {
		name  string
		check checker.Spec
		want  int
	}{
		{"the same port", checkOf(80, 0), 1},
		{"another port", checkOf(8080, 0), 0},
		{"a ping", checker.Spec{Type: checker.Ping, Target: port80}, 0},
		{"UDP", checker.Spec{Type: checker.UDP, Target: port80}, 0},
		{"through the VIP", checker.Spec{Type: checker.HTTP, Mark: 1}, 1},
		{"a program", checker.Spec{Type: checker.External}, 1},
	} {
		c.check.Interval = time.Minute
		if got := serversOf(serviceOf(realOf(80, c.check))).all[0].checkRuns; got != c.want {
			t.Errorf("%s: got %d runs, want %d", c.name, got, c.want)
		}
	}
}

func TestServerOfTwoVirtualServices(t *testing.T) {
	plain := serviceOf(realOf(80, checkOf(80, time.Minute)))
	rare := serviceOf(realOf(80, checkOf(80, time.Hour)))
	further := serviceOf(realOf(80, checkOf(8080, time.Minute), checkOf(80, time.Minute)))
	persistent := serviceOf(realOf(80, checkOf(8080, time.Minute)))
	persistent.Service.Timeout = 300
	for _, c := range []struct {
		name          string
		first, second config.Virtual
		want          settings
	}{
		{"an equal check runs once", plain, plain, settings{checked: true, suspendable: true, checkRuns: 1}},
		{"further checks count for each", further, further, settings{checked: true, suspendable: true, checkRuns: 2}},
		{"one check is rare", plain, rare, settings{checked: true, suspendable: true, checkRuns: 2}},
		{"all checks are rare", rare, rare, settings{checked: true, suspendable: true, checkRuns: 1, rareChecks: true}},
		{"one checks and suspends", plain, persistent, settings{checked: true, suspendable: true, checkRuns: 1}},
		{"neither does", persistent, persistent, settings{}},
	} {
		if got := serversOf(c.first, c.second).all[0].settings; got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestIPVersions(t *testing.T) {
	type versions struct{ natIPv4, natIPv6, hasIPv6 bool }
	ipv4, ipv6 := netip.MustParseAddrPort("192.0.2.1:80"), netip.MustParseAddrPort("[2001:db8::1]:80")
	for _, c := range []struct {
		family  table.Family
		forward table.Forward
		addrs   []netip.AddrPort
		want    versions
	}{
		{table.IPv4, table.DR, []netip.AddrPort{ipv4}, versions{}},
		{table.IPv6, table.DR, []netip.AddrPort{ipv4}, versions{hasIPv6: true}},
		{table.IPv4, table.NAT, []netip.AddrPort{ipv4}, versions{natIPv4: true}},
		{table.IPv6, table.NAT, []netip.AddrPort{ipv6}, versions{natIPv6: true, hasIPv6: true}},
		{table.IPv4, table.NAT, []netip.AddrPort{ipv4, ipv6}, versions{true, true, true}},
		{table.IPv4, table.NAT, []netip.AddrPort{ipv6, ipv4}, versions{true, true, true}},
	} {
		all := serversOf()
		for _, addr := range c.addrs {
			all.index(&server{}, c.family, table.Real{Addr: addr, Forward: c.forward})
		}
		if got := (versions{all.natIPv4, all.natIPv6, all.hasIPv6}); got != c.want {
			t.Errorf("%v, %v to %v: got %+v, want %+v", c.family, c.forward, c.addrs, got, c.want)
		}
	}
}

func TestMaySuspend(t *testing.T) {
	for _, c := range []struct {
		name    string
		virtual config.Virtual
		want    bool
	}{
		{"round robin", config.Virtual{Service: table.Service{Scheduler: "rr"}}, true},
		{"a hash without fallback", config.Virtual{Service: table.Service{Scheduler: "sh"}}, false},
		{"persistence", config.Virtual{Service: table.Service{Timeout: 300}}, false},
		{"one writer", config.Virtual{Exclusive: true}, false},
	} {
		if got := MaySuspend(&c.virtual); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}
