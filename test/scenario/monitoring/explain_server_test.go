package monitoring

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestExplainListsClients: a drain waits for three connections of one client, and for a network's sticky session.
func TestExplainListsClients(t *testing.T) {
	f := newClientFarm(t, 2)
	const keys = "scheduler = \"fo\"\npersistence = \"1h\"\n" // all clients get the last server
	f.StartReady(f.services(1, keys, keys+"persistence_netmask = 64"))
	f.AwaitState("1-ipv4", "192.168.0.104:1", status.StateUp)
	f.AwaitState("1-ipv6", "[fd00::104]:1", status.StateUp)
	for _, i := range []int{2, 2, 2, 0, 1} {
		f.connect(netip.AddrPortFrom(f.clients[i], 0), 1)
	}
	drain := f.Host.Start(f.Argv("drain", "192.168.0.104", "--wait")...)
	lab.Eventually(t, "the drain names the command", func() bool {
		return strings.Contains(drain.Output(), `"ipvsd explain 192.168.0.104" lists the clients`)
	})

	f.explain("192.168.0.104", 0, `has 2 clients\.\n +192.168.0.18: 3 connections, 1 sticky session\n +192.168.0.17: 1 conn`)
	var answer struct{ Clients status.Clients }
	if err := json.Unmarshal([]byte(f.Must("explain", "fd00::104", "--json")), &answer); err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(answer.Clients.Busiest), "[{fd00::17 1 0} {fd00::/64 0 1}]"; got != want {
		t.Errorf("with IPv6: got %s, want %s", got, want)
	}
}
