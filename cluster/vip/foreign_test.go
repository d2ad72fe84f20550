package vip

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestForeignSaysWhetherRemovedAddressReturns(t *testing.T) {
	for _, c := range []struct {
		name, on string
		lifetime time.Duration
		foreign  bool
	}{
		{"a single director", "eth0", 0, true},
		{"a real server's loopback", "lo", 0, false},
		{"a cluster", "eth0", time.Hour, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			k := newFake(eth(1, "eth0"), Link{Name: "lo", Index: 2, Loopback: true, Up: true, Carrier: true})
			k.own("192.0.2.10/32", c.on)
			r := newRig(t, k)
			w := want("192.0.2.10/32", c.on)
			w.Lifetime = c.lifetime
			r.Set([]Want{w})
			if got := r.wantStatus(t, "192.0.2.10", Own, "").Foreign; got != c.foreign {
				t.Errorf("%s: foreign: got %t, want %t", c.name, got, c.foreign)
			}
			k.lose("192.0.2.10/32")
			time.Sleep(time.Minute)
			if got := r.Snapshot()[0].State == Holding; got == c.foreign {
				t.Errorf("%s: restored: got %t, want %t", c.name, got, !c.foreign)
			}
		})
	}
}

func TestForeignAddressStaysForeignOnLoopback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newFake(eth(1, "eth0"), Link{Name: "lo", Index: 2, Loopback: true, Up: true, Carrier: true})
		k.own("192.0.2.10/32", "eth0")
		r := newRig(t, k)
		r.Set([]Want{want("192.0.2.10/32", "eth0")})
		r.wantStatus(t, "192.0.2.10", Own, "")
		k.change(func() { k.held[0].Interface, k.held[0].Loopback = "lo", true })
		r.Set([]Want{want("192.0.2.10/32", "lo")})
		time.Sleep(time.Second)
		k.lose("192.0.2.10/32")
		time.Sleep(time.Minute)
		r.wantAddrs(t)
	})
}

func TestAddressOfAnotherDirectorIsAddedWhenItLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := want("192.0.2.10/32", "eth0")
		k := newFake(eth(1, "eth0"))
		k.add(Held{Addr: w.Addr, Interface: "eth0", Managed: true, Seconds: NoExpiry})
		r := newRig(t, k)
		r.claims.mu.Lock()
		r.claims.configured = setOf([]netip.Addr{w.Addr.Addr()}) // as after Claim, if the other director was first
		r.claims.mu.Unlock()
		r.Set([]Want{w})
		r.wantStatus(t, "192.0.2.10", Own, "")
		k.lose("192.0.2.10/32")
		time.Sleep(time.Minute)
		r.wantStatus(t, "192.0.2.10", Holding, "")
	})
}

func TestForeignAddressThatIsAdoptedGetsItsPrefix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newFake(eth(1, "eth0"))
		k.own("192.0.2.10/24", "eth0")
		r := newRig(t, k)
		r.Set([]Want{want("192.0.2.10/32", "eth0")})
		r.wantStatus(t, "192.0.2.10", Own, "")
		k.change(func() { k.held[0].Managed = true })
		time.Sleep(time.Minute)
		r.wantAddrs(t, "192.0.2.10/32 eth0 *")
	})
}
