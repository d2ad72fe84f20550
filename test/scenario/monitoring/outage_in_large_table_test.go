package monitoring

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// openLongConnections opens four connections a second until the test ends, and closes none before that. Their clients wait
// 10 s for the handshake, and then ask every 10 s, unless they are quiet.
func openLongConnections(t *testing.T, from *lab.Host, addr string, quiet *atomic.Bool) {
	every := func(d time.Duration, f func()) {
		for t.Context().Err() == nil {
			f()
			time.Sleep(d)
		}
	}
	client := func() {
		c, err := from.Dial("tcp", addr, 10*time.Second)
		if err != nil {
			return
		}
		defer c.Close()
		_ = c.(*net.TCPConn).SetKeepAlive(false)
		go func() { _, _ = io.Copy(io.Discard, c) }()
		every(10*time.Second, func() {
			if !quiet.Load() {
				fmt.Fprintf(c, "GET / HTTP/1.1\r\nHost: web\r\nCookie: %0400d\r\n\r\n", 0)
			}
		})
	}
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	clients.Go(func() { every(250*time.Millisecond, func() { clients.Go(client) }) })
}

// TestOutageInLargeTable has direct routing and only long connections, so the counters are alike before, in and after the outage.
func TestOutageInLargeTable(t *testing.T) {
	f := newServedFarm(t, "dr", false, "")
	f.fillTable()
	var quiet atomic.Bool
	openLongConnections(t, f.Client, farm.VIP4+":80", &quiet)
	time.Sleep(scenario.NoticeWithin)
	if strings.Contains(f.Proc.Output(), "clients fail") {
		t.Fatal("the log says that clients fail while they are served")
	}

	quiet.Store(true) // otherwise the time of the first report depends on chance
	time.Sleep(time.Second)
	for _, h := range f.Nodes {
		f.iptables(h, "-I INPUT -d "+farm.VIP4+" -j DROP")
	}
	awaitClientFailure(f.Farm, "handshake", f.Node(0, false), f.Node(1, false))
	quiet.Store(false)
	time.Sleep(25 * time.Second)
	if strings.Contains(f.Proc.Output(), "clients no longer fail") {
		t.Error("the log says that clients no longer fail during the outage")
	}

	for _, h := range f.Nodes {
		f.iptables(h, "-F")
	}
	lab.Within(t, 30*time.Second, "the status says that clients are served", func() bool { return f.Status().Virtuals[0].ClientsFail == nil })
}
