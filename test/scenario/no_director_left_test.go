package scenario

import (
	"syscall"
	"testing"
	"time"
)

// TestNoDirectorLeft does what docs/operations.md says for the case that no director runs:
// the machine of a stopped director serves with the address added by hand, and a web server
// can be the director.
func TestNoDirectorLeft(t *testing.T) {
	f := newFarm(t, 2)
	f.webs()
	f.setup("dr", vip4)
	allAnswer := func(when string) {
		t.Helper()
		load := f.client.Load("http://" + vip4 + "/")
		time.Sleep(time.Second)
		r := load.Stop()
		noneFailed(t, r)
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
	f.start(file)
	f.proc.Signal(syscall.SIGTERM)
	if err := f.proc.Wait(patience); err != nil {
		t.Fatal(err)
	}
	f.director.Run("ip", "address", "add", vip4+"/32", "dev", "eth0")
	allAnswer("address added by hand")

	f.director.Cut()
	f.director, f.dir = f.nodes[0], t.TempDir()
	f.start(file)
	allAnswer("a web server is the director")
}
