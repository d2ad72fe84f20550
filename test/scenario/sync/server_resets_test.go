package sync

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// dialFrom returns a connection from a port, or from any with 0, that a quiet server has answered.
// It ends with a reset, after which the kernel keeps its entry for only 10 s.
func dialFrom(t *testing.T, h *lab.Host, port int, addr string) (conn net.Conn) {
	t.Helper()
	err := h.Do(func() (err error) {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{Port: port}, Timeout: 3 * time.Second, KeepAlive: -1}
		conn, err = dialer.Dial("tcp", addr)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.(*net.TCPConn).SetLinger(0)
	fmt.Fprintln(conn)
	if _, err := fmt.Fscanln(conn, new(string)); err != nil {
		t.Fatal(err)
	}
	return conn
}

// TestServerResets: with nat, the standby's copy ends with a server's reset, although no table follows in a large one.
// A client that comes back from the same port keeps its copy.
func TestServerResets(t *testing.T) {
	const each = 4
	services := []struct{ name, keys, real, addr string }{
		{"port", `address = "192.168.0.105:19"`, "192.168.0.101:9", farm.VIP4 + ":19"},
		{"ipv6", `address = "[` + farm.VIP6 + `]:9"`, "[fd00::101]:9", "[" + farm.VIP6 + "]:9"},
		{"mark", "fwmark = 5\naddress = \"192.168.0.105:9,10\"", "192.168.0.101", farm.VIP4 + ":9"},
	}
	c := farm.NewCluster(t, 2)
	server := c.Nodes[0]
	server.Route("192.168.0.1/32", "192.168.0.111")
	server.Route("fd00::1/128", "fd00::111")
	for _, scope := range []string{"ipv4.conf.all", "ipv4.conf.eth0", "ipv6.conf.eth0"} {
		server.SetSysctl("net."+scope+".accept_redirects", "0")
	}
	var file string
	for _, s := range services {
		const format = "[[virtual]]\nname = %q\n%s\nforward = \"nat\"\ncheck.type = \"on\"\nreal = [%q]\n"
		file += fmt.Sprintf(format, s.name, s.keys, s.real)
	}
	p := startPair(c, file)
	p.fill()
	open := make([]net.Conn, each*len(services))
	connect := func() {
		for i, former := range open {
			if former != nil {
				_, _ = former.Read(make([]byte, 1)) // the reset
				former.Close()
			}
			open[i] = dialFrom(t, c.Client, 2000+i, services[i/each].addr)
		}
	}
	wantOpen := func(when string, want uint32) {
		t.Helper()
		p.wait(2 * time.Second)
		for _, s := range services {
			if got, _ := p.standby.Connections(s.name); got != want {
				t.Errorf("%s, the standby has %d open connections for %s, want %d", when, got, s.name, want)
			}
		}
	}

	crash := server.QuietServer(":9")
	connect()
	wantOpen("at first", each)
	crash()
	crash = server.QuietServer(":9")
	connect()
	wantOpen("when the clients are back", each)
	crash()
	wantOpen("after the resets", 0)
	if !p.standbyHasAll() {
		t.Errorf("the standby lacks connections: %v", p.standby.Status().Problems)
	}
}
