package scenario

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

const megabyte = 1 << 20

// smallMachines are the scenarios that fill the memory.
var smallMachines = map[string]string{
	"TestFlood": "272M", "TestClientsAfterFlood": "256M", "TestFloodInContainer": "256M", "TestMemoryOfAnotherProgram": "384M",
	"TestSoak": "1G",
}

func availableMemory(t *testing.T) int {
	t.Helper()
	text, err := os.ReadFile("/proc/meminfo")
	_, rest, _ := strings.Cut(string(text), "MemAvailable:")
	var kB int
	if _, scanErr := fmt.Sscan(rest, &kB); scanErr != nil {
		t.Fatal(err, scanErr)
	}
	return kB << 10
}

// leaveMemory takes all memory of the lab's kernel but so many bytes, until the returned function is called.
func leaveMemory(t *testing.T, bytes int) (free func()) {
	t.Helper()
	if os.Getenv("IPVSD_LAB_INSIDE") != "uml" {
		t.Fatal("this scenario fills the memory, so it needs a kernel of its own: IPVSD_LAB_WAY=uml")
	}
	// The little that is left has no room for the programs, which a real machine has.
	for _, program := range []string{farm.Binary(), "/proc/self/exe"} {
		lockInMemory(t, program)
	}
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=100%"); err != nil {
		t.Fatal(err)
	}
	f, err := os.Create(filepath.Join(dir, "ballast"))
	// MemAvailable is an estimate, and a few steps are needed to reach it.
	for size, step := 0, 0; err == nil && availableMemory(t) > bytes; size += step {
		step = max(availableMemory(t)-bytes, megabyte)
		err = unix.Fallocate(int(f.Fd()), 0, int64(size), int64(step))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close(); _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return func() { _ = f.Truncate(0) }
}

func lockInMemory(t *testing.T, path string) {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	size, _ := f.Seek(0, io.SeekEnd) // Mmap refuses 0
	if _, err := unix.Mmap(int(f.Fd()), 0, int(size), unix.PROT_READ, unix.MAP_SHARED|unix.MAP_LOCKED); err != nil {
		t.Fatal(err)
	}
}

// gauge returns a metric without labels.
func gauge(l *farm.Director, name string) float64 {
	l.T.Helper()
	_, rest, _ := strings.Cut(scrapeMetrics(l), "\n"+name+" ")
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
	const room, packets, portion = 128 * megabyte, 240_000, 5000
	c := farm.NewCluster(t, 2)
	file := func(i int) string {
		return c.Head(i, farm.Witnessed) + withMulticast + "[http]\nlisten = \"127.0.0.1:9117\"\n" + onBothNodes("echo", echoService) +
			farm.WebFile("scheduler = \"mh\"\n"+mhFlags, farm.Real1, farm.Real2)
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
	free := leaveMemory(t, room)

	least, web := room, netip.MustParseAddrPort(farm.VIP4+":80")
	flood := func(flags byte, first int) {
		for n := 0; n < packets; n += portion {
			c.Client.Flood(lab.Flood{Via: active.Host.MAC(), To: web, Flags: flags, First: first + n, N: portion, Packets: portion})
			time.Sleep(250 * time.Millisecond)
			least = min(least, availableMemory(t))
		}
	}
	load := c.Client.Load("http://192.168.0.105/", lab.Every(200*time.Millisecond))
	flood(lab.ACK, 0)
	noneFailed(t, load.Stop())
	for _, l := range c.Directors {
		// The table is crowded from 0.25 until 0.2, and at 0.25 the directors free their copies of it.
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
		least, sent = min(least, availableMemory(t)), sent+10_000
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
	t.Logf("at least %d of %d MB were available", least/megabyte, room/megabyte)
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
	noneBroken(t, "floods", held)
	stillThere(t, idle)
}

// stillThere checks connections to an echo server.
func stillThere(t *testing.T, idle ...net.Conn) {
	t.Helper()
	for _, c := range idle {
		_ = c.SetDeadline(time.Now().Add(time.Second))
		fmt.Fprintln(c, "still there")
		if _, err := c.Read(make([]byte, 100)); err != nil {
			t.Errorf("an idle connection: %v", err)
		}
	}
}

// floodFarm is a single director with a web service and an echo service.
func floodFarm(t *testing.T) *farm.Farm {
	f, _ := farm.NewDR(t, 2)
	for _, h := range f.Nodes {
		h.Echo("tcp", ":7", h.Name)
	}
	f.Write(onBothNodes("echo", echoService) + onBothNodes("web", `address = "192.168.0.105:80"`))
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
	for room := availableMemory(f.T); f.Host.Sysctl("net.ipv4.vs.drop_packet") != "3"; n += 2000 {
		if availableMemory(f.T) < room/12 {
			f.T.Fatalf("%d entries have taken the memory, and the director accepts more", n)
		}
		forge(f, n, 2000)
	}
	return n
}

// TestMemoryOfAnotherProgram: no memory is available, first with an empty table and then with that of a busy director.
func TestMemoryOfAnotherProgram(t *testing.T) {
	f := floodFarm(t)
	reserveMemory(t, 22*megabyte) // as with transparent huge pages
	f.LaunchReady()
	for _, entries := range []int{0, 240_000} {
		forge(f, 0, entries)
		free := leaveMemory(t, 0)
		load := f.Client.Load("http://192.168.0.105/", lab.Every(200*time.Millisecond), lab.Deadline(900*time.Millisecond))
		time.Sleep(12 * time.Second)
		t.Logf("%d entries, %d kB available", entries, availableMemory(t)>>10)
		noneFailed(t, load.Stop())
		if entries == 0 && strings.Contains(f.Proc.Output(), "the connection table is") {
			t.Error("the log blames the table")
		}
		free()
	}
}

// reserveMemory gives the kernel a reserve. MemAvailable leaves out one and a half times as much.
func reserveMemory(t *testing.T, bytes int) {
	t.Helper()
	farm.WriteFile(t, "/proc/sys/vm/min_free_kbytes", strconv.Itoa(bytes>>10), 0)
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
	noneFailed(t, load.Stop())
	stillThere(t, idle...)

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
	room := availableMemory(t)
	if n := fillTable(f); n*320 < room/2 {
		t.Errorf("clients are refused after %d entries, with %d of %d MB available", n, availableMemory(t)/megabyte, room/megabyte)
	}
}
