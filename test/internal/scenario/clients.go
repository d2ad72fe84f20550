package scenario

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// Echoes is a second virtual service, for connections that are held.
const Echoes = `
[[virtual]]
name = "echo"
address = "192.168.0.105:7"
scheduler = "rr"
[virtual.check]
type = "connect"
[[virtual.real]]
` + farm.Real1 + "\n[[virtual.real]]\n" + farm.Real2 + "\n"

// ConnectionsOf returns the connections in a director's kernel, as in /proc/net/ip_vs_conn.
func ConnectionsOf(t *testing.T, director *lab.Host) string {
	t.Helper()
	var list []byte
	err := director.Do(func() (err error) {
		list, err = os.ReadFile("/proc/thread-self/net/ip_vs_conn")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return string(list)
}

// FillTables gives all directors so many established connections to the virtual service web.
func FillTables(c *farm.Cluster, connections uint32) {
	lab.Eventually(c.T, "the stream has begun", c.Directors[1].HasAllConnections)
	c.Client.FillTables(netip.MustParseAddrPort(farm.VIP4+":80"), netip.MustParseAddrPort(Web1+":80"), func() bool {
		return !slices.ContainsFunc(c.Directors, func(l *farm.Director) bool { active, _ := l.Connections("web"); return active < connections })
	})
	for _, l := range c.Directors {
		lab.Eventually(c.T, l.Name+"'s kernel has taken the queued connections", func() bool {
			before, _ := l.Connections("web")
			time.Sleep(500 * time.Millisecond)
			after, _ := l.Connections("web")
			return after <= before
		})
	}
}

// Flow is a UDP client that always sends from the same port, without a pause
// that would end its connection in the kernel.
type Flow struct {
	t    *testing.T
	Conn net.Conn
}

func NewFlow(t *testing.T, from *lab.Host, to string) Flow {
	t.Helper()
	conn, err := from.Dial("udp", to, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	return FlowOn(t, conn)
}

// FlowOn returns the flow of a connected socket, which the end of the test closes.
func FlowOn(t *testing.T, conn net.Conn) Flow {
	t.Cleanup(func() { conn.Close() })
	return Flow{t, conn}
}

// Ask returns the name of the server that answers, or "".
func (f Flow) Ask() string {
	f.t.Helper()
	if _, err := fmt.Fprintln(f.Conn, "hello"); err != nil {
		return ""
	}
	_ = f.Conn.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
	buf := make([]byte, 100)
	n, err := f.Conn.Read(buf)
	if err != nil {
		return ""
	}
	name, _, _ := strings.Cut(string(buf[:n]), " ")
	return name
}
