package syncd

import (
	"errors"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/connsync/syncd"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/test/lab"
)

func do(h *lab.Host, s syncd.Step) error {
	return h.Do(func() error { return syncd.Linux{}.Do(s) })
}

// TestReadAndDo shows the behavior on which the keeper relies.
func TestReadAndDo(t *testing.T) {
	h := lab.New(t).Host("director", "192.0.2.11/24")
	want := onLoopback(7)
	want.ManageSysctl = true
	master, backup := want.Daemon(syncd.Master), want.Daemon(syncd.Backup)
	if err := do(h, syncd.Step{Op: syncd.Stop, Daemon: master}); !errors.Is(err, syncd.ErrNotRunning) {
		t.Errorf("stop without a daemon: %v", err)
	}
	h.SetSysctl("net.ipv4.vs.backup_only", "1")
	for _, s := range syncd.Plan(read(t, h), want) {
		if err := do(h, s); err != nil {
			t.Errorf("%s: %v", s, err)
		}
	}
	have := read(t, h)
	if have.BackupOnly || have.Down || !slices.Equal(have.Running, []syncd.Daemon{master, backup}) {
		t.Errorf("after the plan: %+v", have)
	}
	if !slices.Contains(have.Addrs, netip.MustParseAddr("192.0.2.11")) {
		t.Errorf("the addresses are %v", have.Addrs)
	}
	if err := do(h, syncd.Step{Op: syncd.Start, Daemon: master}); !errors.Is(err, syncd.ErrExist) {
		t.Errorf("second start: %v", err)
	}
	h.Run("ip", "link", "set", "lo", "down")
	if !read(t, h).Down {
		t.Error("lo counts as up")
	}
}

// TestAsIpvsadm has ipvsadm carry out the printed steps: the kernel then holds
// what our own message makes it hold.
func TestAsIpvsadm(t *testing.T) {
	h := lab.New(t).Host("director", "192.0.2.11/24")
	for _, role := range []syncd.Role{syncd.Master, syncd.Backup} {
		d := onLoopback(255).Daemon(role)
		h.Run(strings.Fields("ipvsadm " + syncd.Step{Op: syncd.Start, Daemon: d}.String())...)
		if got := daemons(t, h); !slices.Equal(got, []syncd.Daemon{d}) {
			t.Errorf("got %v, want %v", got, d)
		}
		h.Run(strings.Fields("ipvsadm " + syncd.Step{Op: syncd.Stop, Daemon: d}.String())...)
	}
}

func TestDefaultsOfTheKernel(t *testing.T) {
	h := lab.New(t).Host("director", "192.0.2.11/24")
	h.Run("ipvsadm", "--start-daemon", "master", "--mcast-interface", "lo") // which has a large MTU
	const want = "master --mcast-interface lo --syncid 0"
	if got := daemons(t, h); len(got) != 1 || got[0].String() != want {
		t.Errorf("want only %q, got %v", want, got)
	}
}

// TestStopAtOnce stops daemons whose threads have not run yet, because the test keeps the only processor.
func TestStopAtOnce(t *testing.T) {
	h := lab.New(t).Host("director", "192.0.2.11/24")
	for _, role := range []syncd.Role{syncd.Master, syncd.Backup} {
		d := onLoopback(1).Daemon(role)
		began := time.Now()
		err := h.Do(func() error {
			return errors.Join(
				unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1, Flags: unix.SCHED_FLAG_RESET_ON_FORK}, 0),
				syncd.Linux{}.Do(syncd.Step{Op: syncd.Start, Daemon: d}),
				syncd.Linux{}.Do(syncd.Step{Op: syncd.Stop, Daemon: d}),
				unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_NORMAL}, 0),
			)
		})
		if took := time.Since(began); err != nil || took > 5*time.Second {
			t.Errorf("%v: took %v, with error %v", role, took, err)
		}
		if left := daemons(t, h); len(left) > 0 {
			t.Errorf("%v: still running: %+v", role, left)
		}
	}
}

// TestMixedFamilies: the kernel says EINVAL, the error says why.
func TestMixedFamilies(t *testing.T) {
	h := lab.New(t).Bare("director")
	h.Run("ip", "link", "set", "lo", "up")
	h.Run("ipvsadm", "-A", "-t", "192.0.2.100:80", "-s", "rr")
	h.Run("ipvsadm", "-a", "-t", "192.0.2.100:80", "-r", "[2001:db8::9]:80", "-i")
	d := onLoopback(1).Daemon(syncd.Master)
	err := do(h, syncd.Step{Op: syncd.Start, Daemon: d})
	if !errors.Is(err, table.ErrInvalid) || !strings.Contains(err.Error(), "other IP version") {
		t.Errorf("got error %v", err)
	}
}

func TestPermission(t *testing.T) {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // the thread dies with its lack of capabilities
		head := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
		var caps [2]unix.CapUserData
		err := unix.Capget(&head, &caps[0])
		caps[0].Effective &^= 1 << unix.CAP_NET_ADMIN
		if err = errors.Join(err, unix.Capset(&head, &caps[0])); err != nil {
			t.Error(err)
		}
		_, err = syncd.Linux{}.Read()
		if err == nil || !strings.Contains(err.Error(), "CAP_NET_ADMIN") {
			t.Errorf("read: got error %v, want the cure", err)
		}
		for _, op := range []syncd.Op{syncd.Start, syncd.Stop} {
			d := onLoopback(1).Daemon(syncd.Master)
			if err := (syncd.Linux{}).Do(syncd.Step{Op: op, Daemon: d}); !errors.Is(err, table.ErrPermission) {
				t.Errorf("operation %d: got error %v, want %v", op, err, table.ErrPermission)
			}
		}
		done <- err
	}()
	if err := <-done; !errors.Is(err, table.ErrPermission) {
		t.Errorf("got error %v, want %v", err, table.ErrPermission)
	}
}

// TestZNoIPVS comes last: it unloads the module.
func TestZNoIPVS(t *testing.T) {
	helper := "/proc/sys/kernel/modprobe"
	before, err := os.ReadFile(helper)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(helper, []byte("/bin/false"), 0o644); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.WriteFile(helper, before, 0o644); err != nil {
			t.Error(err)
		}
	})
	unload(t)
	if _, err := syncd.Running(); !errors.Is(err, table.ErrNoIPVS) || !strings.Contains(err.Error(), "modprobe ip_vs") {
		t.Errorf("got error %v, want %v", err, table.ErrNoIPVS)
	}
}

// unload removes ip_vs and what uses it. The namespaces of earlier tests may still hold it for a moment.
func unload(t *testing.T) {
	t.Helper()
	lab.Eventually(t, "ip_vs is unloaded", func() bool {
		b, err := os.ReadFile("/proc/modules")
		if err != nil {
			t.Fatal(err)
		}
		left := 0
		for line := range strings.Lines(string(b)) {
			if name, _, _ := strings.Cut(line, " "); strings.HasPrefix(name, "ip_vs") {
				left++
				_ = unix.DeleteModule(name, unix.O_NONBLOCK)
			}
		}
		return left == 0
	})
}
