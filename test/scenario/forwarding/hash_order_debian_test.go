//go:build debiankernel

package forwarding

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestHashReorder brings back the first of 40 real servers, so that all others move. Each client must get its old or its
// new server, except for 50 ms. Only Linux 7 with several processors makes the moves slow.
func TestHashReorder(t *testing.T) {
	f := newReorderFarm(t)
	f.enableFirst("sh")
	scenario.NoneBroken(t, "at the end", f.held)
}

// TestHashReorderKinds does the same for each scheduler, and for each way in which a real server arrives.
func TestHashReorderKinds(t *testing.T) {
	f := newReorderFarm(t)
	for _, kind := range [][2]string{{"sh", scenario.SHFlags}, {"mh", scenario.MHFlags}, {"dh", "quiescent = true"}} {
		scheduler, keys := kind[0], kind[1]
		f.lb.Reload(f.file(scheduler, keys, f.servers[1:]))
		f.measure(scheduler+", reload", func() { f.lb.Reload(f.file(scheduler, keys, f.servers)) })
		f.enableFirst(scheduler)

		f.lb.Reload(f.file(scheduler, strings.Replace(keys, "quiescent = true", "quiescent = false", 1), f.servers))
		f.Nodes[0].SetSysctl("net.ipv4.icmp_echo_ignore_all", "1")
		f.measure(scheduler+", check passes again", func() { f.Nodes[0].SetSysctl("net.ipv4.icmp_echo_ignore_all", "0") })
	}
	scenario.NoneBroken(t, "at the end", f.held)
}

const (
	reorderClients = 50
	firstServer    = "192.168.0.201"
)

// reorderFarm has a director of a cluster with a UDP service that schedules every packet, and a TCP service with open connections.
type reorderFarm struct {
	*farm.Cluster
	lb      *farm.Director
	servers []string
	clients []net.Conn
	held    []*lab.Hold

	mu      sync.Mutex
	reached [reorderClients][]int // the server of each packet of each client
}

func newReorderFarm(t *testing.T) *reorderFarm {
	f := &reorderFarm{Cluster: farm.NewCluster(t, 1)}
	f.lb = f.Directors[0]
	for n := 201; n <= 240; n++ {
		f.addServer(n)
	}
	f.lb.Start(f.file("sh", scenario.SHFlags, f.servers))
	lab.Eventually(t, "the director is active", f.lb.HoldsVIP)
	for i := range reorderClients {
		err := f.Client.Do(func() error {
			c, err := net.DialUDP("udp", &net.UDPAddr{Port: 20000 + i}, &net.UDPAddr{IP: net.IPv4(192, 168, 0, 106), Port: 53})
			f.clients = append(f.clients, c)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.clients[i].Close() })
	}
	f.lb.WantExit(0, "disable", firstServer) // it gets no TCP connections, which would break with it
	for range 4 {
		f.held = append(f.held, f.Client.Hold("tcp", farm.VIP4+":7", 100*time.Millisecond))
	}
	time.Sleep(200 * time.Millisecond)
	f.lb.WantExit(0, "enable", firstServer)
	return f
}

func (f *reorderFarm) addServer(n int) {
	addr := fmt.Sprint("192.168.0.", n)
	f.servers = append(f.servers, fmt.Sprint(n))
	f.Nodes[0].AddAddr("eth0", addr+"/24")
	socket, err := f.Nodes[0].ListenPacket("udp4", addr+":53")
	if err != nil {
		f.T.Fatal(err)
	}
	f.T.Cleanup(func() { socket.Close() })
	go func() {
		client := make([]byte, 1)
		for {
			if _, _, err := socket.ReadFrom(client); err != nil {
				return
			}
			f.mu.Lock()
			f.reached[client[0]] = append(f.reached[client[0]], n)
			f.mu.Unlock()
		}
	}()
}

// file has a health check only for the first server.
func (f *reorderFarm) file(scheduler, keys string, servers []string) string {
	udp := hashedService(scheduler, 53, keys+"\nforward = \"nat\"\none_packet = true", servers...)
	tcp := strings.NewReplacer(`"udp"`, `"tcp"`, "192.168.0.106", farm.VIP4).Replace(hashedService("sh", 7, scenario.SHFlags, servers...))
	checks := strings.NewReplacer(`type = "connect", port = 80`, `type = "on"`,
		firstServer+`"`, firstServer+`", check = { type = "ping", interval = "300ms", timeout = "250ms" }`)
	return f.Head(0, farm.Witnessed) + checks.Replace(udp+tcp)
}

func (f *reorderFarm) enableFirst(scheduler string) {
	f.lb.WantExit(0, "disable", firstServer)
	f.measure(scheduler+", enable", func() { f.lb.WantExit(0, "enable", firstServer) })
}

// measure sends a packet every 2 ms while change adds the first server. It counts those that are lost or reach a third server.
func (f *reorderFarm) measure(what string, change func()) {
	table := func() string { return f.lb.Host.Run("ipvsadm", "-Sn") }
	lab.Eventually(f.T, what+": the first server is gone", func() bool {
		time.Sleep(300 * time.Millisecond)
		return !strings.Contains(table(), firstServer+":53")
	})
	stop, total := make(chan struct{}), make(chan int)
	go func() { total <- f.send(stop) }()
	time.Sleep(300 * time.Millisecond)
	change()
	time.Sleep(1500 * time.Millisecond)
	close(stop)
	sent := <-total
	if now := table(); !strings.Contains(now, firstServer+":53 -m -w 1") {
		f.T.Fatalf("%s: the first server doesn't serve:\n%s", what, now)
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	strays := sent
	for _, servers := range f.reached {
		for _, n := range servers {
			if n == servers[0] || n == servers[len(servers)-1] {
				strays--
			}
		}
	}
	clear(f.reached[:])
	f.T.Logf("%s: %d of %d packets reached neither the client's old nor its new server", what, strays, sent)
	if strays > 25 {
		f.T.Errorf("%s: want at most 25", what)
	}
}

func (f *reorderFarm) send(stop <-chan struct{}) (sent int) {
	for next := time.Now(); ; sent++ {
		select {
		case <-stop:
			return sent
		case <-time.After(time.Until(next)):
			client := sent % reorderClients
			_, _ = f.clients[client].Write([]byte{byte(client)}) // a failure counts as a lost packet
			next = next.Add(2 * time.Millisecond)
		}
	}
}
