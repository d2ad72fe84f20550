package reload

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// The kernel counts vanished clients until tcp_timeout, and a server that returns from a drain has none of them.
// It gets its share with the file of "ipvsd init". The other cases show what docs/schedulers.md says about wlc.
func TestReturningServerGetsItsShare(t *testing.T) {
	for _, tt := range []struct {
		name, keys  string // the keys replace the scheduler that init writes
		least, most int    // percent of the new clients, for one of two servers
	}{
		{name: "init", least: 45, most: 55},
		{name: "wlc", keys: `scheduler = "wlc"`, least: 95, most: 100},
		{name: "wlc with a long slow start", keys: "scheduler = \"wlc\"\nslow_start = \"15m\"", least: 0, most: 55},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f, _ := farm.NewDR(t, 2)
			f.Host.Run(f.Binary, "init", "--vip", farm.VIP4, "--real", "web1=192.168.0.101,192.168.0.102", "-o", f.Config())
			file := farm.ReadFile(t, f.Config())
			if tt.keys != "" {
				file = strings.Replace(file, `scheduler = "wrr"`, tt.keys, 1)
			}
			f.StartReady(file)
			f.AwaitState("web", f.Node(0, false), "up")
			f.AwaitState("web", f.Node(1, false), "up")
			site := f.Client.Site(lab.SiteConfig{VIP: netip.MustParseAddrPort(farm.VIP4 + ":80"), Servers: f.Nodes, Seed: 1})
			site.Rush(6000)
			time.Sleep(16 * time.Second) // until nearly all connections that the kernel counts are stale

			f.Must("drain", "web1", "--deadline", "1s", "--wait")
			f.Must("enable", "web1", "--wait")
			site.Report()
			site.SetRate(60)
			time.Sleep(4 * time.Second)

			accepted := site.Report().Accepted
			if got := 100 * accepted["web1"] / (accepted["web1"] + accepted["web2"]); got < tt.least || got > tt.most {
				t.Errorf("web1 got %d %% of the new clients, want %d to %d %%", got, tt.least, tt.most)
			}
		})
	}
}
