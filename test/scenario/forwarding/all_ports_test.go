package forwarding

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestAllPorts has a virtual service for all ports of an address: a client
// reaches the same real server on each port, and another one when that dies. A
// virtual service with a port of the same address has its own real servers.
func TestAllPorts(t *testing.T) {
	f := farm.New(t, 2)
	f.SetUpNodes("dr", farm.VIP4)
	first := map[string]*lab.Echo{}
	for _, h := range f.Nodes {
		first[h.Name] = h.Echo("tcp", ":7", h.Name)
		h.Echo("tcp", ":8", h.Name)
	}
	f.Nodes[1].Echo("tcp", ":9", "own")
	f.StartReady(`
[[virtual]]
name = "all"
address = "192.168.0.105:0"
scheduler = "rr"
persistence = "1m"
[virtual.check]
port = 7
` + kindCheck + `
[[virtual]]
name = "own"
address = "192.168.0.105:9"
[[virtual.real]]
` + farm.Real2 + "\n")
	f.AwaitTable("-A -t 192.168.0.105:0 -s rr -p 60", "-a -t 192.168.0.105:0 -r 192.168.0.101:0 -g -w 1", "-a -t 192.168.0.105:0 -r 192.168.0.102:0 -g -w 1")
	f.AwaitState("own", "192.168.0.102:9", status.StateUp)

	ask := func(port string) string {
		t.Helper()
		name, err := f.Client.Get("tcp://192.168.0.105:"+port, time.Second)
		if err != nil {
			t.Errorf("port %s: %v", port, err)
		}
		return name
	}
	server := ask("7")
	for range 4 {
		if a, b := ask("7"), ask("8"); a != server || b != server {
			t.Errorf("the client of %s was served by %s on port 7 and by %s on port 8", server, a, b)
		}
	}
	if got := ask("9"); got != "own" {
		t.Errorf("port 9 is served by %s", got)
	}

	first[server].Close()
	lab.Eventually(t, "the client is served by the other real server", func() bool {
		name, err := f.Client.Get("tcp://192.168.0.105:8", time.Second)
		return err == nil && name != server
	})
}

// TestMarkJoinsPorts has a mark from the operator's own rule, as in docs/schedulers.md:
// a client reaches the same real server on both ports.
func TestMarkJoinsPorts(t *testing.T) {
	f := farm.New(t, 2)
	f.SetUpNodes("dr", farm.VIP4)
	for _, h := range f.Nodes {
		h.Echo("tcp", ":80", h.Name)
		h.Echo("tcp", ":443", h.Name)
	}
	f.Host.Run("iptables", "-t", "mangle", "-A", "PREROUTING", "-d", farm.VIP4, "-p", "tcp", "-m", "multiport", "--dports", "80,443",
		"-j", "MARK", "--set-mark", "1")
	f.StartReady(`
[[vip]]
address = "192.168.0.105"

[[virtual]]
fwmark = 1
family = "ipv4"
scheduler = "rr"
persistence = "30m"
check = { type = "connect", port = 80 }
real = ["192.168.0.101", "192.168.0.102"]
`)
	servers := map[string]int{}
	for _, port := range []string{"80", "443", "443", "80"} {
		name, err := f.Client.Get("tcp://192.168.0.105:"+port, time.Second)
		if err != nil {
			t.Fatalf("port %s: %v", port, err)
		}
		servers[name]++
	}
	if len(servers) != 1 {
		t.Errorf("the client was served by %v, want one real server", servers)
	}
}
