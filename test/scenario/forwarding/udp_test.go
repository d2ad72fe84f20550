package forwarding

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestUDPClients has clients that never stop sending. Those of a real server
// that dies move to another one; those of one that is drained stay.
func TestUDPClients(t *testing.T) {
	f := farm.New(t, 2)
	f.SetUpNodes("dr", farm.VIP4)
	for _, h := range f.Nodes {
		h.Echo("udp", farm.VIP4+":53", h.Name)
	}
	f.StartReady(`
[[virtual]]
name = "dns"
address = "192.168.0.105:53"
protocol = "udp"
scheduler = "rr"
[virtual.check]
type = "ping"
` + kindCheck)
	for _, node := range []string{"192.168.0.101:53", "192.168.0.102:53"} {
		f.AwaitState("dns", node, status.StateUp)
	}
	flows := map[string]scenario.Flow{}
	for range f.Nodes {
		c := scenario.NewFlow(t, f.Client, "192.168.0.105:53")
		flows[c.Ask()] = c
	}
	if flows["web1"].Conn == nil || flows["web2"].Conn == nil {
		t.Fatalf("the clients are not on both real servers: %v", flows)
	}

	drain := f.Must("drain", "192.168.0.101")
	scenario.Says(t, drain, "1 UDP flow left")
	if strings.Contains(drain, "only this director") {
		t.Errorf("a director that manages its own VIP says: %s", drain)
	}
	scenario.Says(t, f.Must("status", "--json"), "1 inactive connection left")
	for range 50 {
		if got := flows["web1"].Ask(); got != "web1" {
			t.Fatalf("during the drain of web1 its client was answered by %q", got)
		}
		time.Sleep(100 * time.Millisecond)
	}
	f.Must("enable", "192.168.0.101")
	f.AwaitTable("-a -u 192.168.0.105:53 -r 192.168.0.101:53 -g -w 1")

	f.Nodes[0].Cut()
	died := time.Now()
	lab.Eventually(t, "the client of web1 is answered by web2", func() bool { return flows["web1"].Ask() == "web2" })
	t.Logf("the client of web1 moved to web2 after %v", time.Since(died))
	if got := flows["web2"].Ask(); got != "web2" {
		t.Errorf("the client of web2 was answered by %q", got)
	}
}
