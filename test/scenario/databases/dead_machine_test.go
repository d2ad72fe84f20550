package databases

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestDeadMachine: the first real server's machine dies while its clients wait for an answer. The second one only
// drops the health checks, and its clients are still served.
func TestDeadMachine(t *testing.T) {
	f := farm.New(t, 2)
	f.Nodes = append(f.Nodes, f.Net.Host("web3", "192.168.0.104/24"))
	f.SetUpNodes("dr", farm.VIP4, farm.VIP6)
	for _, node := range f.Nodes {
		node.QuietServer(":9")
	}
	f.StartReady(`[check]
interval = "5s"
timeout = "2s"
[[virtual]]
name = "four"
address = "192.168.0.105:9"
scheduler = "rr"
real = ["192.168.0.101", "192.168.0.102", "192.168.0.104"]
[[virtual]]
name = "six"
address = "[fd00::105]:9"
scheduler = "rr"
check = { type = "ping" }
real = ["fd00::101", "fd00::102"]
`)
	f.AwaitTable("-a -t 192.168.0.105:9 -r 192.168.0.104:9 -g -w 1", "-a -t [fd00::105]:9 -r [fd00::102]:9 -g -w 1")
	lab.Eventually(t, "the director has the VIPs", func() bool { return f.HoldsVIP() && f.Holds(farm.VIP6) })
	sessions := map[string][]net.Conn{}
	for address, servers := range map[string]int{farm.VIP4 + ":9": 3, "[fd00::105]:9": 2} {
		for range servers {
			conn := waitingClient(t, f.Client, address)
			server := query(conn)
			sessions[server] = append(sessions[server], conn)
		}
	}

	f.Nodes[0].Cut()
	f.Nodes[1].Run("iptables", "-A", "INPUT", "-s", "192.168.0.103", "-j", "DROP")
	for _, conn := range sessions["web1"] {
		_, _ = io.WriteString(conn, "query\n") // countResets shows what becomes of it
	}
	if n := countResets(70*time.Second, sessions["web1"]...); n != 0 {
		t.Errorf("%d sessions were reset after a pause of 70 s", n)
	}
	if n := countResets(50*time.Second, sessions["web1"]...); n != 2 {
		t.Errorf("%d sessions of the dead machine were reset after 120 s, want 2", n)
	}
	for _, conn := range sessions["web2"] {
		if got := query(conn); got != "web2" {
			t.Errorf("the session to %s on the living machine got %q", conn.RemoteAddr(), got)
		}
	}
	if n := strings.Count(f.Proc.Output(), "answers no ARP"); n != 2 {
		t.Errorf("the log has the reason %d times, want 2", n)
	}

	f.Nodes[0].Heal()
	lab.Eventually(t, "the machine gets clients again", func() bool {
		return query(waitingClient(t, f.Client, farm.VIP4+":9")) == "web1"
	})
}

// query returns the name of the QuietServer that answers on a connection, or "".
func query(conn net.Conn) string {
	_ = conn.SetDeadline(time.Now().Add(3 * time.Second))
	defer conn.SetDeadline(time.Time{})
	_, _ = io.WriteString(conn, "query\n") // then the answer is missing
	answer := make([]byte, 64)
	n, _ := conn.Read(answer)
	return strings.TrimSpace(string(answer[:n]))
}
