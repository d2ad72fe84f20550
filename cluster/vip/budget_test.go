package vip

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// Each of 20 VIPs is announced about once a minute, and a defense doesn't wait for that.
func TestRefreshKeepsToBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newFake(eth(1, "eth0")))
		var wants []Want
		for i := range 20 {
			wants = append(wants, Want{Addr: netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 32), Interface: "eth0"})
		}
		r.Set(wants)
		time.Sleep(5 * time.Second)
		start := time.Now()
		time.Sleep(59 * time.Second)
		r.AnnounceThese([]netip.Addr{netip.MustParseAddr("10.0.0.19")}, false)
		time.Sleep(71 * time.Second)
		if got := r.kernel.times("10.0.0.19", start); len(got) != 2 || got[0] != 59*time.Second {
			t.Errorf("the defended address was announced after %v", got)
		}
		perSecond := map[time.Duration]int{}
		for _, w := range wants {
			times := r.kernel.times(w.Addr.Addr().String(), start)
			if len(times) != 2 {
				t.Errorf("%s was announced after %v", w.Addr, times)
			}
			for _, at := range times {
				perSecond[at.Truncate(time.Second)] += 2
			}
		}
		for at, packets := range perSecond {
			if packets > repairLimit {
				t.Errorf("%d packets after %v", packets, at)
			}
		}
	})
}

func TestPacedRound(t *testing.T) {
	for _, c := range []struct{ vips, rounds int }{{20, 0}, {21, 1}, {1000, 1}} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, newFake(eth(1, "eth0")))
			var wants []Want
			for i := range c.vips {
				addr := netip.AddrFrom4([4]byte{10, 0, byte(i / 250), byte(1 + i%250)})
				wants = append(wants, Want{Addr: netip.PrefixFrom(addr, 32), Interface: "eth0"})
			}
			r.Set(wants)
			time.Sleep(4 * time.Second) // the burst is over
			start := time.Now()
			time.Sleep(55 * time.Second)
			perSecond := map[time.Duration]int{}
			for _, w := range wants {
				times := r.kernel.times(w.Addr.Addr().String(), start)
				if len(times) != c.rounds {
					t.Fatalf("%d VIPs: %s was announced after %v, want %d times", c.vips, w.Addr, times, c.rounds)
				}
				for _, at := range times {
					perSecond[at.Truncate(time.Second)]++
				}
			}
			for at, n := range perSecond {
				if n > 50 || at > 21*time.Second {
					t.Errorf("%d VIPs: %d were announced %v after the burst", c.vips, n, at)
				}
			}
		})
	}
}
