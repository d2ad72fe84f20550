package director_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/kernel/snat"
	"github.com/ipvsd/ipvsd/director/table"
)

// fakeSNAT has the rules in memory.
type fakeSNAT struct {
	mu    sync.Mutex
	rules []snat.Rule
	err   error
	calls int
}

func (f *fakeSNAT) apply(rules []snat.Rule) (changed bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls++
	if f.err != nil {
		return false, f.err
	}
	changed = !slices.Equal(f.rules, rules)
	f.rules = rules
	return changed, nil
}

// set replaces the rules as another program might, and the error.
func (f *fakeSNAT) set(rules []snat.Rule, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rules, f.err = rules, err
}

func (f *fakeSNAT) state() (rules, calls int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.rules), f.calls
}

func TestSourceNAT(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		load := func(snat string) *config.Config {
			cfg, _, err := config.Parse("ipvsd.toml", []byte(`
				director = { clean_stop = true, state_dir = "`+t.TempDir()+`" }
				virtual = [{ address = "192.0.2.10:80", forward = "nat", snat = `+snat+`, real = [{ address = "10.0.0.1" }] }]`))
			if err != nil {
				t.Fatal(err)
			}
			return cfg
		}
		var log strings.Builder
		nat := &fakeSNAT{}
		d := director.New(load("false"), director.Options{
			Kernel: ipvstest.New(), Checks: newFakeChecks(), SysctlRoot: t.TempDir(), SNAT: nat.apply,
			Log: slog.New(slog.NewTextHandler(&log, nil)),
		})
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error, 1)
		go func() { done <- d.Run(ctx) }()
		expect := func(what string, want int) {
			t.Helper()
			time.Sleep(3 * time.Second)
			synctest.Wait()
			if rules, _ := nat.state(); rules != want {
				t.Errorf("%s: %d rules, want %d\n%s", what, rules, want, log.String())
			}
		}
		expect("snat off", 0)
		if _, calls := nat.state(); calls > 0 {
			t.Errorf("nftables was used %d times without need", calls)
		}
		d.Reload(ctx, load("true"), "test")
		expect("snat on", 1)
		nat.set(nil, nil)
		expect("another program removed the rules", 1)
		if !strings.Contains(log.String(), "rules for snat restored") {
			t.Errorf("the repair is not in the log:\n%s", log.String())
		}

		nat.set(nil, errors.New("no such module"))
		time.Sleep(3 * time.Second)
		if got := d.Status(ctx).Kernel; got.Error != "snat: no such module" || got.ErrorKind != "snat" {
			t.Errorf("error in the status: %+v", got)
		}
		nat.set(nil, nil)
		time.Sleep(30 * time.Second)
		expect("the error is gone", 1)
		if got := d.Status(ctx).Kernel; got.Error != "" || got.ErrorKind != "" {
			t.Errorf("after the error: %+v", got)
		}

		d.Reload(ctx, load("false"), "test")
		expect("snat off again", 0)
		d.Reload(ctx, load("true"), "test")
		expect("snat on again", 1)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
		if rules, _ := nat.state(); rules > 0 {
			t.Error("the clean stop left the rules")
		}
	})
}

// unreadableKernel fails to list its table once broken is set.
type unreadableKernel struct {
	table.Kernel
	broken atomic.Bool
}

func (k *unreadableKernel) Read(ctx context.Context, only ...table.ServiceKey) (table.Have, error) {
	if k.broken.Load() {
		return table.Have{}, errors.New("no answer")
	}
	return k.Kernel.Read(ctx, only...)
}

// TestFailedCleanStopKeepsRules: virtual services that stay in the kernel still need their source NAT.
func TestFailedCleanStopKeepsRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := parseIn(t, t.TempDir(), "[[virtual]]\naddress = \"192.0.2.10:80\"\nforward = \"nat\"\nsnat = true\nreal = [\"10.0.0.1\"]\n")
		cfg.Director.CleanStop = true
		kernel, nat := &unreadableKernel{Kernel: ipvstest.New()}, &fakeSNAT{}
		d := director.New(cfg, director.Options{
			Kernel: kernel, Checks: newFakeChecks(), SysctlRoot: t.TempDir(), SNAT: nat.apply, Log: slog.New(slog.DiscardHandler),
		})
		ctx, stop := context.WithCancel(t.Context())
		time.AfterFunc(3*time.Second, func() {
			kernel.broken.Store(true)
			stop()
		})
		err := d.Run(ctx)
		if rules, _ := nat.state(); err == nil || rules != 1 {
			t.Errorf("%d rules are left: %v", rules, err)
		}
	})
}
