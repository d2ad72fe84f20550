package main

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// withoutHugePages turns off the transparent huge pages that Debian gives every process. With them, a heap of a few
// megabytes takes its memory in pieces of 2 MB, and gets back what it has returned. See https://go.dev/doc/gc-guide.
// Hooks and external checks inherit the setting.
func withoutHugePages() { _ = unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0) } // a failure costs only memory

// limitMemory makes the garbage collector run more often: for large configurations, because most
// of the heap lives as long as they do and needs little headroom, and near the memory limit of the
// systemd unit (MemoryMax), before the kernel kills the daemon.
func limitMemory(reals int) {
	switch {
	case os.Getenv("GOGC") != "" || reals <= 150: // with few real servers, the first collection comes after the start
	case reals <= 1500:
		debug.SetGCPercent(50)
	case reals <= 5000:
		debug.SetGCPercent(25)
	default:
		debug.SetGCPercent(12)
	}
	if limit := cgroupMemory("/"); limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit / 4 * 3) // external checks and hooks need memory, too
	}
}

// cgroupMemory returns the memory limit of this process's control group in bytes, or 0 if
// there is no limit or no cgroup v2.
func cgroupMemory(root string) int64 {
	groups, _ := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	_, after, _ := strings.Cut("\n"+string(groups), "\n0::")
	group, _, _ := strings.Cut(after, "\n")
	text, _ := os.ReadFile(filepath.Join(root, "sys/fs/cgroup", group, "memory.max"))
	limit, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64) // "max" gives 0: no limit
	return limit
}
