package daemon

import (
	"context"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// TuneProcess turns off the transparent huge pages that Debian gives every process. With them, a heap of a few
// megabytes takes its memory in pieces of 2 MB, and gets back what it has returned. See https://go.dev/doc/gc-guide.
// It also gives timers some slack, without which Go's monitor thread wakes every 70 µs while the daemon works.
// Hooks and external checks inherit both. It waits for all threads, so call it before one can hang in a write to the log.
func TuneProcess() {
	const slack = 500 * time.Microsecond
	_ = unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0)                                            // a failure costs only memory
	_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(slack), 0) // or CPU time
}

// TuneCollector makes the garbage collector run more often for large configurations, because most
// of the heap lives as long as they do and needs little headroom.
func TuneCollector(reals int) {
	const ballastSize = 2 << 20
	switch {
	case os.Getenv("GOGC") != "":
	case reals <= 150: // with few real servers, the first collection comes after the start
		ballast = make([]byte, ballastSize)
	case reals <= 1500:
		ballast = make([]byte, ballastSize)
		debug.SetGCPercent(50)
	case reals <= 5000:
		debug.SetGCPercent(25)
	default:
		debug.SetGCPercent(12)
	}
}

// ballast makes room for more garbage beside a small heap, where a collection has mostly fixed costs.
var ballast []byte

const limitInterval = 10 * time.Second

// FollowLimit keeps Go's memory limit below that of the systemd unit (MemoryMax, MemoryHigh) or container, which an operator can
// change at any time. The garbage collector and the copy of the connection table keep to it. It returns nil when ctx ends.
func FollowLimit(ctx context.Context) error {
	for ok := os.Getenv("GOMEMLIMIT") == ""; ok; ok = worker.Sleep(ctx, limitInterval) {
		debug.SetMemoryLimit(cgroupMemory("/") / 4 * 3) // external checks and hooks need memory, too
	}
	return nil
}

// cgroupMemory returns the lowest memory limit of this process's control group and its parents in bytes. It is
// math.MaxInt64 if there is no limit or no cgroup v2.
func cgroupMemory(root string) int64 {
	groups, _ := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	_, after, _ := strings.Cut("\n"+string(groups), "\n0::")
	group, _, _ := strings.Cut(after, "\n")
	lowest := int64(math.MaxInt64)
	dir := filepath.Join(root, "sys/fs/cgroup")
	for name := range strings.SplitSeq(group, "/") {
		dir = filepath.Join(dir, name)
		for _, file := range []string{"memory.max", "memory.high"} { // above the second, the kernel stalls the process
			text, _ := os.ReadFile(filepath.Join(dir, file))
			if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil { // otherwise it is "max"
				lowest = min(lowest, limit)
			}
		}
	}
	return lowest
}
