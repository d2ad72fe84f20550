package director_test

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestManyFailuresAreOneWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := webConfig(true)
		v := &cfg.Virtuals[0]
		v.Reals = nil
		for i := range 1000 {
			addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i / 200), byte(1 + i%200)}), 80)
			v.Reals = append(v.Reals, config.Real{Real: table.Real{Addr: addr, Forward: table.DR, Weight: 1}, Check: new(checker.Spec)})
		}
		b := runBench(t, ipvstest.New(), cfg)
		b.checks.mu.Lock()
		for _, r := range v.Reals {
			b.checks.status[checker.ID(pair(r.Addr).String())] = checker.Status{State: checker.Down, Percent: 100}
		}
		b.checks.mu.Unlock()
		b.checks.say(pair(v.Reals[0].Addr), checker.Up, "status 200")
		time.Sleep(time.Second)
		synctest.Wait()
		for _, part := range []string{`WARN msg="real server`, "count=1000 down=999"} {
			if got := strings.Count(b.log.String(), part); got != 1 {
				t.Errorf("the log has %q %d times, want once:\n%s", part, got, b.log.String())
			}
		}
	})
}
