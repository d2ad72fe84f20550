package realserver

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestVIPHasHostScope: a new VIP is not among the node's global addresses, and an existing one stays as it is. Both serve.
func TestVIPHasHostScope(t *testing.T) {
	f := farm.New(t, 2)
	f.StartWebs()
	f.Nodes[1].AddAddr("lo", farm.VIP4+"/32")
	f.SetUpNodes("dr", farm.VIP4)
	for i, want := range []string{"scope host", "scope global"} {
		scenario.Says(t, f.Nodes[i].Run("ip", "address", "show", "to", farm.VIP4), want)
	}
	f.StartReady(farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2))
	load := f.Client.Load("http://" + farm.VIP4 + "/")
	lab.Eventually(t, "both web servers answer", func() bool { return len(load.Report().Servers) == 2 })
	load.Stop()

	scenario.RunRealserver(f.Nodes[0], "teardown")
	if farm.HasAddress(f.Nodes[0], "lo", farm.VIP4) {
		t.Error("teardown has left the VIP")
	}
}
