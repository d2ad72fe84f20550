package scenario

import (
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

const megabyte = 1 << 20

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
	for _, program := range []string{os.Getenv(binaryVar), "/proc/self/exe"} {
		lockInMemory(t, program)
	}
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=100%"); err != nil {
		t.Fatal(err)
	}
	f, err := os.Create(filepath.Join(dir, "ballast"))
	if err == nil {
		err = unix.Fallocate(int(f.Fd()), 0, 0, int64(availableMemory(t)-bytes))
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
func (l *lb) gauge(name string) float64 {
	l.t.Helper()
	_, rest, _ := strings.Cut(l.metrics(), "\n"+name+" ")
	line, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(line, 64)
	if err != nil {
		l.t.Fatalf("%s: %s: %v", l.name, name, err)
	}
	return value
}

// TestFlood sends ACKs, SYNs and messages of the connection sync, for more entries than the memory has room for.
// The directors keep their memory, their real servers and their connections, also an idle one.
// Under ACKs, new clients are served, too.
func TestFlood(t *testing.T) {
	long(t)
	const room, packets, portion = 128 * megabyte, 240_000, 5000
	c := newCluster(t, 2)
	file := func(i int) string {
		return c.head(i) + "[http]\nlisten = \"127.0.0.1:9117\"\n" + onBothNodes("echo", echoService) +
			quick("scheduler = \"mh\"\n"+mhFlags, rs1, rs2)
	}
	c.startWith(file)
	active, standby := c.lbs[0], c.lbs[1]
	held := []*lab.Hold{c.client.Hold("tcp", vip4+":7", time.Second)}
	idle, err := c.client.Dial("tcp", vip4+":7", time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Close()
	free := leaveMemory(t, room)

	least, web := room, netip.MustParseAddrPort(vip4+":80")
	flood := func(flags byte, first int) {
		for n := 0; n < packets; n += portion {
			c.client.Flood(lab.Flood{Via: active.host.MAC(), To: web, Flags: flags, First: first + n, N: portion, Packets: portion})
			time.Sleep(250 * time.Millisecond)
			least = min(least, availableMemory(t))
		}
	}
	load := c.client.Load("http://192.168.0.105/", lab.Every(200*time.Millisecond))
	flood(lab.ACK, 0)
	noneFailed(t, load.Stop())
	for _, l := range c.lbs {
		if ratio := l.gauge("ipvsd_connection_table_memory_ratio"); ratio < 0.25 || ratio > 0.7 {
			t.Errorf("after the ACKs, the table of %s has %.2f of the memory", l.name, ratio)
		}
		if d := l.status().Doctor; d == nil || !strings.Contains(d.Error, "connection table") {
			t.Errorf("the status of %s doesn't report the table: %+v", l.name, d)
		}
	}

	flood(lab.SYN, packets)
	if ratio := active.gauge("ipvsd_connection_table_memory_ratio"); ratio < 0.7 {
		t.Errorf("after the SYNs, the table has only %.2f of the memory", ratio)
	}
	// So a standby is filled by an active director that has more memory.
	sent := 0
	c.client.FillTables(web, netip.MustParseAddrPort("192.168.0.101:80"), func() bool {
		time.Sleep(time.Second)
		least, sent = min(least, availableMemory(t)), sent+10_000
		return sent >= packets/2
	})
	t.Logf("at least %d of %d MB were available", least/megabyte, room/megabyte)
	if least < room/20 {
		t.Error("the table took the memory")
	}

	active.proc.Kill() // the next one must not leave the kernel refusing
	free()
	active.start(file(0))
	for _, l := range c.lbs {
		lab.Eventually(t, l.name+" is back to normal", func() bool {
			s := l.status()
			return s.Doctor != nil && s.Doctor.Error == "" && s.Cluster.Sync.Running &&
				l.host.Sysctl("net.ipv4.vs.am_droprate") == "10" && real(s, "web", "192.168.0.101:80").State == status.StateUp
		})
	}
	holder := standby
	if active.hasVIP() {
		holder = active
	}
	lab.Eventually(t, "sloppy_tcp is on again", func() bool { return holder.host.Sysctl("net.ipv4.vs.sloppy_tcp") == "1" })
	if _, err := c.client.Get("http://192.168.0.105/", time.Second); err != nil {
		t.Errorf("after the floods: %v", err)
	}
	noneBroken(t, "floods", held)
	_ = idle.SetDeadline(time.Now().Add(time.Second))
	fmt.Fprintln(idle, "still there")
	if _, err := idle.Read(make([]byte, 1)); err != nil {
		t.Errorf("the idle connection: %v", err)
	}
}
