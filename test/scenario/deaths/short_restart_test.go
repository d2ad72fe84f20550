package deaths

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestRestartWithoutTestConnection: in a director's first 30 s, the only test connection finds the refusal.
// The server then waits for its next check.
func TestRestartWithoutTestConnection(t *testing.T) {
	for _, method := range []string{"dr", "nat"} {
		t.Run(method, func(t *testing.T) {
			f := scenario.NewLimitedFarm(t, method)
			f.StartReady(scenario.PairFile(fmt.Sprintf("scheduler = \"rr\"\nforward = %q\ncheck = { type = \"connect\", fall = 3 }", method), false))
			checks := func() int { return scenario.RulePackets(t, f.Nodes[0], "iptables", "limit-80", 1) }
			time.Sleep(time.Second)
			for before := checks(); checks() == before; {
				time.Sleep(500 * time.Millisecond)
			}
			load := f.Client.Load("http://" + farm.VIP4)
			defer load.Stop()
			time.Sleep(time.Second)
			f.WebServers[0].Close()
			time.Sleep(900 * time.Millisecond)
			f.WebServers[0].Reopen()
			awaitServer(t, load, "web1", defaultInterval)
			if !strings.Contains(f.Proc.Output(), scenario.Unresponsive) {
				t.Error("web1 was not suspended")
			}
			if n := f.Status().Virtuals[0].Reals[0].Failures; n != 1 {
				t.Errorf("web1 has %d failures, want 1", n)
			}
			f.NeverRejected("a restart")
		})
	}
}
