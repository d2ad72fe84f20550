package scenario

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestRealserverARP counts on the wire who answers ARP for the VIP: with setup
// the director alone, at every moment of setup and teardown; with the VIP on lo
// and nothing else, everybody.
func TestRealserverARP(t *testing.T) {
	client, director, nodes := scenario.NodeFarm(t)
	scenario.OnlyDirector(t, "before setup", director, client.ARP(scenario.NodeVIP4, 3))

	for _, h := range nodes {
		h.AddAddr("lo", scenario.NodeVIP4.String()+"/32")
	}
	if macs := client.ARP(scenario.NodeVIP4, 3); len(macs) != 3 {
		t.Errorf("VIP on lo without setup: %v answered, want all three machines", macs)
	}
	if missing, _ := scenario.NodeStatus(t, nodes[0], "--vip", scenario.NodeVIP4.String()); len(missing) != 2 {
		t.Errorf("status of a node set up by hand: missing %q, want both sysctls", missing)
	}
	for _, h := range nodes {
		h.DelAddr("lo", scenario.NodeVIP4.String()+"/32")
	}

	// From here on a node may never answer, not between two steps either: each
	// command of the plan by itself, there and back, and who answers after it.
	h := nodes[0]
	for _, command := range nodeCommands(scenario.RunRealserver(h, "setup", "-n", "--vip", scenario.NodeVIP4.String())) {
		h.Run("sh", "-c", command)
		scenario.OnlyDirector(t, "after "+command, director, client.ARP(scenario.NodeVIP4, 3))
	}
	h.Run("ip", "addr", "del", scenario.NodeVIP4.String()+"/32", "dev", "lo")
	h.SetSysctl("net.ipv4.conf.all.arp_ignore", "0")
	h.SetSysctl("net.ipv4.conf.all.arp_announce", "0")
	scenario.RunRealserver(h, "setup", "--vip", scenario.NodeVIP4.String())
	back := nodeCommands(scenario.RunRealserver(h, "teardown", "-n"))
	if len(back) != 3 {
		t.Errorf("teardown -n: %q, want the address and two sysctls", back)
	}
	for _, command := range back {
		h.Run("sh", "-c", command)
		scenario.OnlyDirector(t, "after "+command, director, client.ARP(scenario.NodeVIP4, 3))
	}
	scenario.RunRealserver(h, "teardown")

	// And as it really goes, with everybody asking all the time.
	leaks := client.Capture(func(f []byte) bool {
		return scenario.IsARP(f) && binary.BigEndian.Uint16(f[20:]) == 2 && netip.AddrFrom4([4]byte(f[28:32])) == scenario.NodeVIP4 &&
			!bytes.Equal(f[6:12], director.MAC())
	})
	asked := make(chan struct{})
	go func() {
		defer close(asked)
		for range 4 {
			client.ARP(scenario.NodeVIP4, 20)
		}
	}()
	for _, h := range nodes {
		scenario.RunRealserver(h, "setup", "--vip", scenario.NodeVIP4.String())
		scenario.RunRealserver(h, "teardown")
		scenario.RunRealserver(h, "setup", "--vip", scenario.NodeVIP4.String())
	}
	<-asked
	scenario.OnlyDirector(t, "with setup", director, client.ARP(scenario.NodeVIP4, 50))
	if frames := leaks.Stop(); len(frames) > 0 {
		t.Errorf("web nodes answered ARP for the VIP %d times while it came and went", len(frames))
	}
}

// nodeCommands are the shell commands of a dry run.
func nodeCommands(out string) []string {
	var list []string
	for line := range strings.Lines(out) {
		if !strings.HasPrefix(line, "note: ") {
			list = append(list, strings.TrimSpace(line))
		}
	}
	return list
}
