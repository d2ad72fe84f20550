package vip

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/test/lab"
)

// ip runs commands of the program ip, which semicolons separate.
func ip(h *lab.Host, commands string) {
	for command := range strings.SplitSeq(commands, ";") {
		h.Run(append([]string{"ip"}, strings.Fields(command)...)...)
	}
}

// TestConflictsOnlyInOwnNetwork: another machine has the addresses, untagged or in a VLAN.
func TestConflictsOnlyInOwnNetwork(t *testing.T) {
	const vlan = "link add upper link eth0 up type vlan id 20"
	const enslave = "; link set eth0 down; link set eth0 master upper; link set eth0 up"
	for _, c := range []struct {
		name, setup  string
		ours, theirs string // the interfaces of the addresses
		conflict     bool
	}{
		{"another VLAN", vlan, "eth0", "upper", false},
		{"a VLAN that the director lacks", "link set eth0 up", "eth0", "upper", false},
		{"untagged beside our VLAN", vlan, "upper", "eth0", false},
		{"the same VLAN", vlan, "upper", "upper", true},
		{"bond", "link add upper up type bond mode active-backup" + enslave, "upper", "eth0", true},
		{"balance-alb", "link add upper up type bond mode balance-alb" + enslave, "upper", "eth0", true},
		{"bridge", "link add upper up type bridge" + enslave, "upper", "eth0", true},
		{"macvlan", "link add upper link eth0 up type macvlan", "upper", "eth0", true},
		{"below a macvlan", "link add upper link eth0 up type macvlan", "eth0", "eth0", true},
		{"VRF", "link add upper up type vrf table 7" + enslave, "eth0", "eth0", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			other, director := pair(t)
			ip(other, vlan)
			ip(director, c.setup)
			watcher := start(director, envWatch+"="+c.ours)
			lab.Eventually(t, "the watcher has started", func() bool { return watcher.Output() != "" })
			start(other, wants(v4+"@"+c.theirs, v6+"@"+c.theirs))
			lab.Eventually(t, "the other machine has the addresses", holds(other, c.theirs, v6))
			time.Sleep(5 * time.Second)
			for _, addr := range []netip.Addr{v4Addr, v6Addr} {
				if got := strings.Contains(watcher.Output(), "announced "+addr.String()); got != c.conflict {
					t.Errorf("received an announcement of %s: got %v, want %v", addr, got, c.conflict)
				}
			}
			if c.conflict {
				p := start(director, wants(v4+"@"+c.ours), probing)
				lab.Eventually(t, "a probe is answered", func() bool { return strings.Contains(p.Output(), "is in use by") })
			}
		})
	}
}

// envWatch makes the test binary print the claims to the addresses that it receives on this interface.
const envWatch = "VIPLAB_WATCH"

func watch(name string) {
	kernel, err := vip.Read()
	if err != nil {
		panic(err)
	}
	link, _ := kernel.Link(name)
	w := vip.NewNeighborWatcher(slog.Default())
	w.Watch([]vip.WatchedInterface{{Link: link, Addrs: []netip.Addr{v4Addr, v6Addr}}})
	go w.Run(context.Background())
	fmt.Println("watching")
	for a := range w.Announcements() {
		fmt.Println("announced", a.Addr)
	}
}
