package compare

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/director/table"
)

// TestCountsOfMarkWithAddress: such a mark belongs only to the groups of its addresses.
func TestCountsOfMarkWithAddress(t *testing.T) {
	own, other := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	pair := table.Pair{Service: table.ByMark(table.IPv4, 5), Real: netip.MustParseAddrPort("10.0.0.1:0")}
	have := table.Have{Reals: map[table.Pair]table.Counters{pair: {Active: 1, Persistent: 3}}}
	for want, addrs := range map[string][]netip.Addr{"[[1 0 3]]": {own}, "[]": {other}, "[[1 0 0]]": {own, other}} {
		marked := map[table.ServiceKey][]netip.Addr{pair.Service: addrs}
		var got []Numbers
		for _, c := range Counts(have, table.Timeouts{}, []netip.Addr{own}, []netip.Addr{other}, marked) {
			got = append(got, c.Numbers)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("a mark for %v: got %v, want %s", addrs, got, want)
		}
	}
}
