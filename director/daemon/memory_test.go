package daemon

import (
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"testing"
	"testing/fstest"

	"github.com/prometheus/client_golang/prometheus"
)

func TestTuneCollector(t *testing.T) {
	t.Setenv("GOGC", "")
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	for _, c := range []struct{ reals, want int }{{150, 100}, {151, 50}, {1500, 50}, {1501, 25}, {10_000, 12}} {
		debug.SetGCPercent(100)
		ballast = nil
		TuneCollector(c.reals)
		if small := c.reals <= 1500; (ballast != nil) != small {
			t.Errorf("%d real servers: the ballast has %d bytes", c.reals, len(ballast))
		}
		if got := debug.SetGCPercent(100); got != c.want {
			t.Errorf("%d real servers: %d %%, want %d %%", c.reals, got, c.want)
		}
	}
}

func TestScrapeTuner(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	for _, c := range []struct {
		gogc         string
		before, want int
	}{{"", 12, 30}, {"", 25, 30}, {"", 50, 50}, {"", 100, 100}, {"12", 12, 12}, {"off", -1, -1}} {
		t.Setenv("GOGC", c.gogc)
		debug.SetGCPercent(c.before)
		registry := prometheus.NewRegistry()
		registry.MustRegister(new(ScrapeTuner))
		if got := debug.SetGCPercent(c.before); got != c.before {
			t.Errorf("GOGC=%q: got %d %% before a scrape, want %d %%", c.gogc, got, c.before)
		}
		if _, err := registry.Gather(); err != nil {
			t.Fatal(err)
		}
		if got := debug.SetGCPercent(100); got != c.want {
			t.Errorf("GOGC=%q and %d %%: got %d %%, want %d %%", c.gogc, c.before, got, c.want)
		}
	}
}

func TestCgroupMemory(t *testing.T) {
	for _, c := range []struct {
		name, groups, limit string
		want                int64
	}{
		{"limit of the unit", "0::/system.slice/ipvsd.service\n", "536870912\n", 512 << 20},
		{"limit of a parent", "0::/system.slice/ipvsd.service/main\n", "536870912\n", 512 << 20},
		{"no limit", "0::/system.slice/ipvsd.service\n", "max\n", math.MaxInt64},
		{"cgroup v1", "9:memory:/system.slice/ipvsd.service\n", "536870912\n", math.MaxInt64},
		{"no cgroups", "", "", math.MaxInt64},
	} {
		root := t.TempDir()
		for name, text := range map[string]string{
			"proc/self/cgroup": c.groups,
			"sys/fs/cgroup/system.slice/ipvsd.service/memory.max": c.limit,
		} {
			name = filepath.Join(root, name)
			if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got := cgroupMemory(root); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
	if got := cgroupMemory(t.TempDir()); got != math.MaxInt64 {
		t.Errorf("no /proc: %d", got)
	}
}

func TestMemoryHighIsALimit(t *testing.T) {
	root := t.TempDir()
	err := os.CopyFS(root, fstest.MapFS{
		"proc/self/cgroup":          {Data: []byte("0::/\n")},
		"sys/fs/cgroup/memory.max":  {Data: []byte("2000\n")},
		"sys/fs/cgroup/memory.high": {Data: []byte("1000\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := cgroupMemory(root); got != 1000 {
		t.Errorf("the limit is %d, want 1000", got)
	}
}
