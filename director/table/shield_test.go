package table

import (
	"net/netip"
	"testing"
)

func TestShieldReadsAsWeightZero(t *testing.T) {
	sticky := Service{Timeout: 300}
	for _, c := range []struct {
		name         string
		real, kernel Real
	}{
		{"shielded", Real{Shielded: true, Upper: 50, Lower: 10}, Real{Weight: 1, Upper: 1, Lower: 1}},
		{"weight 0", Real{Upper: 50}, Real{Upper: 50}},
		{"a server with weight has no shield", Real{Weight: 3, Shielded: true}, Real{Weight: 3}},
		{"a file with the values of a shield", Real{Weight: 1, Upper: 1, Lower: 1}, Real{Weight: 1, Upper: 1}},
	} {
		got := c.real.InKernel()
		got.Shielded = false // the kernel has no such field
		if got != c.kernel {
			t.Errorf("%s: the kernel gets %+v, want %+v", c.name, got, c.kernel)
		}
		if back := got.FromKernel(sticky); back != c.real.Normal() || back.Weight != c.real.Weight {
			t.Errorf("%s: it reads as %+v, want %+v", c.name, back, c.real.Normal())
		}
	}
	if got := (Real{Weight: 1, Upper: 1, Lower: 1}).FromKernel(Service{}); got.Weight != 1 || got.Shielded {
		t.Errorf("without persistence, got %+v, want weight 1", got)
	}
}

func TestUnshieldLeavesOtherServices(t *testing.T) {
	one, two := netip.MustParseAddrPort("10.0.0.1:0"), netip.MustParseAddrPort("10.0.0.2:0")
	reals := map[netip.AddrPort]Real{one: {Addr: one, Forward: DR, Shielded: true}, two: {Addr: two, Forward: DR}}
	ours, foreign := ByMark(IPv4, 1), ByMark(IPv4, 2)
	steps := Unshield(State{ours: {Reals: reals}, foreign: {Reals: reals}}, func(k ServiceKey) bool { return k == ours })
	if want := "-e -f 1 -r 10.0.0.1:0 -g -w 0"; len(steps) != 1 || steps[0].String() != want {
		t.Errorf("got %v, want only %s", steps, want)
	}
}
