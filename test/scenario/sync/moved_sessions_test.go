package sync

import (
	"fmt"
	"maps"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// dialSticky returns a connection that a quiet server has answered.
// It ends with a reset, after which the kernel keeps its entry for only 10 s.
func dialSticky(t *testing.T, user *lab.Host) (conn net.Conn) {
	t.Helper()
	err := user.Do(func() (err error) {
		dialer := net.Dialer{Timeout: 3 * time.Second, KeepAlive: -1}
		conn, err = dialer.Dial("tcp", farm.VIP4+":11")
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

// stickyPair has a large table, and four users with sessions. Two of them are on the first real server.
type stickyPair struct {
	largePair
	movers []*lab.Host
	older  []net.Conn // the first connection of each user
}

func startStickyPair(t *testing.T) stickyPair {
	c := farm.NewCluster(t, 2)
	for _, h := range c.Nodes {
		h.QuietServer(":11")
	}
	const keys = "address = \"192.168.0.105:11\"\nscheduler = \"rr\"\npersistence = \"30m\""
	p := stickyPair{largePair: startPair(c, scenario.OnBothNodes("sticky", keys))}
	users := scenario.NewStickyUsers(c.Network, 4).Hosts
	for _, user := range users {
		p.older = append(p.older, dialSticky(t, user))
	}
	servers := templates(p.active)
	for _, user := range users {
		if servers[fmt.Sprintf("%X", user.Addr("4").AsSlice())] == "C0A80065" {
			p.movers = append(p.movers, user)
		}
	}
	if len(p.movers) != 2 {
		t.Fatalf("%d users are on the first real server, want 2", len(p.movers))
	}
	p.fill()
	return p
}

// move gives the users of the first real server the other one.
func (p stickyPair) move() {
	p.active.WantExit(0, "drain", scenario.Web1, "--move-sessions")
	for _, user := range p.movers {
		dialSticky(p.T, user).Close()
	}
	p.active.WantExit(0, "enable", scenario.Web1)
}

func (p stickyPair) awaitAll() {
	p.T.Helper()
	for end := time.Now().Add(time.Minute); !p.standby.HasAllConnections(); time.Sleep(3 * time.Second) {
		if time.Now().After(end) {
			p.T.Fatalf("the standby still lacks connections: %v", p.standby.Status().Problems)
		}
	}
	if got, want := templates(p.standby), templates(p.active); !maps.Equal(got, want) {
		p.T.Errorf("the standby says that it has all, with %v in place of %v", got, want)
	}
}

// The standby's mirror is empty after its start, and it reads no large list.
func TestSessionsMoveWhileStandbyIsStopped(t *testing.T) {
	p := startStickyPair(t)
	p.standby.Stop()
	p.move()
	p.standby.LaunchReady()
	lab.Eventually(t, "the standby has all connections", p.standby.HasAllConnections) // that must be true at once
	p.awaitAll()
}

// The former holder's kernel can't end a template that has its own connections, and reports it with one minute.
// While it runs, the templates of the two users who stay hide the others in its counts.
func TestSessionsMoveAfterFailover(t *testing.T) { moveAfterFailover(t, false) }

func TestSessionsMoveAfterStop(t *testing.T) { moveAfterFailover(t, true) }

func moveAfterFailover(t *testing.T, stops bool) {
	p := startStickyPair(t)
	p.active, p.standby = p.standby, p.active
	if stops {
		p.standby.Stop()
		lab.Eventually(t, "the other director takes over", p.active.HoldsVIP)
	} else {
		scenario.FailoverWhenReady(p.Cluster, p.active)
	}
	p.move()
	if stops {
		p.standby.LaunchReady()
	}
	time.Sleep(45 * time.Second) // beyond the second attempt
	const want = "2 persistent clients have changed their real server"
	if got := fmt.Sprint(p.standby.Status().Problems); !strings.Contains(got, want) {
		t.Errorf("the former holder's problems are %s, want %q", got, want)
	}
	for e := range conns.Scan(strings.NewReader(scenario.ConnectionsOf(t, p.active.Host))) {
		if e.IsTemplate() && e.Virtual.Port() == 11 && e.Left <= 60 {
			t.Errorf("the session of %v has only %d s left on the active director", e.Client.Addr(), e.Left)
		}
	}
	for _, conn := range p.older {
		conn.Close()
	}
	p.awaitAll()
}
