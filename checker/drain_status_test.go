package checker

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestFirstResultBeginsDrainOnlyAtStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startChecker(t, Options{Probe: func(context.Context, Spec) Result { return Result{AsksDrain: true} }})
		watch := func(addr string) Watch {
			return Watch{ID: ID(addr), Spec: &Spec{Type: HTTP, DrainStatus: 410, Target: netip.MustParseAddrPort(addr), Interval: time.Second}}
		}
		known, added := watch("192.0.2.1:80"), watch("192.0.2.2:80")
		c.Set([]Watch{known})
		time.Sleep(5 * time.Second)
		c.Set([]Watch{known, added})
		time.Sleep(5 * time.Second)
		if s, _ := c.Status(known.ID); s.State != Up || !s.Drains() {
			t.Errorf("the server of the start: %+v, want a drain", s)
		}
		if s, _ := c.Status(added.ID); s.State != Down {
			t.Errorf("the added server: %+v, want down", s)
		}
	})
}
