package migration

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestFromKeepalived replaces two running keepalived one after the other, with a client that opens connections all
// the time and one that holds one: the standby first, which waits while keepalived has the address elsewhere and gets
// its connections by multicast; then the active one. test/packages/inplace has the steps of the manual.
func TestFromKeepalived(t *testing.T) {
	c := farm.NewCluster(t, 2)
	one, two := c.Directors[0], c.Directors[1]
	scenario.StartKeepalived(one, keepalivedFile(0))
	lab.Eventually(t, "keepalived on loadb1 holds the address, and its servers are up", func() bool {
		_, err := c.Client.Get("http://192.168.0.105/", time.Second)
		return err == nil && one.HoldsVIP()
	})
	scenario.StartKeepalived(two, keepalivedFile(1)) // later: if both take the address at once, keepalived can hang
	hold := c.Client.Hold("tcp", "192.168.0.105:7")
	time.Sleep(scenario.SyncDelay)

	load := c.Client.Load("http://192.168.0.105/", lab.Deadline(3*time.Second))
	stopKeepalived(two)
	two.Start(importedFile(c, 1))
	holder := one.Host.MAC("eth0").String()
	lab.Eventually(t, "ipvsd on loadb2 has checked all, and says who has the address", func() bool {
		s := two.Status()
		return s.Ready && s.Cluster != nil && strings.Contains(s.Cluster.Groups[0].Waits, holder)
	})
	for range 30 {
		if two.HoldsVIP() {
			t.Fatal("ipvsd took the address while keepalived had it")
		}
		time.Sleep(100 * time.Millisecond)
	}
	scenario.NoneFailed(t, load.Stop())
	time.Sleep(scenario.SyncDelay) // what a standby of ipvsd is told by keepalived's sync daemon
	load = c.Client.Load("http://192.168.0.105/", lab.Deadline(3*time.Second))
	stopKeepalived(one)
	lab.Eventually(t, "ipvsd on loadb2 has taken the address", two.HoldsVIP)
	wantShortOutage(t, "keepalived stopped on the active director", load)
	if held := hold.Stop(); held.Broken != nil {
		t.Errorf("the held connection: %v", held)
	}

	load = c.Client.Load("http://192.168.0.105/", lab.Deadline(3*time.Second))
	one.Start(importedFile(c, 0))
	lab.Eventually(t, "both directors see each other", func() bool {
		alive := 0
		if s := two.Status(); s.Cluster != nil {
			for _, m := range s.Cluster.Members {
				if m.State == "alive" {
					alive++
				}
			}
		}
		return alive == 2 && one.Status().Ready
	})
	scenario.NoneFailed(t, load.Stop())

	c.AwaitHolder(one.Name) // by preemption
}

// TestImportKeepsConnections imports a keepalived.conf that has neither inhibit_on_failure nor lvs_sync_daemon.
// A connection survives a failed check of its real server, and a planned failover.
func TestImportKeepsConnections(t *testing.T) {
	c := farm.NewCluster(t, 2)
	active, standby := c.Directors[0], c.Directors[1]
	c.StartWith(func(i int) string {
		text := strings.Replace(keepalivedFile(i), " lvs_sync_daemon eth0 VI_1 id 7\n", "", 1)
		text = strings.Replace(text, "state BACKUP", "state BACKUP\nnopreempt", 1)
		c.Directors[i].Save("keepalived.conf", strings.ReplaceAll(text, "TCP_CHECK {", "TCP_CHECK {\nconnect_port 80"))
		return importedFile(c, i)
	})
	const echoServer = "-a -t 192.168.0.105:7 -r 192.168.0.101:7 -g -w "
	active.AwaitTable(echoServer + "1")
	hold := c.Client.Hold("tcp", "192.168.0.105:7")
	time.Sleep(time.Second)

	c.Webs[0].Close()
	active.AwaitTable(echoServer + "0")
	time.Sleep(time.Second)
	c.Webs[0].Reopen()
	standby.AwaitTable(echoServer + "1")
	active.AwaitTable(echoServer + "1")

	active.Must("failover", "--lossless")
	c.AwaitHolder(standby.Name)
	time.Sleep(time.Second)
	if held := hold.Stop(); held.Broken != nil {
		t.Errorf("the connection broke: %v", held)
	}
}

// wantShortOutage stops the load a second after the VIP has moved, and allows an outage of 5 s.
func wantShortOutage(t *testing.T, step string, load *lab.Load) {
	t.Helper()
	time.Sleep(time.Second)
	r := load.Stop()
	t.Logf("%s: %v", step, r)
	if r.OK == 0 || r.Outage.Open || r.Outage.Duration() > 5*time.Second {
		t.Errorf("%s: nobody answered for %v", step, r.Outage.Duration())
	}
}

// keepalivedFile is director i's file.
func keepalivedFile(i int) string {
	servers := func(port int, reals ...string) string {
		s := fmt.Sprintf("virtual_server 192.168.0.105 %d {\n delay_loop 2\n lvs_sched rr\n lvs_method DR\n protocol TCP\n", port)
		for _, r := range reals {
			s += fmt.Sprintf(" real_server %s %d {\n  TCP_CHECK {\n   connect_timeout 1\n  }\n }\n", r, port)
		}
		return s + "}\n"
	}
	return fmt.Sprintf(`global_defs {
 router_id loadb%d
 lvs_sync_daemon eth0 VI_1 id 7
}
vrrp_instance VI_1 {
 state BACKUP
 interface eth0
 virtual_router_id 51
 priority %d
 advert_int 1
 unicast_src_ip 192.168.0.%d
 unicast_peer {
  192.168.0.%d
 }
 virtual_ipaddress {
  192.168.0.105/32
 }
}
`, i+1, 100-10*i, 111+i, 112-i) + servers(80, "192.168.0.101", "192.168.0.102") + servers(7, "192.168.0.101")
}

func stopKeepalived(l *farm.Director) {
	l.T.Helper()
	l.Proc.Signal(syscall.SIGTERM)
	_ = l.Proc.Wait(20 * time.Second) // its status is its own affair
	if table := l.Host.Run("ipvsadm", "-Sn"); table != "" {
		l.T.Errorf("docs/switch.md says that keepalived empties the table when it stops; on %s it left\n%s", l.Name, table)
	}
}

// importedFile is what the importer makes of director i's file; the lab has no
// gateway that could be a witness, and its directories are not the machine's.
func importedFile(c *farm.Cluster, i int) string {
	c.T.Helper()
	l := c.Directors[i]
	out, code := farm.TryOn(c.T, l.Host, "config", "import", "--from", "keepalived", l.Path("keepalived.conf"))
	if code != 0 {
		c.T.Fatalf("import: exit %d\n%s", code, out)
	}
	var toml strings.Builder
	for line := range strings.Lines(out) {
		if !strings.Contains(line, "keepalived.conf:") { // a note of standard error
			toml.WriteString(line)
		}
	}
	file := strings.Replace(toml.String(), "[cluster]\n", "[cluster]\n"+farm.Witnessed+"\n", 1)
	return strings.Replace(file, `"/etc/ipvsd/cluster.key"`, fmt.Sprintf("%q", c.Key), 1)
}
