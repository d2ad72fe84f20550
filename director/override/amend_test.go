package override

import (
	"net/netip"
	"testing"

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
