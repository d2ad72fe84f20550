package decide

import (
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestMarkWithAddressFollowsItsOwnGroup(t *testing.T) {
	own, other := netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("192.0.2.11")
	f := Facts{Roles: []cluster.GroupRole{
		{State: core.Active, VIPs: []netip.Addr{other}}, {State: core.Standby, VIPs: []netip.Addr{own}},
	}}
	v := &config.Virtual{Service: table.Service{FWMark: 1}, Marked: []config.Ports{{Addr: own}}}
	if g, ok := f.group(v); !ok || g.State != core.Standby {
		t.Errorf("got %v, %t; want the group on standby", g, ok)
	}
}
