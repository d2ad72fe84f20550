package databases

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	writerVIP  = farm.VIP4 + ":7"
	switchTime = 3 * time.Second
)

// beginHandshake sends a SYN from a socket that ignores the answers. So it repeats the SYN, and never completes the handshake.
// Once the socket is closed, the client's kernel answers with a reset.
func beginHandshake(t *testing.T, client *lab.Host, addr string) (socket *os.File) {
	t.Helper()
	to := netip.MustParseAddrPort(addr)
	family, peer := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())})
	if to.Addr().Is4() {
		family, peer = unix.AF_INET, &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())}
	}
	err := client.Do(func() error {
		fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		socket = os.NewFile(uintptr(fd), addr)
		dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET}}
		if err := unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll); err != nil {
			return err
		}
		return unix.Connect(fd, peer)
	})
	if !errors.Is(err, unix.EINPROGRESS) {
		t.Fatalf("connect to %s: got %v, want EINPROGRESS", addr, err)
	}
	t.Cleanup(func() { socket.Close() })
	time.Sleep(100 * time.Millisecond)
	return socket
}

func awaitHandshake(d *farm.Director) {
	d.T.Helper()
	lab.Eventually(d.T, d.Name+" has a handshake", func() bool { return strings.Contains(d.Host.Run("ipvsadm", "-Lnc"), "SYN_RECV") })
}

func awaitAnswerOf(t *testing.T, client *lab.Host, addr, name string, limit time.Duration) {
	t.Helper()
	began := time.Now()
	load := client.Load("tcp://"+addr, lab.Every(200*time.Millisecond))
	defer load.Stop()
	lab.Within(t, limit, name+" gets the clients", func() bool { return load.Since(began, name) > 0 })
	t.Logf("%s got clients after %v", name, time.Since(began))
}

// writerFarm has two echo servers, and a director that has the VIPs but doesn't run yet.
func writerFarm(t *testing.T) (f *farm.Farm, first *lab.Echo) {
	f = farm.New(t, 2)
	f.StartWebs()
	f.SetUpNodes("dr", farm.VIP4, farm.VIP6)
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	f.Host.Run("ip", "address", "add", farm.VIP6, "dev", "eth0", "nodad", "preferred_lft", "0") // no source of checks
	f.Nodes[1].Echo("tcp", ":7", "web2")
	return f, f.Nodes[0].Echo("tcp", ":7", "web1")
}

// TestWriterWithHandshakes changes the writer and changes it back, beside a monitor that completes no handshake.
func TestWriterWithHandshakes(t *testing.T) {
	const vip6 = "[" + farm.VIP6 + "]:7"
	ipv6 := strings.NewReplacer(writerVIP, vip6, "192.168.0.", "fd00::").Replace(oneWriter)
	mark := strings.Replace(oneWriter, `address = "`+writerVIP+`"`, "fwmark = 5\nfamily = \"ipv4\"", 1)
	for _, tt := range []struct{ name, vip, file string }{
		{"dr", writerVIP, oneWriter},
		{"nat", writerVIP, oneWriter + "forward = \"nat\"\n"},
		{"IPv6", vip6, ipv6},
		{"mark", writerVIP, mark},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f, _ := writerFarm(t)
			f.RouteForNAT()
			f.Host.Run("iptables", "-t", "mangle", "-A", "PREROUTING", "-p", "tcp", "--dport", "7", "-j", "MARK", "--set-mark", "5")
			f.StartReady(tt.file)
			awaitAnswerOf(t, f.Client, tt.vip, "web1", time.Minute)
			for _, change := range [][2]string{{"web1", "web2"}, {"web2", "web1"}} {
				held := f.Client.Hold("tcp", tt.vip)
				beginHandshake(t, f.Client, tt.vip).Close()
				beginHandshake(t, f.Client, tt.vip)
				awaitHandshake(f.Director)
				f.Must("drain", change[0])
				for range 3 {
					time.Sleep(time.Second)
					beginHandshake(t, f.Client, tt.vip).Close()
				}
				if r := held.Stop(); r.Broken != nil {
					t.Fatalf("the drain has cut an established connection: %v", r)
				}
				awaitAnswerOf(t, f.Client, tt.vip, change[1], switchTime)
				f.Must("enable", change[0])
			}
		})
	}
}

// TestWriterLateHandshake delays the client's last packet of a handshake until an agent's drain has changed the writer.
func TestWriterLateHandshake(t *testing.T) {
	f, former := writerFarm(t)
	var says atomic.Value
	says.Store("up 100%")
	scenario.StartAgent(t, f.Nodes[0], func() string { return says.Load().(string) })
	scenario.StartAgent(t, f.Nodes[1], func() string { return "up" })
	f.StartReady(strings.Replace(oneWriter, `"http", port = 80, request = "`+farm.TestPage+`"`, `"agent", port = 9000`, 1))
	awaitAnswerOf(t, f.Client, writerVIP, "web1", time.Minute)
	time.Sleep(time.Second)
	before := former.Total()

	f.Client.Run("iptables", "-A", "OUTPUT", "-p", "tcp", "!", "--syn", "-j", "DROP")
	late, err := f.Client.Dial("tcp", writerVIP, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer late.Close()
	says.Store("drain")
	lab.Within(t, time.Second+switchTime, "web2 is the writer", func() bool { return f.Status().Virtuals[0].Writer == "192.168.0.102:7" })
	f.Client.Run("iptables", "-F", "OUTPUT")

	_ = late.SetDeadline(time.Now().Add(10 * time.Second))
	fmt.Fprintln(late, "write")
	if _, err := late.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) {
		t.Errorf("the late client got %v, want a reset", err)
	}
	if got := former.Total(); got != before {
		t.Errorf("the former writer has had %d connections, want %d", got, before)
	}
}

func TestWriterHandshakeInCluster(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartServices(oneWriter)
	one, two := c.Directors[0], c.Directors[1]
	awaitAnswerOf(t, c.Client, writerVIP, "web1", time.Minute)

	t.Log("the handshake moves with the VIP, and the replica is promoted only after the drain")
	c.Webs[1].Page(farm.TestPage, 503, "")
	two.AwaitState("db", "192.168.0.102:7", "down")
	beginHandshake(t, c.Client, writerVIP).Close()
	one.Must("failover")
	awaitHandshake(two)
	one.Must("drain", "web1")
	lab.Within(t, 8*time.Second, "the drain is over", func() bool {
		return farm.FindReal(one.Status(), "db", "192.168.0.101:7").State == "drained"
	})
	c.Webs[1].Page(farm.TestPage, 200, farm.TestBody)
	awaitAnswerOf(t, c.Client, writerVIP, "web2", switchTime)

	t.Log("a reload removes the writer")
	one.Must("enable", "web1")
	beginHandshake(t, c.Client, writerVIP).Close()
	two.Reload(c.Head(1, farm.Witnessed) + strings.Replace(oneWriter, `, { name = "web2", address = "192.168.0.102" }`, "", 1))
	awaitAnswerOf(t, c.Client, writerVIP, "web1", switchTime)
}

// TestWriterHandshakeInLargeTable has many connections of another virtual service.
func TestWriterHandshakeInLargeTable(t *testing.T) {
	const connections = 20_000
	f, _ := writerFarm(t)
	f.StartReady(oneWriter + scenario.OnBothNodes("web", `address = "192.168.0.105:80"`))
	awaitAnswerOf(t, f.Client, writerVIP, "web1", time.Minute)
	f.Client.Flood(lab.Flood{
		Via: f.Host.MAC(), To: netip.MustParseAddrPort(farm.VIP4 + ":80"),
		Flags: lab.SYN, Then: []byte{lab.ACK}, N: connections, Packets: 2 * connections,
	})
	if got, _ := f.Connections("web"); got != connections {
		t.Fatalf("got %d connections, want %d", got, connections)
	}
	for range 5 {
		beginHandshake(t, f.Client, writerVIP).Close()
	}
	f.Must("drain", "web1")
	awaitAnswerOf(t, f.Client, writerVIP, "web2", 20*time.Second)
}
