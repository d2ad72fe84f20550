package checks

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestLostDatagramsTakeNoServerOut has DNS servers that listen only on the VIP, so they refuse the check's datagrams.
func TestLostDatagramsTakeNoServerOut(t *testing.T) {
	f := farm.New(t, 2)
	f.SetUpNodes("dr", farm.VIP4)
	for _, node := range f.Nodes {
		node.Echo("udp", farm.VIP4+":53", node.Name)
	}
	f.StartReady("[[virtual]]\nname = 'dns'\naddress = '192.168.0.105:53'\nprotocol = 'udp'\n" +
		"real = ['192.168.0.101', '192.168.0.102']\n")
	time.Sleep(25 * time.Second) // the ports are seen closed

	undo := scenario.DropInput(f.Nodes[0], "-p", "udp")
	time.Sleep(35 * time.Second)
	undo()
	time.Sleep(time.Minute)
	if got := farm.FindReal(f.Status(), "dns", scenario.Web1+":53"); got.State != status.StateUp {
		t.Errorf("got %+v, want a server that is up", got)
	}
}
