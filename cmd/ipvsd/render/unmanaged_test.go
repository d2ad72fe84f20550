package render

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/status"
)

func TestRoleWithOnlyMarks(t *testing.T) {
	for _, c := range []struct {
		st   status.Status
		want string
	}{
		{status.Status{Active: true}, "active"},
		{status.Status{Active: true, Config: status.Config{Unmanaged: true}}, "VIPs managed by another program"},
		{status.Status{Active: true, Addresses: []status.Address{{State: status.AddressAdded}}}, "active"},
		{status.Status{Cluster: &cluster.Status{}}, "standby"},
	} {
		c.st.Virtuals = []status.Virtual{{Service: "fwmark 1/ipv4"}}
		if got := Role(&c.st); got != c.want {
			t.Errorf("%+v: got %q, want %q", c.st, got, c.want)
		}
	}
}

func TestVIPOnLoopback(t *testing.T) {
	for want, address := range map[string]status.Address{
		"  only on lo, managed": {Interface: "lo", State: status.AddressOwn, Unmanaged: true},
		"  here, managed":       {Interface: "eth0", State: status.AddressOwn, Unmanaged: true},
		"  added by ipvsd":      {Interface: "lo", State: status.AddressAdded},
	} {
		var r renderer
		r.addresses([]status.Address{address})
		if got := r.out.String(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
}

func TestAdoptIsNamedBesideVIPThatIsNotRestored(t *testing.T) {
	for _, want := range []bool{true, false} {
		var r renderer
		r.addresses([]status.Address{{Interface: "eth0", State: status.AddressOwn, NotRestored: want}})
		if got := strings.Contains(r.out.String(), "ipvsd adopt"); got != want {
			t.Errorf("not restored: %t; got %q", want, r.out.String())
		}
	}
}
