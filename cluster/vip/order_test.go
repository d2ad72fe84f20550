package vip

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/test/seed"
)

// TestOwnAddressStaysPrimary removes and adds addresses in a random order. The keeper never removes an own address, and
// each time it ends with the own address ahead of all VIPs.
func TestOwnAddressStaysPrimary(t *testing.T) {
	for seed := range seed.Series(50) {
		synctest.Test(t, func(t *testing.T) {
			random, k := rand.New(rand.NewPCG(seed, 1)), newFake(eth(1, "eth0"))
			r := newRig(t, k)
			wants := []Want{want("192.0.2.10/24", "eth0"), want("192.0.2.11/24", "eth0"), want("192.0.2.12/32", "eth0")}
			r.Set(wants)
			for range 20 {
				own := fmt.Sprintf("192.0.2.%d/%d", 1+random.IntN(3), []int{16, 24, 24}[random.IntN(3)])
				k.change(func() {
					k.promoted["eth0"] = random.IntN(2) == 0
					if i := slices.IndexFunc(k.held, func(a fakeAddr) bool { return !a.Managed }); i >= 0 {
						k.remove(i)
					}
				})
				time.Sleep(time.Duration(random.IntN(2)) * time.Second)
				k.own(own, "eth0")
				time.Sleep(resync + time.Second) // the fake has no events for the keeper's own steps
				got, _ := k.Read()
				if h := got.Held[0]; h.Addr != netip.MustParsePrefix(own) || h.Secondary || len(got.Held) != 4 || len(Plan(got.Held, wants)) > 0 {
					t.Fatalf("seed %d: after %s was added: %v", seed, own, got.Held)
				}
			}
		})
	}
}

func TestExcuse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newFake(eth(1, "eth0"))
		k.own("192.0.2.1/24", "eth0")
		r := newRig(t, k)
		r.Set([]Want{want("192.0.2.10/24", "eth0")})
		excused := func(what string, ago time.Duration, want bool) {
			t.Helper()
			time.Sleep(time.Second)
			if got := r.Excuse(time.Now().Add(-ago)) != ""; got != want {
				t.Errorf("%s: excused is %t", what, got)
			}
		}
		excused("no gap", time.Hour, false)
		k.lose("192.0.2.1/24")
		excused("in the gap", 0, true)
		k.own("192.0.2.1/24", "eth0")
		excused("begun in the gap", 1500*time.Millisecond, true)
		excused("after the gap", 0, false)
		k.lose("192.0.2.1/24")
		time.Sleep(maxExcuse)
		excused("in a long gap", 0, false)
	})
}
