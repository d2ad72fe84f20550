package vip

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestCablesOfBalanceALB pulls and returns each cable. Before that, the client has the MAC address of the port that fails,
// as it may from the bond's ARP replies.
func TestCablesOfBalanceALB(t *testing.T) {
	for _, c := range []struct{ name, face, director, client string }{
		{"bond", "bond7", "link set bond7 up", "type macvlan"},
		{"VLAN", "upper", "link add upper link bond7 up type vlan id 7", "type vlan id 7"},
		{"bridge", "upper", "link add upper up type bridge; link set bond7 master upper", "type macvlan"},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := lab.New(t)
			client := n.Bare("client").Attach("switch", "eth0")
			ip(client, "link add lan link eth0 up "+c.client+"; address add 192.0.2.1/24 dev lan")
			director := n.Bare("director")
			ip(director, "link add bond7 up type bond mode balance-alb miimon 100")
			for _, port := range []string{"eth0", "eth1"} {
				director.Attach("switch", port)
				ip(director, "link set "+port+" down; link set "+port+" master bond7")
			}
			ip(director, c.director+"; address add 192.0.2.10/24 dev "+c.face)
			director.Web(":80", "director")
			addrs := []string{v4Addr.String(), "192.0.2.10"} // health checks need the second
			announcements := client.Capture(lab.GratuitousARP(v4Addr), "lan")
			start(director, wants(v4+"@"+c.face))
			lab.Eventually(t, "the director has the address", holds(director, c.face, v4))
			time.Sleep(5 * time.Second)
			for _, f := range announcements.Stop() {
				if got := f.Data[21]; got != 1 {
					t.Errorf("an announcement has the ARP operation %d, want only requests", got)
					break
				}
			}
			servedAfter := func(what string) {
				time.Sleep(500 * time.Millisecond)
				for _, addr := range addrs {
					if _, err := client.Get("http://"+addr+"/", time.Second); err != nil {
						t.Errorf("%s after %s: got %v, want an answer", addr, what, err)
					}
				}
				time.Sleep(5 * time.Second)
			}
			for _, port := range []string{"eth1", "eth0"} {
				for _, addr := range addrs {
					ip(client, "neighbor replace "+addr+" dev lan nud reachable lladdr "+director.MAC(port).String())
				}
				director.Cut(port)
				servedAfter("the loss of " + port)
				director.Heal(port)
				servedAfter("the return of " + port)
			}
		})
	}
}
