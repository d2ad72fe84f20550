package forwarding

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestSorryServerBesideNAT has a sorry server that is set up like the real server, and so lacks the VIP.
func TestSorryServerBesideNAT(t *testing.T) {
	f := farm.New(t, 2)
	webs := f.StartWebs()
	f.RouteForNAT()
	f.StartReady(scenario.WebBy("nat", scenario.Web1, `fallback = { address = "192.168.0.102" }`))
	pageFrom := func(name string) func() bool {
		return func() bool {
			got, _ := f.Client.Get("http://"+farm.VIP4+"/", time.Second)
			return strings.TrimSpace(got) == name
		}
	}
	lab.Eventually(t, "the real server answers", pageFrom("web1"))
	webs[0].Close()
	lab.Eventually(t, "the sorry server answers", pageFrom("web2"))
}
