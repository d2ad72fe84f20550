package vip

import (
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/realserver/host"
)

func TestExaminePings(t *testing.T) {
	n, _, director := network(t)
	other := n.Host("other", "192.0.2.11/24", "2001:db8::11/64")
	other.AddAddr("eth0", v4)
	other.AddAddr("eth0", v6)
	for _, held := range []bool{true, false} {
		if !held {
			other.DelAddr("eth0", v4)
			other.DelAddr("eth0", v6)
		}
		for _, addr := range []netip.Addr{v4Addr, v6Addr} {
			var ping bool
			err := director.Do(func() error {
				kernel, err := vip.Read()
				if link, ok := kernel.Link("eth0"); ok {
					ping, _, err = vip.Examine(t.Context(), link, addr, [6]byte(other.MAC()))
				}
				return err
			})
			if err != nil || ping != held {
				t.Errorf("%s, held %v: ping %v, %v", addr, held, ping, err)
			}
		}
	}
}

func TestNextHop(t *testing.T) {
	_, _, director := network(t)
	director.Run("ip", "route", "add", "198.51.100.0/24", "via", "192.0.2.21")
	director.Run("ip", "route", "add", "203.0.113.0/24", "via", "inet6", "2001:db8::21")
	for to, want := range map[string]string{"192.0.2.22": "192.0.2.22", "198.51.100.1": "192.0.2.21", "203.0.113.1": "2001:db8::21"} {
		var hop netip.Addr
		err := director.Do(func() (err error) {
			hop, _, err = host.NextHop(netip.MustParseAddr(to), nil)
			return err
		})
		if err != nil || hop.String() != want {
			t.Errorf("to %s: %v, %v; want %s", to, hop, err, want)
		}
	}
}
