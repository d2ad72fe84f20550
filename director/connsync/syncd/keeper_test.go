package syncd_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/connsync/syncd"
)

var want = syncd.Want{
	SyncID: 1, ManageSysctl: true, MaxLen: 4000,
	Master: netip.MustParseAddrPort("239.255.81.1:1001"), Backup: netip.MustParseAddrPort("239.255.81.2:1002"),
}

const (
	master = "master --mcast-interface lo --syncid 1 --sync-maxlen 4000 --mcast-group 239.255.81.1 --mcast-port 1001 --mcast-ttl 1"
	backup = "backup --mcast-interface lo --syncid 1 --sync-maxlen 65507 --mcast-group 239.255.81.2 --mcast-port 1002 --mcast-ttl 1"

	startM, stopM = "--start-daemon " + master, "--stop-daemon master"
	startB, stopB = "--start-daemon " + backup, "--stop-daemon backup"
)

// rig is a keeper that runs on a kernel in memory.
type rig struct {
	*syncd.Keeper
	changes atomic.Int32
	kernel  *fakeKernel
	log     *buffer
	stop    func() // ends Run and waits for it
}

type buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

func run(t *testing.T, f func(t *testing.T, r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{kernel: &fakeKernel{}, log: &buffer{}, stop: func() {}}
		r.kernel.SetAddrs("192.0.2.1")
		r.Keeper = syncd.New(slog.New(slog.NewTextHandler(r.log, nil)), r.kernel, func() { r.changes.Add(1) })
		defer func() { r.stop() }()
		f(t, r)
	})
}

// start begins a Run, after the end of the last one.
func (r *rig) start(w syncd.Want) {
	r.stop()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { r.Run(ctx, w) })
	r.stop = func() {
		cancel()
		running.Wait()
	}
}

// took checks the steps since the last time.
func (r *rig) took(t *testing.T, steps ...string) {
	t.Helper()
	synctest.Wait()
	if diff := cmp.Diff(steps, r.kernel.Took()); diff != "" {
		t.Fatalf("steps (-want +got):\n%s", diff)
	}
}

func (r *rig) problems(t *testing.T, ps ...string) {
	t.Helper()
	synctest.Wait()
	if diff := cmp.Diff(ps, r.Snapshot().Problems); diff != "" {
		t.Fatalf("problems (-want +got):\n%s", diff)
	}
}

// foreign does what another program does.
func (r *rig) foreign(t *testing.T, steps ...syncd.Step) {
	t.Helper()
	for _, s := range steps {
		if err := r.kernel.Do(s); err != nil {
			t.Fatal(err)
		}
	}
	r.kernel.Took()
}

func TestStart(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.start(want)
		r.took(t, startB, startM)
		r.problems(t)
		if n := len(r.Snapshot().Running); n != 2 {
			t.Errorf("%d run", n)
		}
		if r.changes.Swap(0) == 0 {
			t.Error("no change was reported")
		}
		reads := r.kernel.Reads()
		time.Sleep(time.Minute)
		if n := r.changes.Load(); n > 0 {
			t.Errorf("%d changes were reported while there was none", n)
		}
		if n := r.kernel.Reads() - reads; n < 5 || n > 7 {
			t.Errorf("read %d times in a minute", n)
		}
		r.stop()
		r.took(t)
	})
}

func TestAdoption(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		for _, role := range []syncd.Role{syncd.Master, syncd.Backup} {
			r.foreign(t, syncd.Step{Op: syncd.Start, Daemon: want.Daemon(role)})
		}
		r.start(want)
		r.took(t)
		r.problems(t)
	})
}

func TestForeignHandIsRepaired(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.start(want)
		r.took(t, startB, startM)
		other := want
		other.SyncID = 7
		r.foreign(
			t,
			syncd.Step{Op: syncd.Stop, Daemon: want.Daemon(syncd.Backup)},
			syncd.Step{Op: syncd.Stop, Daemon: want.Daemon(syncd.Master)},
			syncd.Step{Op: syncd.Start, Daemon: other.Daemon(syncd.Master)},
		)
		time.Sleep(10 * time.Second)
		r.took(t, startB, stopM, startM)
		for _, repair := range []string{`step="--start-daemon backup`, `step="--start-daemon master`} {
			if !strings.Contains(r.log.String(), `level=WARN msg="sync daemon changed" `+repair) {
				t.Errorf("no warning of %s:\n%s", repair, r.log)
			}
		}
		if !strings.Contains(r.log.String(), `reason="runs as `+other.Daemon(syncd.Master).String()+", not as "+master) {
			t.Errorf("the log doesn't say why:\n%s", r.log)
		}
		if !strings.Contains(r.log.String(), `before="master --mcast-interface lo --syncid 7`) {
			t.Errorf("the log doesn't name what was replaced:\n%s", r.log)
		}
	})
}

func TestAddresses(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.start(want)
		r.took(t, startB, startM)
		r.kernel.SetAddrs("192.0.2.2", "192.0.2.1")
		time.Sleep(time.Second)
		r.took(t)
		r.kernel.SetAddrs("192.0.2.2")
		time.Sleep(time.Second)
		r.took(t, stopM, startM)
		r.kernel.SetDown()
		time.Sleep(time.Second)
		r.problems(t, "interface lo is down")
	})
}

// Events come in heaps: hundreds of addresses move at once.
func TestEventsAreLookedAtTogether(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.start(want)
		synctest.Wait()
		reads := r.kernel.Reads()
		for range 1000 {
			r.kernel.SetAddrs("192.0.2.1", "198.51.100.1")
			time.Sleep(time.Millisecond)
		}
		if n := r.kernel.Reads() - reads; n > 5 {
			t.Errorf("read %d times in a second", n)
		}
	})
}

func TestBackupOnly(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.kernel.SetBackupOnly(true)
		const set0 = "sysctl -w net.ipv4.vs.backup_only=0"
		r.start(want)
		r.took(t, set0, startB, startM)
		r.kernel.SetBackupOnly(true)
		time.Sleep(10 * time.Second)
		r.took(t, set0)
		careful := want
		careful.ManageSysctl = false
		r.start(careful)
		r.took(t)
		r.kernel.SetBackupOnly(true)
		time.Sleep(10 * time.Second)
		r.took(t, stopB)
		if ps := r.Snapshot().Problems; len(ps) != 1 || !strings.HasPrefix(ps[0], "net.ipv4.vs.backup_only is 1") {
			t.Errorf("problems %q", ps)
		}
	})
}

// Whichever step fails, the other role goes on and all is well in the end.
func TestFailures(t *testing.T) {
	for k := range 4 {
		t.Run(fmt.Sprint(k), func(t *testing.T) {
			run(t, func(t *testing.T, r *rig) {
				synctest.Wait()
				for _, role := range []syncd.Role{syncd.Backup, syncd.Master} {
					other := want
					other.SyncID = 9
					r.foreign(t, syncd.Step{Op: syncd.Start, Daemon: other.Daemon(role)})
				}
				n := 0
				r.kernel.Fail(func(s syncd.Step) error {
					if n++; n-1 == k {
						return errors.New("out of memory")
					}
					return nil
				}, nil)
				r.start(want)
				synctest.Wait()
				s := r.Snapshot()
				if len(s.Problems) != 1 || !strings.HasSuffix(s.Problems[0], ": out of memory") {
					t.Errorf("problems %q", s.Problems)
				}
				if done := r.kernel.Took(); len(done) < 2 {
					t.Errorf("done: %q", done)
				}
				time.Sleep(time.Second)
				r.problems(t)
				if s := r.Snapshot(); len(s.Running) != 2 || s.Running[0].SyncID != 1 || s.Running[1].SyncID != 1 {
					t.Errorf("running %v", s.Running)
				}
				if strings.Count(r.log.String(), "out of memory") != 1 {
					t.Errorf("log:\n%s", r.log)
				}
			})
		})
	}
}

func TestBackoff(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.kernel.Fail(nil, errors.New("the kernel has no IPVS"))
		r.start(want)
		time.Sleep(65 * time.Second)
		if n := r.kernel.Reads(); n < 8 || n > 10 {
			t.Errorf("read %d times", n)
		}
		r.problems(t, "the kernel has no IPVS")
		r.kernel.Fail(nil, nil)
		time.Sleep(10 * time.Second)
		r.took(t, startB, startM)
		r.problems(t)
	})
}

func TestPing(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.start(want)
		synctest.Wait()
		if err := r.Ping(t.Context()); err != nil {
			t.Error(err)
		}
		r.stop()
		if err := r.Ping(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestSnapshotIsACopy(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.start(want)
		synctest.Wait()
		slices.Reverse(r.Snapshot().Running)
		if got := r.Snapshot().Running[0].Role; got != syncd.Master {
			t.Errorf("the first is the %s", got)
		}
	})
}
