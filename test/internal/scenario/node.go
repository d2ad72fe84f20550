package scenario

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

var (
	NodeVIP4 = netip.MustParseAddr("192.168.0.105")
	NodeVIP6 = netip.MustParseAddr("fd00::105")
)

// NodeFarm is a client, a director that holds both VIPs on eth0, and two web
// nodes with folders of their own for what setup writes.
func NodeFarm(t *testing.T) (client, director *lab.Host, nodes []*lab.Host) {
	t.Helper()
	n := lab.New(t)
	client = n.Host("client", "192.168.0.1/24", "fd00::1/64")
	director = n.Host("director", "192.168.0.103/24", "fd00::103/64", NodeVIP4.String()+"/32", NodeVIP6.String()+"/128")
	for i := range 2 {
		h := n.Host(fmt.Sprintf("web%d", i+1), fmt.Sprintf("192.168.0.%d/24", 101+i), fmt.Sprintf("fd00::%d/64", 101+i))
		farm.IsolateRecord(h)
		nodes = append(nodes, h)
	}
	return client, director, nodes
}

func RunRealserver(h *lab.Host, args ...string) string {
	return h.Run(append([]string{farm.Binary(), "realserver"}, args...)...)
}

// NodeStatus runs `realserver status` and returns what is missing.
func NodeStatus(t *testing.T, h *lab.Host, args ...string) (missing []string, text string) {
	t.Helper()
	out, err := h.Try(append([]string{farm.Binary(), "realserver", "status", "--json"}, args...)...)
	var report struct {
		Missing []struct{ What string }
	}
	if jsonErr := json.Unmarshal([]byte(out), &report); jsonErr != nil {
		t.Fatalf("status --json: %v\n%s", jsonErr, out)
	}
	if (err != nil) != (len(report.Missing) > 0) {
		t.Errorf("status: exit status %v with %d missing pieces", err, len(report.Missing))
	}
	for _, m := range report.Missing {
		missing = append(missing, m.What)
	}
	return missing, out
}

func OnlyDirector(t *testing.T, when string, director *lab.Host, macs []net.HardwareAddr) {
	t.Helper()
	if len(macs) != 1 || !bytes.Equal(macs[0], director.MAC()) {
		t.Errorf("%s: %v answered, want the director %v alone", when, macs, director.MAC())
	}
}

func IsARP(f []byte) bool { return len(f) >= 42 && f[12] == 8 && f[13] == 6 }
