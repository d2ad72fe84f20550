package cloud

import "testing"

// After a quick failover and back, the address is still here while the other director's move is pending.
func TestPendingMoveAway(t *testing.T) {
	digitalOcean := shops[1]
	here, other := digitalOcean.machines[0], digitalOcean.machines[1]
	c, run := digitalOcean.open(t)
	c.Give(here)
	c.GiveLate(other)
	for _, want := range []int{1, 0} {
		if out, got := run(digitalOcean.settings); got != want {
			t.Fatalf("exit status %d, want %d: %s", got, want, out)
		}
	}
	if got := c.Holder(); got != here {
		t.Errorf("the address is on %s, want %s", got, here)
	}
}
