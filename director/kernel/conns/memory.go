package conns

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Memory is the machine's memory in bytes. In a container it is the host's, because no cgroup is charged for entries.
type Memory struct {
	Total     uint64
	Available uint64 // free, or in caches that the kernel can drop
	Kernel    uint64 // the kernel's objects that it can't drop; the entries are among them
}

// Share returns which part a table of so many bytes takes of the memory that would be available without it. That counts
// as at least a third of the machine's: if other programs take more than the rest, the table is not the cause.
func (m Memory) Share(bytes uint64) float64 {
	return float64(bytes) / float64(max(bytes+m.Available, m.Total/3, 1))
}

// ReadMemory reads it below proc, which is /proc.
func ReadMemory(proc string) (Memory, error) {
	if replaced(proc+"/meminfo", proc) {
		return readHostMemory(proc)
	}
	text, err := os.ReadFile(proc + "/meminfo")
	if err != nil {
		return Memory{}, err
	}
	kB := parseCounters(proc+"/meminfo", string(text))
	m := Memory{Total: kB.sum("MemTotal:") << 10, Available: kB.sum("MemAvailable:") << 10, Kernel: kB.sum("SUnreclaim:") << 10}
	return m, kB.err
}

// replaced reports whether another file is mounted on a file in dir. lxcfs does that to show a container its own memory.
func replaced(file, dir string) bool {
	var f, d unix.Stat_t
	return unix.Stat(file, &f) == nil && unix.Stat(dir, &d) == nil && f.Dev != d.Dev
}

// readHostMemory uses sources that lxcfs doesn't replace. They don't show the kernel's reserve, which is a small part.
func readHostMemory(proc string) (Memory, error) {
	var info unix.Sysinfo_t
	text, err := os.ReadFile(proc + "/vmstat")
	if err := errors.Join(err, unix.Sysinfo(&info)); err != nil {
		return Memory{}, fmt.Errorf("this container doesn't show the memory of its host: %w", err)
	}
	pages, pageSize := parseCounters(proc+"/vmstat", string(text)), uint64(os.Getpagesize())
	m := Memory{
		Total:     uint64(info.Totalram) * uint64(info.Unit),
		Available: pages.sum("nr_free_pages", "nr_inactive_file", "nr_active_file", "nr_slab_reclaimable") * pageSize,
		Kernel:    pages.sum("nr_slab_unreclaimable") * pageSize,
	}
	return m, pages.err
}

// counters is a file whose lines begin with a name and a number.
type counters struct {
	path, text string
	err        error // a number that sum has missed
}

func parseCounters(path, text string) *counters { return &counters{path: path, text: "\n" + text} }

func (c *counters) sum(names ...string) (sum uint64) {
	for _, name := range names {
		_, rest, _ := strings.Cut(c.text, "\n"+name+" ")
		line, _, _ := strings.Cut(rest, "\n")
		n, err := strconv.ParseUint(strings.Trim(line, " kB"), 10, 44) // as bytes, a few of them fit into 64 bits
		if err != nil {
			c.err = fmt.Errorf("%s lacks %s", c.path, name)
		}
		sum += n
	}
	return sum
}
