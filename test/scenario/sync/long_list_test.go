package sync

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

const largeTable = 22_000 // entries; a director sends so many from its mirror

// largePair has a large table, of which the standby has all connections.
type largePair struct {
	*farm.Cluster
	active, standby *farm.Director
}

func startLargePair(t *testing.T) largePair {
	p := startPair(farm.NewCluster(t, 2), "")
	p.fill()
	return p
}

// startPair starts the directors with more virtual services beside the one that fill uses.
func startPair(c *farm.Cluster, more string) largePair {
	c.StartServices(scenario.OnBothNodes("web", `address = "192.168.0.105:80"`) + more)
	return largePair{c, c.Directors[0], c.Directors[1]}
}

func (p largePair) fill() {
	connectMany(p.Cluster, largeTable)
	lab.Eventually(p.T, "the standby has the connections", p.standbyHasAll)
}

func (p largePair) standbyHasAll() bool {
	n, _ := p.standby.Connections("web")
	return n >= largeTable && p.standby.HasAllConnections()
}

// sendSYNs begins handshakes that never finish.
func (p largePair) sendSYNs(first, n int) {
	to := netip.MustParseAddrPort(farm.VIP4 + ":80")
	p.Client.Flood(lab.Flood{
		Via: p.active.Host.MAC(), To: to, Flags: lab.SYN, First: largeTable + first, N: n, Packets: n,
	})
}

// wait fails if a director reads the kernel's whole list meanwhile, for which it opens two files.
func (p largePair) wait(d time.Duration) {
	p.active.T.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		for _, l := range p.Directors {
			files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", l.Proc.PID()))
			lists := 0
			for _, file := range files {
				if name, _ := os.Readlink(file); filepath.Base(name) == "ip_vs_conn" {
					lists++
				}
			}
			if lists >= 2 {
				l.T.Fatalf("%s reads the kernel's list", l.Name)
			}
		}
	}
}

// The active kernel counts an unfinished handshake as a connection, but never reports it.
func TestUnfinishedHandshakes(t *testing.T) {
	p := startLargePair(t)
	for second := range 20 {
		p.sendSYNs(100*second, 100)
		p.wait(time.Second)
		if !p.standby.HasAllConnections() {
			t.Fatalf("after %d s, the standby says that it lacks connections", second+1)
		}
	}
	p.active.WantExit(0, "failover", "--lossless")
}

func TestTableAfterFlood(t *testing.T) {
	p := startLargePair(t)
	free := scenario.LeaveMemory(t, 80*scenario.Megabyte)
	logged := func(text string) bool { return strings.Contains(p.active.Proc.Output(), text) }
	for n := 0; !logged("the connection table is crowded"); n += 10_000 {
		if n > 250_000 {
			t.Fatalf("the table isn't crowded after %d SYNs", n)
		}
		p.sendSYNs(n, 10_000)
		p.wait(300 * time.Millisecond)
	}
	free()
	p.wait(3 * time.Second)
	if !logged("no longer crowded") {
		t.Fatal("the table is still crowded")
	}
	p.standby.Reboot()
	lab.Eventually(t, "the standby has the connections after its reboot", func() bool {
		p.wait(time.Second)
		return p.standbyHasAll()
	})
}

func TestOverflowOfTheRelay(t *testing.T) {
	p := startLargePair(t)
	p.overflow(t)
	p.standby.Reboot()
	lab.Eventually(t, "a standby that starts gets the table", p.standbyHasAll)
	p.overflow(t)
	p.active.Host.Run("ipvsadm", "-D", "-t", farm.VIP4+":80")
	lab.Eventually(t, "the standby has all connections when the list is short", p.standby.HasAllConnections)
}

// overflow sends large messages to the master's group. They stand for the half million records that fill
// the relay's socket.
func (p largePair) overflow(t *testing.T) {
	socket, group := masterSocket(p.active)
	defer socket.Close()
	p.active.Proc.Signal(syscall.SIGSTOP)
	message := make([]byte, 60_000)
	for range 700 {
		if _, err := socket.WriteTo(message, group); err != nil {
			t.Fatal(err)
		}
	}
	p.active.Proc.Signal(syscall.SIGCONT)
	p.wait(10 * time.Second)
	const want = "loadb1 can't send its connection table: it has missed some connections while it was overloaded"
	if got := fmt.Sprint(p.standby.Status().Problems); !strings.Contains(got, want) {
		t.Errorf("the standby's problems are %s, want %q", got, want)
	}
}
