package checker

import (
	"testing"
	"time"
)

func TestConfirmCountsOnlyForItsServers(t *testing.T) {
	c := startChecker(t, Options{})
	l, addr := listenTCP(t)
	await := func(id ID, want State) {
		for c.States()[id] != want {
			<-c.Changed()
		}
	}
	spec := &Spec{Type: Connect, Target: addr, Interval: time.Hour, Timeout: time.Minute}
	c.Set([]Watch{{ID: "sticky", Spec: spec}, {ID: "plain", Spec: spec}})
	await("sticky", Up)
	await("plain", Up)
	l.Close()
	c.Confirm(t.Context(), []ID{"sticky", "unknown"})
	await("sticky", Down)
	if got := c.States()["plain"]; got != Up {
		t.Errorf("the other user of the check is %v, want up", got)
	}
}
