package director_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/status"
)

// An outage begins when the last real server goes, whatever happens to them later.
func TestOutageHasItsOwnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := runBench(t, ipvstest.New(), webConfig(true))
		b.bothUp()
		b.checks.say(pair(web2), checker.Down, "connection refused")
		time.Sleep(40 * time.Second)
		began := time.Now()
		b.checks.say(pair(web1), checker.Down, "connection refused")
		time.Sleep(40 * time.Second)
		b.ask(override.Disable, web2.String(), 0)
		synctest.Wait()
		problems := b.d.Status(context.Background()).Problems
		i := slices.IndexFunc(problems, func(p status.Problem) bool { return p.Severity == status.Critical })
		if i < 0 || problems[i].Since.Sub(began).Abs() > time.Second {
			t.Errorf("want an outage since %v: %+v", began, problems)
		}
	})
}
