//go:build debiankernel

package databases

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// TestDebianResetsOnLeftVIP: the directors run a server behind plain VIPs. Its clients only wait, on another machine and
// on the holder. One VIP stays on lo, as on a real server.
func TestDebianResetsOnLeftVIP(t *testing.T) {
	const onLo = "192.168.0.106"
	c := farm.NewCluster(t, 2)
	one, two := c.Directors[0], c.Directors[1]
	for _, d := range c.Directors {
		d.Host.QuietServer(":9")
		farm.SetUpNodeByHand(d.Host, onLo)
	}
	c.StartWith(func(i int) string {
		file := c.Head(i, farm.Witnessed)
		for _, vip := range []string{farm.VIP4, farm.VIP6, onLo} {
			file += "[[vip]]\naddress = '" + vip + "'\n"
		}
		return file
	})
	var waiting []net.Conn
	for _, address := range []string{farm.VIP4 + ":9", "[fd00::105]:9"} {
		waiting = append(waiting, waitingClient(t, c.Client, address), waitingClient(t, one.Host, address))
	}
	spared := []net.Conn{waitingClient(t, one.Host, onLo+":9"), waitingClient(t, c.Client, "192.168.0.111:9")}

	one.Must("failover")
	two.Must("failover")
	c.AwaitHolder(one.Name)
	time.Sleep(8 * time.Second)
	for _, conn := range waiting {
		if query(conn) != one.Name {
			t.Fatalf("a failover that was undone broke %s to %s", conn.LocalAddr(), conn.RemoteAddr())
		}
	}

	one.Must("failover")
	time.Sleep(8 * time.Second)
	for _, conn := range waiting {
		_ = conn.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
		if _, err := conn.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s still waits for %s", conn.LocalAddr(), conn.RemoteAddr())
		}
	}
	for _, vip := range []string{farm.VIP4, "[fd00::105]"} {
		if left := one.Host.Run("ss", "-Htn", "state", "established", "src", vip); left != "" {
			t.Errorf("the former holder still has:\n%s", left)
		}
	}
	for _, conn := range spared {
		if query(conn) != one.Name {
			t.Errorf("the connection to %s broke", conn.RemoteAddr())
		}
	}
}
