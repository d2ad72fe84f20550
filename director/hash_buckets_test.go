package director_test

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
)

// TestTooFewBuckets: a virtual service that outgrows its hash table is reported once.
func TestTooFewBuckets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := webConfig(true)
		v := &cfg.Virtuals[0]
		v.Service.Scheduler = "sh"
		for i := len(v.Reals); i < 257; i++ {
			r := v.Reals[0]
			r.Addr = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i / 200), byte(1 + i%200)}), 80)
			v.Reals = append(v.Reals, r)
		}
		b := runBench(t, ipvstest.New(), cfg)
		time.Sleep(time.Minute)
		_ = b.stop()
		if n := strings.Count(b.log.String(), "sh has only 256 buckets for 257 real servers"); n != 1 {
			t.Errorf("%d warnings:\n%s", n, b.log.String())
		}
	})
}
