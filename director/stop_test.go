package director_test

import (
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// standbyWith is the cluster of a director that holds no address.
type standbyWith struct {
	fakeCluster
	address status.Address
}

func (*standbyWith) HoldsAddress(table.ServiceKey) bool { return false }

func (s *standbyWith) Snapshot() member.Snapshot {
	return member.Snapshot{Addresses: []status.Address{s.address}}
}

func TestStopRemovesExclusiveServiceOnlyIfItsVIPIsElsewhere(t *testing.T) {
	for _, c := range []struct {
		name    string
		address status.Address
		stays   bool
	}{
		{"the VIP is elsewhere", status.Address{Address: "192.0.2.10/32", State: status.AddressElsewhere}, false},
		{"another VIP is elsewhere", status.Address{Address: "192.0.2.11/32", State: status.AddressElsewhere}, true},
		{"the VIP is still here", status.Address{Address: "192.0.2.10/32", State: status.AddressAdded}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := parseIn(t, t.TempDir(), deployFile+"exclusive = true")
			b := runBench(t, ipvstest.New(), cfg, func(o *director.Options) {
				o.Cluster = &standbyWith{address: c.address}
				o.OwnAddresses = func() (map[netip.Addr]bool, error) {
					return map[netip.Addr]bool{netip.MustParseAddr("10.0.0.2"): true}, nil
				}
			})
			if err := b.stop(); err != nil {
				t.Fatal(err)
			}
			have, err := b.kernel.ReadState(t.Context())
			if got := len(have) > 0; got != c.stays || err != nil {
				t.Errorf("%s: the service stays: got %t, %v; want %t", c.name, got, err, c.stays)
			}
		})
	}
}
