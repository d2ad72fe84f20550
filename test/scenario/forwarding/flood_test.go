package forwarding

import (
	"net"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// gauge returns a metric without labels.
func gauge(l *farm.Director, name string) float64 {
	l.T.Helper()
	_, rest, _ := strings.Cut(scenario.ScrapeMetrics(l), "\n"+name+" ")
	line, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(line, 64)
	if err != nil {
		l.T.Fatalf("%s: %s: %v", l.Name, name, err)
	}
	return value
}

// TestFlood sends ACKs, SYNs and messages of the connection sync, for more entries than the memory has room for.
// The directors keep their memory, their real servers and their connections, also an idle one.
// Under ACKs, new clients are served, too.
func TestFlood(t *testing.T) {
	const room, packets, portion = 128 * scenario.Megabyte, 240_000, 5000
	c := farm.NewCluster(t, 2)
	file := func(i int) string {
		return c.Head(i, farm.Witnessed) + scenario.WithMulticast + "[http]\nlisten = \"127.0.0.1:9117\"\n" + scenario.OnBothNodes("echo", scenario.EchoService) +
			farm.WebFile("scheduler = \"mh\"\n"+scenario.MHFlags, farm.Real1, farm.Real2)
	}
	c.StartWith(file)
	active, standby := c.Directors[0], c.Directors[1]
	lab.Eventually(t, "the standby has all connections", standby.HasAllConnections)
	held := []*lab.Hold{c.Client.Hold("tcp", farm.VIP4+":7", time.Second)}
	idle, err := c.Client.Dial("tcp", farm.VIP4+":7", time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Close()
	free := scenario.LeaveMemory(t, room)

	least, web := room, netip.MustParseAddrPort(farm.VIP4+":80")
	flood := func(flags byte, first int) {
		for n := 0; n < packets; n += portion {
			c.Client.Flood(lab.Flood{Via: active.Host.MAC(), To: web, Flags: flags, First: first + n, N: portion, Packets: portion})
			time.Sleep(250 * time.Millisecond)
			least = min(least, scenario.AvailableMemory(t))
		}
	}
	load := c.Client.Load("http://192.168.0.105/", lab.Every(200*time.Millisecond))
	flood(lab.ACK, 0)
	scenario.NoneFailed(t, load.Stop())
	for _, l := range c.Directors {
		// The table is crowded from 0.25 until 0.2.
		if ratio := gauge(l, "ipvsd_connection_table_memory_ratio"); ratio < 0.2 || ratio > 0.7 {
			t.Errorf("after the ACKs, the table of %s has %.2f of the memory", l.Name, ratio)
		}
	}
	reportsTable := func(l *farm.Director) {
		if d := l.Status().Doctor; d == nil || !strings.Contains(d.Error, "connection table") {
			t.Errorf("the status of %s doesn't report the table: %+v", l.Name, d)
		}
	}
	reportsTable(active) // the standby's may have stayed just below the limit

	// So a standby is filled by an active director that has more memory.
	active.Host.Run("iptables", "-I", "INPUT", "-p", "udp", "--dport", "8848", "-j", "DROP")
	sent := 0
	c.Client.FillTables(web, netip.MustParseAddrPort("192.168.0.101:80"), func() bool {
		time.Sleep(time.Second)
		least, sent = min(least, scenario.AvailableMemory(t)), sent+10_000
		return sent >= packets*3/2
	})
	reportsTable(standby)
	// Both directors have the same memory in the lab, so only one table at a time can be full.
	emptyTable := func(l *farm.Director) { l.Host.Run("ipvsadm", "-D", "-t", web.String()); time.Sleep(3 * time.Second) }
	emptyTable(standby)
	active.Host.Run("iptables", "-D", "INPUT", "1")

	flood(lab.SYN, packets)
	if ratio := gauge(active, "ipvsd_connection_table_memory_ratio"); ratio < 0.7 {
		t.Errorf("after the SYNs, the table has only %.2f of the memory", ratio)
	}
	t.Logf("at least %d of %d MB were available", least/scenario.Megabyte, room/scenario.Megabyte)
	if least < room/20 {
		t.Error("the table took the memory")
	}

	active.Proc.Kill() // the next one must not leave the kernel refusing
	emptyTable(active)
	emptyTable(standby) // it has got the table again if the active director's was no longer crowded
	free()
	active.Start(file(0))
	for _, l := range c.Directors {
		lab.Eventually(t, l.Name+" is back to normal", func() bool {
			s := l.Status()
			return s.Doctor != nil && s.Doctor.Error == "" && s.Cluster.Sync.Running &&
				l.Host.Sysctl("net.ipv4.vs.am_droprate") == "10" && farm.FindReal(s, "web", "192.168.0.101:80").State == status.StateUp
		})
	}
	holder := standby
	if active.HoldsVIP() {
		holder = active
	}
	lab.Eventually(t, "sloppy_tcp is on again", func() bool { return holder.Host.Sysctl("net.ipv4.vs.sloppy_tcp") == "1" })
	if _, err := c.Client.Get("http://192.168.0.105/", time.Second); err != nil {
		t.Errorf("after the floods: %v", err)
	}
	scenario.NoneBroken(t, "floods", held)
	scenario.StillThere(t, idle)
}

// floodFarm is a single director with a web service and an echo service.
func floodFarm(t *testing.T) *farm.Farm {
	f, _ := farm.NewDR(t, 2)
	for _, h := range f.Nodes {
		h.Echo("tcp", ":7", h.Name)
	}
	f.Write(scenario.OnBothNodes("echo", scenario.EchoService) + scenario.OnBothNodes("web", `address = "192.168.0.105:80"`))
	return f
}

// forge makes established entries for n clients that don't exist, 10,000 a second.
func forge(f *farm.Farm, first, n int) {
	const portion = 1000
	for i := first; i < first+n; i += portion {
		for _, flags := range []byte{lab.SYN, lab.ACK} {
			f.Client.Flood(lab.Flood{
				Via: f.Host.MAC(), To: netip.MustParseAddrPort(farm.VIP4 + ":80"), Flags: flags, First: i, N: portion, Packets: portion,
			})
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// fillTable floods the director until it refuses new connections, and returns the number of forged clients.
func fillTable(f *farm.Farm) (n int) {
	f.T.Helper()
	for room := scenario.AvailableMemory(f.T); f.Host.Sysctl("net.ipv4.vs.drop_packet") != "3"; n += 2000 {
		if scenario.AvailableMemory(f.T) < room/12 {
			f.T.Fatalf("%d entries have taken the memory, and the director accepts more", n)
		}
		forge(f, n, 2000)
	}
	return n
}

// TestMemoryOfAnotherProgram: no memory is available, first with an empty table and then with that of a busy director.
func TestMemoryOfAnotherProgram(t *testing.T) {
	f := floodFarm(t)
	scenario.ReserveMemory(t, 22*scenario.Megabyte) // as with transparent huge pages
	f.LaunchReady()
	for _, entries := range []int{0, 240_000} {
		forge(f, 0, entries)
		free := scenario.LeaveMemory(t, 0)
		load := f.Client.Load("http://192.168.0.105/", lab.Every(200*time.Millisecond), lab.Deadline(900*time.Millisecond))
		time.Sleep(12 * time.Second)
		t.Logf("%d entries, %d kB available", entries, scenario.AvailableMemory(t)>>10)
		scenario.NoneFailed(t, load.Stop())
		if entries == 0 && strings.Contains(f.Proc.Output(), "the connection table is") {
			t.Error("the log blames the table")
		}
		free()
	}
}

// TestClientsAfterFlood has a flood whose entries stay for 15 minutes. It goes on for a while after the table is full, and
// the director is killed meanwhile. Two minutes after its end clients are served, and no connection was lost.
func TestClientsAfterFlood(t *testing.T) {
	f := floodFarm(t)
	f.Host.SetSysctl("net.ipv4.vs.am_droprate", "20")
	f.LaunchReady()
	var idle []net.Conn
	for range 50 {
		c, err := f.Client.Dial("tcp", farm.VIP4+":7", time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		idle = append(idle, c)
	}
	n := fillTable(f)
	f.Proc.Kill()
	f.LaunchReady()
	for end := time.Now().Add(80 * time.Second); time.Now().Before(end); n += 1000 {
		forge(f, n, 1000)
		time.Sleep(400 * time.Millisecond)
	}
	if f.Host.Sysctl("net.ipv4.vs.drop_packet") != "3" {
		t.Error("the flood goes on, and the director accepts new connections")
	}

	end := time.Now()
	lab.Within(t, 2*time.Minute, "a client is served", func() bool {
		_, err := f.Client.Get("http://192.168.0.105/", time.Second)
		return err == nil
	})
	t.Logf("served %v after the flood", time.Since(end).Round(time.Second))
	load := f.Client.Load("http://192.168.0.105/", lab.Every(100*time.Millisecond), lab.Deadline(900*time.Millisecond))
	time.Sleep(70 * time.Second)
	scenario.NoneFailed(t, load.Stop())
	scenario.StillThere(t, idle...)

	f.Proc.Kill()
	f.Must("clean", "--state-dir", f.StateDir())
	if got := f.Host.Sysctl("net.ipv4.vs.am_droprate"); got != "20" {
		t.Errorf("am_droprate is %s, want the operator's 20", got)
	}
}

// TestFloodInContainer gives the director a /proc/meminfo as lxcfs does. It shows neither the table nor the host's memory.
func TestFloodInContainer(t *testing.T) {
	f := floodFarm(t)
	meminfo := f.Path("meminfo")
	farm.WriteFile(t, meminfo, "MemTotal: 65536 kB\nMemAvailable: 40000 kB\nSUnreclaim: 0 kB\n", 0o644)
	f.Host.Run("mount", "--bind", meminfo, "/proc/meminfo")
	f.LaunchReady()
	room := scenario.AvailableMemory(t)
	if n := fillTable(f); n*320 < room/2 {
		t.Errorf("clients are refused after %d entries, with %d of %d MB available", n, scenario.AvailableMemory(t)/scenario.Megabyte, room/scenario.Megabyte)
	}
}
