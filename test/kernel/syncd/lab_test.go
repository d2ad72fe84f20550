// Package syncd tests package syncd in the lab kernel, with real connections.
package syncd

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/connsync/syncd"
	"github.com/ipvsd/ipvsd/test/lab"
)

// envWant makes the test binary a director that keeps the daemons described in
// it, a syncd.Want in JSON.
const envWant = "SYNCDLAB_WANT"

func TestMain(m *testing.M) {
	if s := os.Getenv(envWant); s != "" {
		fmt.Fprintln(os.Stderr, keep(s))
		os.Exit(1)
	}
	lab.Suite{Sample: []string{"TestReadAndDo", "TestAsIpvsadm"}, Rest: "make test-units"}.Main(m)
}

func onLoopback(id uint8) syncd.Want {
	return syncd.Want{
		SyncID: id, MaxLen: 4000,
		Master: netip.MustParseAddrPort("239.255.81.1:1001"), Backup: netip.MustParseAddrPort("239.255.81.2:1002"),
	}
}

// keep is the director. It runs until it is killed.
func keep(s string) error {
	var want syncd.Want
	if err := json.Unmarshal([]byte(s), &want); err != nil {
		return err
	}
	k := syncd.New(slog.New(slog.NewTextHandler(os.Stdout, nil)), syncd.Linux{}, func() {})
	go k.Run(context.Background(), want)
	for last := ""; ; time.Sleep(100 * time.Millisecond) {
		s := k.Snapshot()
		line := fmt.Sprintf("status running=%v problems=%q", s.Running, s.Problems)
		if line != last {
			fmt.Println(line)
		}
		last = line
	}
}

// start starts a director on h.
func start(t *testing.T, h *lab.Host, want syncd.Want) *lab.Proc {
	t.Helper()
	b, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	cmd := h.Command(context.Background(), os.Args[0])
	cmd.Env = append(os.Environ(), envWant+"="+string(b))
	return h.StartCmd(cmd)
}

// daemons are those that run on h, sorted by role.
func daemons(t *testing.T, h *lab.Host) (ds []syncd.Daemon) {
	t.Helper()
	if err := h.Do(func() (err error) { ds, err = syncd.Running(); return err }); err != nil {
		t.Fatal(err)
	}
	return ds
}

func read(t *testing.T, h *lab.Host) (have syncd.Have) {
	t.Helper()
	if err := h.Do(func() (err error) { have, err = syncd.Linux{}.Read(); return err }); err != nil {
		t.Fatal(err)
	}
	return have
}

// runs tells whether exactly the two daemons of want run on h and do work.
func runs(t *testing.T, h *lab.Host, want syncd.Want) func() bool {
	return func() bool {
		t.Helper()
		have := read(t, h)
		return len(have.Running) == 2 && len(syncd.Plan(have, want)) == 0
	}
}

// mustRun waits for that.
func mustRun(t *testing.T, h *lab.Host, p *lab.Proc, want syncd.Want, timeout time.Duration) {
	t.Helper()
	ok := runs(t, h, want)
	for end := time.Now().Add(timeout); !ok(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%s: the daemons of %+v don't run within %v: %v\n%s", h.Name, want, timeout, daemons(t, h), p.Output())
		}
	}
}

// established are the connections of h's table in that state, by client port.
func established(t *testing.T, h *lab.Host) map[string]bool {
	t.Helper()
	conns := map[string]bool{}
	err := h.Do(func() error {
		b, err := os.ReadFile("/proc/thread-self/net/ip_vs_conn")
		for line := range strings.Lines(string(b)) {
			if f := strings.Fields(line); len(f) > 7 && f[7] == "ESTABLISHED" {
				conns[f[2]] = true
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return conns
}
