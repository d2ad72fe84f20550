package vip

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestAwaitRoutes(t *testing.T) {
	for _, c := range []struct {
		name       string
		each, want time.Duration // the kernel's time for one route, and the wait for ten
	}{
		{"they are there", 0, 0},
		{"the kernel is behind", 8 * time.Millisecond, 80 * time.Millisecond},
		{"they never come", time.Hour, routeDelay},
	} {
		synctest.Test(t, func(t *testing.T) {
			var k linux
			addr := func(i int) netip.Addr { return netip.AddrFrom16([16]byte{0xfd, 15: byte(i)}) }
			for i := range 10 {
				k.noteStep(Step{Op: Add, Addr: netip.PrefixFrom(addr(i), 128)})
			}
			time.Sleep(time.Second)
			began := time.Now()
			for i := range 10 {
				k.awaitRoute(addr(i), func() bool { return time.Since(began) >= time.Duration(i+1)*c.each })
			}
			if got := time.Since(began).Round(time.Millisecond); got != c.want {
				t.Errorf("%s: waited %v, want %v", c.name, got, c.want)
			}
		})
	}
}
