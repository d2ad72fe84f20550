package scenario

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

const Megabyte = 1 << 20

func AvailableMemory(t *testing.T) int {
	t.Helper()
	text, err := os.ReadFile("/proc/meminfo")
	_, rest, _ := strings.Cut(string(text), "MemAvailable:")
	var kB int
	if _, scanErr := fmt.Sscan(rest, &kB); scanErr != nil {
		t.Fatal(err, scanErr)
	}
	return kB << 10
}

// LeaveMemory takes all memory of the lab's kernel but so many bytes, until the returned function is called.
func LeaveMemory(t *testing.T, bytes int) (free func()) {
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
	for size, step := 0, 0; err == nil && AvailableMemory(t) > bytes; size += step {
		step = max(AvailableMemory(t)-bytes, Megabyte)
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

// StillThere checks connections to an echo server.
func StillThere(t *testing.T, idle ...net.Conn) {
	t.Helper()
	for _, c := range idle {
		_ = c.SetDeadline(time.Now().Add(time.Second))
		fmt.Fprintln(c, "still there")
		if _, err := c.Read(make([]byte, 100)); err != nil {
			t.Errorf("an idle connection: %v", err)
		}
	}
}

// ReserveMemory gives the kernel a reserve. MemAvailable leaves out one and a half times as much.
func ReserveMemory(t *testing.T, bytes int) {
	t.Helper()
	farm.WriteFile(t, "/proc/sys/vm/min_free_kbytes", strconv.Itoa(bytes>>10), 0)
}
