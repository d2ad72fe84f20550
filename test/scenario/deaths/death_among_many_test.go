package deaths

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestDeathAmongThousand kills a real server while the director watches 1,000 others that have clients. The limits
// need a fast processor, such as the virtual clock makes; in qemu the test fails, and prints the times.
func TestDeathAmongThousand(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	f.Nodes[1].Run("ip", "route", "add", "local", "10.1.0.0/22", "dev", "lo")
	f.Nodes[1].Web(":81", "many")
	f.Host.Route("10.1.0.0/22", scenario.Web2)
	// An ARP request that web1 loses while it is cut off would delay its answers for up to 1 s. The director would take
	// them for slow pages, and wait for more connections at the next death.
	f.Nodes[0].Run("ip", "neigh", "replace", f.Client.Addr("4").String(), "lladdr", f.Client.MAC().String(), "dev", "eth0", "nud", "permanent")
	var many strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&many, "{ address = \"10.1.%d.%d\" },", i/250, 1+i%250)
	}
	f.StartReady(scenario.PairFile("scheduler = \"rr\"\n"+scenario.Rarely, false) +
		fmt.Sprintf("[[virtual]]\naddress = \"%s:81\"\nscheduler = \"rr\"\n%sreal = [%s]\n", farm.VIP4, scenario.Rarely, &many))
	time.Sleep(15 * time.Second) // for the second run of the checks
	others := f.Client.Load("http://" + farm.VIP4 + ":81")
	load := f.Client.Load("http://"+farm.VIP4, lab.Deadline(4*time.Second))

	suspended := regexp.MustCompile(`time=(\S+) .*step="-e -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 0"`)
	kill := func(what string, limit time.Duration, fail, mend func()) {
		awaitServer(t, load, "web1", 5*time.Second)
		time.Sleep(1030 * time.Millisecond)
		seen := len(f.Proc.Output())
		fail()
		began := time.Now()
		var step []string
		lab.Within(t, time.Minute, "web1 has weight 0", func() bool {
			step = suspended.FindStringSubmatch(f.Proc.Output()[seen:])
			return step != nil
		})
		at, _ := time.Parse(time.RFC3339, step[1])
		t.Logf("%s: weight 0 after %v", what, at.Sub(began))
		if at.Sub(began) > limit+40*time.Millisecond { // until its first client
			t.Errorf("%s: want at most %v", what, limit)
		}
		mend()
	}
	for range 3 {
		kill("refused", scenario.RefusedLimit, webs[0].Close, webs[0].Reopen)
		kill("silent", scenario.SilentLimit, func() { f.Nodes[0].Cut() }, func() { f.Nodes[0].Heal() })
	}
	scenario.NoneFailed(t, others.Stop())
}
