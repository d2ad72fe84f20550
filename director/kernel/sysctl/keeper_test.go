package sysctl

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver/host"
)

func TestKeeper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			forwarding = "net/ipv6/conf/all/forwarding"
			acceptRA   = "net/ipv6/conf/eth0/accept_ra"
		)
		root := t.TempDir()
		put := func(key host.Sysctl, value string) {
			t.Helper()
			file := filepath.Join(root, string(key))
			if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, []byte(value), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		load := func(manage string) *config.Config {
			cfg, _, err := config.Parse("ipvsd.toml", []byte(`sysctl = { manage = `+manage+` }
				virtual = [{ address = "[2001:db8::10]:80", forward = "nat", real = [{ address = "2001:db8:1::1" }] }]`))
			if err != nil {
				t.Fatal(err)
			}
			return cfg
		}
		var log strings.Builder
		k, cfg := NewKeeper(root, slog.New(slog.NewTextHandler(&log, nil))), load("true")
		expect := func(what string, key host.Sysctl, value, message string, count int) {
			t.Helper()
			k.Keep(cfg, false)
			if got := k.get(key); got != value || strings.Count(log.String(), message) != count {
				t.Errorf("%s: %s is %q; want %q, and %q %d times in\n%s", what, key, got, value, message, count, log.String())
			}
		}
		put(forwarding, "0")
		put(acceptRA, "1")
		put("net/ipv6/conf/eth0/forwarding", "0")
		put(connReuseMode, "2")
		expect("start", forwarding, "1", textSet, 2)
		expect("a higher mode", connReuseMode, "2", "conn_reuse_mode", 0)
		for range 3 {
			put(forwarding, "0")
			expect("set back", forwarding, "1", textRestored, 1)
		}
		time.Sleep(quietInterval)
		put(forwarding, "0")
		expect("set back much later", forwarding, "1", textRestored, 2)
		put(acceptRA, "1")
		put("net/ipv6/conf/eth0/forwarding", "1")
		expect("a new interface", acceptRA, "2", textRestored, 3)
		put(acceptRA, "0")
		expect("advertisements turned off", acceptRA, "0", "sysctl unknown", 1) // expire_nodest_conn

		cfg = load("false")
		put(forwarding, "0")
		for range 3 {
			time.Sleep(quietInterval)
			expect("not managed", forwarding, "0", "manage is false", 1)
		}
	})
}

func TestWritableSysctlsGetNoWarning(t *testing.T) {
	var log strings.Builder
	k := NewKeeper(t.TempDir(), slog.New(slog.NewTextHandler(&log, nil)))
	k.warnIfReadOnly(&config.Config{Sysctl: config.Sysctl{Manage: true}, Virtuals: []config.Virtual{{}}})
	if log.Len() > 0 {
		t.Errorf("got %q, want no warning", &log)
	}
}
