package director_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/table"
)

// BenchmarkReload reads a file with 2,277 virtual services and 37,205 real servers in
// which one weight has changed, and waits until the table has it. cpu-ms/op is the time
// of the processor for that, without the kernel's part and without health checks.
func BenchmarkReload(b *testing.B) {
	dir := b.TempDir()
	file := filepath.Join(dir, "ipvsd.toml")
	text := func(weight int) []byte {
		var text bytes.Buffer
		fmt.Fprintf(&text, "[director]\nstate_dir = %q\n", dir)
		reals := 0
		for v := range 2277 {
			fmt.Fprintf(&text, "[[virtual]]\naddress = \"192.0.%d.%d:80\"\nforward = \"nat\"\ncheck = { type = \"http\" }\n", v/250, v%250+1)
			for range min(17, 37205-reals) {
				fmt.Fprintf(&text, "[[virtual.real]]\naddress = \"10.%d.%d.%d:80\"\nweight = %d\n", reals/62500, reals/250%250, reals%250+1, weight)
				reals++
				weight = 1 // only the first one has another
			}
		}
		return text.Bytes()
	}
	texts := [][]byte{1: text(1), 2: text(2)}
	var running *config.Config
	load := func(weight int) *config.Config {
		if err := os.WriteFile(file, texts[weight], 0o600); err != nil {
			b.Fatal(err)
		}
		cfg, _, err := config.Reload(file, running)
		if err != nil {
			b.Fatal(err)
		}
		running = cfg
		return cfg
	}
	cfg, checks := load(1), newFakeChecks()
	for _, v := range cfg.Virtuals {
		for _, r := range v.Reals {
			id := config.CheckID(table.Pair{Service: v.Service.ServiceKey, Real: r.Addr})
			checks.status[id] = checker.Status{State: checker.Up, Percent: 100}
		}
	}
	kernel := steppedKernel{ipvstest.New(), make(chan struct{}, 100)}
	d := director.New(cfg, director.Options{Kernel: kernel, Checks: checks, Log: slog.New(slog.DiscardHandler), SysctlRoot: dir})
	ctx, stop := context.WithCancel(b.Context())
	end := make(chan error)
	go func() { end <- d.Run(ctx) }()
	defer func() { stop(); <-end }()
	until := func(weight uint32) {
		for deadline := time.After(time.Minute); ; {
			select {
			case <-kernel.changed:
			case <-deadline:
				b.Fatalf("the table never had the weight %d", weight)
			}
			v := cfg.Virtuals[0]
			if have, err := kernel.Read(ctx, v.Service.ServiceKey); err == nil && have.State[v.Service.ServiceKey].Reals[v.Reals[0].Addr].Weight == weight {
				return
			}
		}
	}
	until(1)
	<-d.Programmed()
	weight, before := 1, cpuTime(b)
	for b.Loop() {
		weight = 3 - weight
		d.Reload(ctx, load(weight), "benchmark")
		until(uint32(weight))
	}
	b.ReportMetric(float64((cpuTime(b)-before).Milliseconds())/float64(b.N), "cpu-ms/op")
}
