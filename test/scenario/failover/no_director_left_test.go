package failover

import (
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestNoDirectorLeft does what docs/troubleshooting.md says for the case that no director runs:
// the machine of a stopped director serves with the address added by hand, and a web server
// can be the director.
func TestNoDirectorLeft(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	allAnswer := func(when string) {
		t.Helper()
		load := f.Client.Load("http://" + farm.VIP4 + "/")
		time.Sleep(time.Second)
		r := load.Stop()
		scenario.NoneFailed(t, r)
		if len(r.Servers) != 2 {
			t.Errorf("%s: want answers of both web servers: %v", when, r)
		}
	}
	const file = `
[[virtual]]
name = "web"
address = "192.168.0.105:80"
scheduler = "rr"
check = { type = "http", interval = "1s" }
real = [{ address = "192.168.0.101" }, { address = "192.168.0.102" }]
`
	f.StartReady(file)
	f.StopWith(syscall.SIGTERM, scenario.Patience)
	f.Host.Run("ip", "address", "add", farm.VIP4+"/32", "dev", "eth0")
	allAnswer("address added by hand")

	f.Host.Cut()
	f.Director = farm.NewDirector(t, f.Nodes[0])
	f.StartReady(file)
	allAnswer("a web server is the director")
}
