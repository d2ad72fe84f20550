package doctor

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestClientCards(t *testing.T) {
	link := func(index int, name, kind string, parent, master int) netlink.Link {
		return &netlink.GenericLink{LinkType: kind, LinkAttrs: netlink.LinkAttrs{
			Index: index, Name: name, ParentIndex: parent, MasterIndex: master, NetNsID: -1, RawFlags: unix.IFF_UP,
		}}
	}
	links := []netlink.Link{
		link(2, "eth0", "device", 0, 5), link(3, "eth1", "device", 0, 5), link(4, "eth2", "device", 0, 0),
		link(5, "bond0", "bond", 0, 0), link(6, "vlan7", "vlan", 5, 0),
		link(7, "veth0", "veth", 8, 0), link(8, "veth1", "veth", 7, 0),
	}
	for place, want := range map[string]string{"eth2": "eth2", "vlan7": "eth0 eth1", "lo": "eth0 eth1 eth2 veth0 veth1"} {
		f := Facts{places: map[netip.Addr]string{vip4: place}}
		if got := strings.Join(f.clientCards(links), " "); got != want {
			t.Errorf("with the VIP on %s: got %q, want %q", place, got, want)
		}
	}
}
