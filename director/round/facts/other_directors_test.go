package facts

import (
	"maps"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// twoDrains has a real server that drains by drain_status, and one whose agent asks for it.
type twoDrains struct{}

func (twoDrains) Percents() map[checker.ID]uint16 {
	return map[checker.ID]uint16{"page": 0, "agent": 0}
}

func (twoDrains) Status(id checker.ID) (checker.Status, bool) {
	if id == "page" {
		return checker.Status{State: checker.Up, DrainUntil: time.Now()}, true
	}
	return checker.Status{State: checker.Up}, true
}

// TestDrainingAsDown: an agent's drain stays up, as for older directors.
func TestDrainingAsDown(t *testing.T) {
	f := New(twoDrains{})
	own := map[checker.ID]checker.State{"page": checker.Up, "agent": checker.Up}
	want := map[checker.ID]checker.State{"page": checker.Down, "agent": checker.Up}
	if got := f.DrainingAsDown(own); !maps.Equal(got, want) || own["page"] != checker.Up {
		t.Errorf("other directors get %v, want %v; this one has %v", got, want, own)
	}
}
