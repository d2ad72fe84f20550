package checks

import (
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestPathVIPClosesNormally also wants that IPVS doesn't keep the ports of the checks for their real server.
func TestPathVIPClosesNormally(t *testing.T) {
	scenario.EachMode(t, false, func(t *testing.T, method string, ipv6 bool) {
		f := farm.New(t, 1)
		switch {
		case method == "nat":
			f.RouteForNAT()
		case ipv6:
			f.SetUpNodes(method, farm.VIP6)
		default:
			f.SetUpNodes(method, farm.VIP4)
		}
		l, err := f.Nodes[0].Listen("tcp", ":80")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		var ended, reset atomic.Int32
		go func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				if _, err := c.Read(make([]byte, 1)); err != io.EOF {
					reset.Add(1)
				}
				_ = c.Close()
				ended.Add(1)
			}
		}()
		file := `[[virtual]]
address = "` + farm.VIP4 + `:80"
forward = "` + method + `"
real = ["` + f.Node(0, ipv6) + `"]
check = { type = "connect", path = "vip", interval = "200ms" }`
		if ipv6 {
			file = scenario.InIPv6(file)
		}
		f.StartReady(file)
		lab.Eventually(t, "five checks have ended", func() bool { return ended.Load() >= 5 })
		if got := reset.Load(); got != 0 {
			t.Errorf("the server got %d resets, want none", got)
		}
		if list := f.Host.Run("ipvsadm", "-Lnc"); strings.Count(list, " CLOSE ") < 5 {
			t.Errorf("want five connections in the state CLOSE, got\n%s", list)
		}
		lab.Eventually(t, "the server's sockets are closed", func() bool { return f.Nodes[0].Run("ss", "-Htn", "state", "last-ack") == "" })
	})
}
