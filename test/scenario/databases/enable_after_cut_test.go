package databases

import (
	"testing"

	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// A real server that is enabled right after a cut doesn't get its connections back. The API is faster than two commands.
func TestEnableRightAfterCut(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	for _, h := range f.Nodes {
		h.QuietServer(":7")
	}
	f.StartReady(farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2) + scenario.Echoes)
	f.AwaitTable("-a -t 192.168.0.105:7 -r 192.168.0.101:7 -g -w 1", "-a -t 192.168.0.105:7 -r 192.168.0.102:7 -g -w 1")
	client := api.NewClient(f.Socket())
	for range 5 {
		resting := f.Client.Rest(10, "192.168.0.105:7")
		resting.Forget("web2")
		for _, path := range []string{"/v1/disable", "/v1/enable"} {
			if err := client.Post(t.Context(), path, override.Request{Real: "192.168.0.101"}, &override.Response{}); err != nil {
				t.Fatal(err)
			}
		}
		if broken, all := resting.Broken(); broken != all {
			t.Errorf("%d connections were cut, want all %d", broken, all)
		}
	}
}
