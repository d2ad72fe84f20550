package director_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/discovery"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/table"
)

// steppedKernel reports each call that changes the table.
type steppedKernel struct {
	*ipvstest.Fake
	changed chan struct{}
}

func (k steppedKernel) Do(ctx context.Context, steps []table.Step) []error {
	errs := k.Fake.Do(ctx, steps)
	k.changed <- struct{}{}
	return errs
}

// BenchmarkDiscoveredChange adds or removes one of 5,000 real servers in a file, and
// waits until the table has the change. cpu-ms/op is the time of the processor for
// that, without the kernel's part and without health checks.
func BenchmarkDiscoveredChange(b *testing.B) {
	const reals = 5000
	dir := b.TempDir()
	list := filepath.Join(dir, "web.json")
	cfg, _, err := config.Parse("ipvsd.toml", fmt.Appendf(nil, `
[director]
state_dir = %q
[[virtual]]
address = "192.0.2.10:80"
forward = "nat"
discover = { file = %q, max = 5000 }
`, dir, list))
	if err != nil {
		b.Fatal(err)
	}
	checks, key := newFakeChecks(), cfg.Virtuals[0].Service.ServiceKey
	var targets []string
	for i := range reals {
		addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 8080)
		targets = append(targets, fmt.Sprintf("%q", addr))
		checks.status[checker.ID(table.Pair{Service: key, Real: addr}.String())] = checker.Status{State: checker.Up}
	}
	publish := func(n int) {
		text := `[{"targets": [` + strings.Join(targets[:n], ", ") + `]}]`
		if err := os.WriteFile(list+".new", []byte(text), 0o644); err != nil {
			b.Fatal(err)
		}
		if err := os.Rename(list+".new", list); err != nil {
			b.Fatal(err)
		}
	}
	publish(reals)
	log := slog.New(slog.DiscardHandler)
	kernel, lists := steppedKernel{ipvstest.New(), make(chan struct{}, 100)}, discovery.New(dir, log)
	d := director.New(cfg, director.Options{Kernel: kernel, Checks: checks, Discovery: lists, Log: log, SysctlRoot: dir})
	ctx, stop := context.WithCancel(b.Context())
	ends := make(chan error, 2)
	go func() { ends <- lists.Run(ctx) }()
	go func() { ends <- d.Run(ctx) }()
	defer func() { stop(); <-ends; <-ends }()
	until := func(want int) {
		for deadline := time.After(time.Minute); ; {
			select {
			case <-kernel.changed:
			case <-deadline:
				b.Fatalf("the table never had %d real servers", want)
			}
			if have, err := kernel.Read(ctx); err == nil && len(have.State[key].Reals) == want {
				return
			}
		}
	}
	until(reals)
	n, before := reals, cpuTime(b)
	for b.Loop() {
		n = 2*reals - 1 - n
		publish(n)
		until(n)
	}
	b.ReportMetric(float64((cpuTime(b)-before).Milliseconds())/float64(b.N), "cpu-ms/op")
}

// cpuTime returns the time of the processor that this process has used.
func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
