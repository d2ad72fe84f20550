package realserver

import "testing"

func natNodeTrial(t *testing.T, routes ...string) *nodeTrial {
	r := &nodeRecipe{method: "nat", card: "eth0", flags: []string{"--vip $VIP --method nat --gateway $LAN.103"}}
	r.add("ip addr add $LAN.101/$NET dev eth0")
	r.add(routes...)
	return newNodeTrial(t, r)
}

func TestNodeRoutes(t *testing.T) {
	t.Run("the mask 0 on lo adds no route", func(t *testing.T) {
		r := &nodeRecipe{method: "dr", card: "eth0", flags: []string{"--vip $VIP"}}
		r.set("all", "arp_ignore", "1")
		r.set("all", "arp_announce", "2")
		r.add("ip addr add $LAN.101/$NET dev eth0", "ip route add default via $LAN.1", "ip addr add $VIP/0 dev lo")
		if class := newNodeTrial(t, r).judge(); class != "working" {
			t.Errorf("the node counts as %q, want working", class)
		}
	})
	t.Run("a route to the client bypasses the director", func(t *testing.T) {
		x := natNodeTrial(t, "ip route add default via $LAN.103", "ip route add $FAR.0/$NET via $LAN.1")
		if !x.observe().drops {
			t.Fatal("the client is served")
		}
		if report := x.status(); len(notesNaming(report.Notes, []string{"a route that bypasses the director"})) != 1 {
			t.Errorf("no note names the route: %+v", report)
		}
	})
	t.Run("an earlier fix has another gateway", func(t *testing.T) {
		x := natNodeTrial(t, "ip route add default via $LAN.1", "ip route add default via $LAN.1 table 4105", "ip rule add from $LAN.101 table 4105")
		if class := x.judge(); class != "fault" {
			t.Errorf("the node counts as %q, want a fault", class)
		}
	})
}
