package deaths

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestLostNeighborEntry has a healthy real server that has forgotten the director's MAC address, and whose questions for it
// are lost. With direct routing its clients notice nothing, but it can't answer the director's handshakes.
func TestLostNeighborEntry(t *testing.T) {
	for family, vip := range map[string]string{"ipv4": farm.VIP4, "ipv6": farm.VIP6} {
		t.Run(family, func(t *testing.T) {
			f := farm.New(t, 2)
			f.StartWebs()
			f.SetUpNodes("dr", vip)
			f.StartReady(scenario.PairFile("scheduler = \"rr\"\n"+scenario.Rarely, vip == farm.VIP6))
			load := f.Client.Load("http://"+scenario.Target(vip, 80), lab.Every(100*time.Millisecond))
			time.Sleep(time.Second)
			scenario.NoneFailed(t, load.Stop())

			f.Nodes[0].SetSysctl("net."+family+".neigh.eth0.mcast_solicit", "0")
			f.Nodes[0].Run("ip", "neigh", "del", map[string]string{farm.VIP4: "192.168.0.103", farm.VIP6: "fd00::103"}[vip], "dev", "eth0")
			for range 2 { // a connection that stays open is a reason to look
				c, err := f.Client.Dial("tcp", scenario.Target(vip, 80), time.Second)
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
			}
			time.Sleep(2 * time.Second)
			if strings.Contains(f.Proc.Output(), scenario.Unresponsive) {
				t.Error("a healthy server was suspended")
			}
		})
	}
}
