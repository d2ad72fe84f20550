package override

import (
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/table"
)

func TestKeyIncludes(t *testing.T) {
	machine := Key{Real: netip.MustParseAddrPort("10.0.0.1:0"), AllPorts: true}
	port, portZero := Key{Real: netip.MustParseAddrPort("10.0.0.1:80")}, Key{Real: machine.Real}
	inService := Key{Service: table.ServiceKey{FWMark: 1}, Real: port.Real}
	for _, tt := range []struct {
		wide, narrow Key
		want         bool
	}{
		{machine, machine, true},
		{machine, port, true},
		{port, inService, true},
		{inService, port, false},
		{port, machine, false},
		{portZero, machine, false},
	} {
		if got := tt.wide.includes(tt.narrow); got != tt.want {
			t.Errorf("%+v includes %+v: got %t, want %t", tt.wide, tt.narrow, got, tt.want)
		}
	}
}

// A director that was away gets an enable and the next drain together. That drain must wait for its own connections.
func TestLaterDrainInheritsNoResult(t *testing.T) {
	m := sharedManager(t)
	p := OnMachines(m.base, []string{"10.0.0.1"})[0]
	drainAt := func(at time.Time) []Override {
		version := m.set.Next(at, "lb2")
		return []Override{NewOverride(Key{Service: p.Service, Real: p.Real}, version, Drain, time.Time{}, "anna", "")}
	}
	m.Merge(drainAt(time.Now()))
	m.Merge(finish(m.set.holdsOf(p), p, time.Now(), 0))
	m.Merge(drainAt(time.Now().Add(time.Minute)))
	if got := m.set.holdsOf(p)[0]; got.isOut() {
		t.Errorf("got the result %+v, want a running drain", got.drained)
	}
}
