package localclients

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

var (
	ownAddr, remoteAddr = netip.MustParseAddr("192.0.2.3"), netip.MustParseAddr("192.0.2.11")
	vip6, ownAddr6      = netip.MustParseAddr("2001:db8::100"), netip.MustParseAddr("2001:db8::3")

	holder = machine{own: map[netip.Addr]bool{ownAddr: true, webKey.Addr.Addr(): true, vip6: true}}
)

func realOn(addr netip.Addr, forward table.Forward, weight uint32) table.Real {
	return table.Real{Addr: netip.AddrPortFrom(addr, 80), Forward: forward, Weight: weight}
}

func serviceAt(address string, reals ...table.Real) config.Virtual {
	v := config.Virtual{Name: address}
	v.Service.ServiceKey = table.ByAddr(table.TCP, netip.MustParseAddrPort(address))
	for _, r := range reals {
		v.Reals = append(v.Reals, config.Real{Real: r})
	}
	return v
}

func TestTargets(t *testing.T) {
	dr, tun := realOn(remoteAddr, table.DR, 1), realOn(remoteAddr, table.Tun, 1)
	web := func(reals ...table.Real) config.Virtual { return serviceAt("192.0.2.100:80", reals...) }
	withFallback := func(r table.Real) config.Virtual {
		v := web(dr)
		v.Fallback = &r
		return v
	}
	mail, sorry := serviceAt("192.0.2.100:25", dr), realOn(netip.MustParseAddr("127.0.0.1"), table.DR, 1)
	for _, tt := range []struct {
		name     string
		virtuals []config.Virtual
		want     string
	}{
		{
			"the first server shows the way",
			[]config.Virtual{web(dr, realOn(remoteAddr.Next(), table.DR, 1))},
			"192.0.2.11",
		},
		{"a fallback on loopback", []config.Virtual{withFallback(sorry)}, "192.0.2.11 local"},
		{"a fallback with tun", []config.Virtual{withFallback(tun)}, "192.0.2.11 tunnel"},
		{"tun in one of two services", []config.Virtual{web(tun), mail}, "192.0.2.11 tunnel"},
		{
			"a local server in one of two",
			[]config.Virtual{web(dr, realOn(ownAddr, table.DR, 1)), mail},
			"192.0.2.11 local",
		},
		{"the other family", []config.Virtual{serviceAt("[2001:db8::100]:80", dr)}, ""},
		{"a VIP on loopback", []config.Virtual{serviceAt("127.0.0.2:80", dr)}, ""},
		{"all ports", []config.Virtual{serviceAt("192.0.2.100:0", dr)}, "obstacle"},
	} {
		list, err := holder.targets(table.IPv4, tt.virtuals)
		var got []string
		for _, t := range list {
			got = append(got, t.remote.String())
			if t.local {
				got = append(got, "local")
			}
			if t.tunnel {
				got = append(got, "tunnel")
			}
		}
		if err != nil {
			got = append(got, "obstacle")
		}
		if got := strings.Join(got, " "); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestRouteToVIP(t *testing.T) {
	vip := webKey.Addr.Addr()
	const noSource, ordinary = "no address of its own", "unicast on 2"
	for _, tt := range []struct {
		name   string
		target target
		way    way
		want   string
	}{
		{"remote servers", target{vip: vip}, way{source: ownAddr, strict: true}, ordinary},
		{"a local server", target{vip: vip, local: true}, way{source: ownAddr}, "unicast on 1"},
		{"on a standby", target{vip: vip.Next(), local: true}, way{source: ownAddr}, ordinary},
		{"IPv6 has no rp_filter", target{vip: vip6, local: true}, way{source: ownAddr6, strict: true}, "local on 2"},
		{"no source", target{vip: vip6}, way{}, noSource},
		{"only the VIP", target{vip: vip}, way{source: vip}, noSource},
		{"a tunnel over the other family", target{vip: vip}, way{source: ownAddr6}, noSource},
	} {
		m := holder
		tt.way.link = 2
		m.wayTo = func(netip.Addr) (way, error) { return tt.way, nil }
		route, err := m.routeFor(tt.target)
		kind := map[int]string{unix.RTN_UNICAST: "unicast", unix.RTN_LOCAL: "local"}[route.Type]
		if got := fmt.Sprint(kind, " on ", route.LinkIndex, " ", err); !strings.Contains(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func decisionWith(key table.ServiceKey, reals ...table.Real) decide.Decision {
	s := &decide.Service{Entry: table.Entry{Reals: map[netip.AddrPort]table.Real{}}}
	for _, r := range reals {
		s.Entry.Reals[r.Addr] = r
	}
	return decide.Decision{key: s}
}

func TestServedOnlyHere(t *testing.T) {
	for _, tt := range []struct {
		name            string
		protocol        table.Protocol
		address         string
		here, elsewhere uint32 // the weights
		want            bool
	}{
		{"only the local server", table.TCP, "192.0.2.100:80", 1, 0, true},
		{"both", table.TCP, "192.0.2.100:80", 1, 1, false},
		{"none", table.TCP, "192.0.2.100:80", 0, 0, false},
		{"UDP", table.UDP, "192.0.2.100:80", 1, 0, false},
		{"IPv6", table.TCP, "[2001:db8::100]:80", 1, 0, false},
		{"without the VIP", table.TCP, "192.0.2.101:80", 1, 0, false},
	} {
		v := serviceAt(tt.address)
		v.Service.Protocol = tt.protocol
		local, remote := realOn(ownAddr, table.DR, tt.here), realOn(remoteAddr, table.DR, tt.elsewhere)
		d := decisionWith(v.Service.ServiceKey, local, remote)
		for range 100 { // the servers are in a map
			if got := holder.servedOnlyHere([]config.Virtual{v}, d)[v.Service.ServiceKey]; got != tt.want {
				t.Fatalf("%s: got %t, want %t", tt.name, got, tt.want)
			}
		}
	}
}

func TestWhenTheKernelIsRead(t *testing.T) {
	web := []config.Virtual{serviceAt("192.0.2.100:80")}
	networkChanges := func(k *Keeper) { k.stale.Store(true) }
	for _, tt := range []struct {
		name     string
		virtuals []config.Virtual // nil: the key is off
		change   func(*Keeper)
		want     bool
	}{
		{"nothing has changed", web, func(*Keeper) {}, false},
		{"the network has", web, networkChanges, true},
		{"time has passed", web, func(k *Keeper) { k.time = k.time.Add(-time.Hour) }, true},
		{"a reload", web, func(k *Keeper) { k.cfg = new(config.Config) }, true},
		{"other weights", web, func(k *Keeper) { k.onlyHere[webKey] = true }, true},
		{"without the key", nil, networkChanges, false},
		{"the clean-up has failed", nil, func(k *Keeper) { k.failed = true; networkChanges(k) }, true},
	} {
		cfg, d := new(config.Config), decisionWith(webKey)
		k := &Keeper{
			cfg: cfg, machine: holder, onlyHere: holder.servedOnlyHere(tt.virtuals, d),
			time: time.Now().Add(time.Minute),
		}
		tt.change(k)
		if got := !k.isUpToDate(cfg, tt.virtuals, d); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}
