package handover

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
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/connsync/syncd"
)

// fake is a machine that writes down what it was asked for.
type fake struct {
	mu   sync.Mutex
	own  map[netip.Addr]bool
	did  []string
	fail error
	slow bool // Send takes until its time limit

	blocked []netip.Addr
	sloppy  bool
}

func (f *fake) note(format string, args ...any) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.did = append(f.did, fmt.Sprintf(format, args...))
	return f.fail
}

// BlockResets notes only changes, as the kernel would see them.
func (f *fake) BlockResets(addrs []netip.Addr) error {
	f.mu.Lock()
	same := slices.Equal(f.blocked, addrs)
	if f.fail == nil {
		f.blocked = addrs
	}
	f.mu.Unlock()
	if same {
		return nil
	}
	return f.note("silence %v", addrs)
}

func (f *fake) setSloppy(on bool) (bool, error) {
	if f.sloppy == on {
		return false, nil
	}
	f.sloppy = on
	_ = f.note("sloppy %v", on)
	return true, nil
}

func (f *fake) Send(ctx context.Context, p *records.Filter) (int, error) {
	if f.slow {
		<-ctx.Done()
		_ = f.note("carry %d", len(p.VIPs))
		return 0, ctx.Err()
	}
	return len(p.VIPs), f.note("carry %d", len(p.VIPs))
}

func (f *fake) Addrs() (map[netip.Addr]bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.own, nil
}

var (
	vip1 = netip.MustParseAddr("192.0.2.100")
	vip2 = netip.MustParseAddr("2001:db8::100")
)

// sendsFirst orders the calls of the two goroutines, and keeps the order of each.
func sendsFirst(calls []string) []string {
	isSend := func(call string) bool { return strings.HasPrefix(call, "carry") }
	sends := slices.DeleteFunc(slices.Clone(calls), func(call string) bool { return !isSend(call) })
	return append(sends, slices.DeleteFunc(slices.Clone(calls), isSend)...)
}

func run(t *testing.T, f func(t *testing.T, k *Keeper, sys *fake, did func(...string))) string {
	var log bytes.Buffer
	synctest.Test(t, func(t *testing.T) {
		sys := &fake{}
		k := New(slog.New(slog.NewTextHandler(&log, nil)), sys)
		k.sloppyTCP = sys.setSloppy
		k.Set(Settings{
			Sync:   true,
			Groups: map[string][]netip.Addr{"a": {vip1}, "b": {vip2}},
		})
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error)
		go func() { done <- k.Run(ctx) }()
		synctest.Wait()
		f(t, k, sys, func(want ...string) {
			t.Helper()
			synctest.Wait()
			sys.mu.Lock()
			defer sys.mu.Unlock()
			if diff := cmp.Diff(sendsFirst(want), sendsFirst(sys.did)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			sys.did = nil
		})
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return log.String()
}

func TestSuccessor(t *testing.T) {
	run(t, func(t *testing.T, k *Keeper, _ *fake, did func(...string)) {
		k.SetPhase("a", Standby)
		did("silence [192.0.2.100]")
		k.SetPhase("b", Standby)
		did("silence [192.0.2.100 2001:db8::100]")
		k.SetPhase("a", TakenOver)
		did()
		time.Sleep(resetHoldTime)
		did("silence [2001:db8::100]")
		k.SetPhase("b", Active) // its holder died: whoever is reset may connect anew at once
		did("silence []")
		k.SetPhase("b", Standby)
		did("silence [2001:db8::100]")
	})
}

// The list is read once for all groups of a move, and a large one delays no filter.
func TestPredecessor(t *testing.T) {
	run(t, func(t *testing.T, k *Keeper, sys *fake, did func(...string)) {
		sys.slow = true
		k.SetPhase("a", Active)
		did()
		k.SetPhase("a", Releasing)
		k.SetPhase("b", Releasing)
		did()
		k.SetPhase("a", Standby)
		did("silence [192.0.2.100]")
		k.SetPhase("b", Standby)
		did("silence [192.0.2.100 2001:db8::100]")
		time.Sleep(PrepareTime)
		did("carry 2")
		time.Sleep(time.Minute)
		did()
	})
}

// A director that is a real server, too, sends resets of its own.
func TestRealServer(t *testing.T) {
	run(t, func(t *testing.T, k *Keeper, sys *fake, did func(...string)) {
		sys.own = map[netip.Addr]bool{vip1: true}
		k.SetPhase("a", Standby)
		did()
		k.SetPhase("a", TakenOver)
		did()
	})
}

func TestWithoutSync(t *testing.T) {
	run(t, func(t *testing.T, k *Keeper, _ *fake, did func(...string)) {
		k.Set(Settings{Groups: map[string][]netip.Addr{"a": {vip1}}})
		k.SetPhase("a", Standby)
		k.SetPhase("a", Releasing)
		k.SetPhase("a", Standby)
		time.Sleep(time.Second)
		did()
	})
}

// What fails is told once and tried again at the next change.
func TestFailure(t *testing.T) {
	log := run(t, func(t *testing.T, k *Keeper, sys *fake, did func(...string)) {
		sys.fail = errors.New("no")
		k.SetPhase("a", Standby)
		did("silence [192.0.2.100]")
		k.SetPhase("a", Standby)
		did("silence [192.0.2.100]")
		sys.mu.Lock()
		sys.fail = nil
		sys.mu.Unlock()
		k.SetPhase("a", Standby)
		did("silence [192.0.2.100]")
		k.SetPhase("a", Standby)
		did()
	})
	if n := strings.Count(log, "cannot suppress TCP resets"); n != 1 {
		t.Errorf("told %d times:\n%s", n, log)
	}
}

// The filters follow the machine and the file without a change of role.
func TestRepair(t *testing.T) {
	run(t, func(t *testing.T, k *Keeper, sys *fake, did func(...string)) {
		change := func(f func()) {
			sys.mu.Lock()
			f()
			sys.mu.Unlock()
			time.Sleep(repairInterval)
		}
		k.SetPhase("a", Standby)
		did("silence [192.0.2.100]")
		change(func() { sys.blocked = nil })
		did("silence [192.0.2.100]")
		change(func() {
			k.Set(Settings{Sync: true, Groups: map[string][]netip.Addr{"a": {vip1, vip2}}})
		})
		did("silence [192.0.2.100 2001:db8::100]")
		change(func() { sys.own = map[netip.Addr]bool{vip1: true} })
		did() // it may be a takeover
		time.Sleep(repairInterval)
		did("silence [2001:db8::100]")
	})
}

func TestSloppyByRole(t *testing.T) {
	run(t, func(t *testing.T, k *Keeper, sys *fake, did func(...string)) {
		k.Set(Settings{Sync: true, Groups: map[string][]netip.Addr{"a": {vip1}, "b": {vip2}}, SloppyTCP: true})
		did("sloppy true")
		k.SetPhase("a", Standby)
		did("silence [192.0.2.100]", "sloppy false")
		k.SetPhase("b", Standby)
		did("silence [192.0.2.100 2001:db8::100]")
		k.SetPhase("a", Active)
		did("sloppy true", "silence [2001:db8::100]")
		k.SetPhase("b", TakenOver)
		did("sloppy false")
		time.Sleep(resetHoldTime)
		did("sloppy true", "silence []")

		// Without filters, the kernel would reset what it doesn't schedule.
		sys.fail = errors.New("no")
		k.SetPhase("a", Standby)
		did("silence [192.0.2.100]")
		k.SetPhase("b", Standby)
		did("silence [192.0.2.100 2001:db8::100]")
		if k.Problem() != "no" {
			t.Errorf("problem: %q", k.Problem())
		}
	})
}

// The watch lasts from before the list is read until the addresses are gone, or until no offer is expected anymore.
func TestPrepare(t *testing.T) {
	run(t, func(t *testing.T, k *Keeper, sys *fake, did func(...string)) {
		k.watchHandshakes = func(Settings) (func() int, error) {
			return func() int { _ = sys.note("end"); return 0 }, sys.note("watch")
		}
		ready := func() { _ = sys.note("carry is done") }
		k.SetPhase("a", Active)
		k.Prepare("a", ready)
		did("watch", "carry 2", "carry is done")
		time.Sleep(syncd.Delay)
		did()
		time.Sleep(PrepareTime)
		did("end")

		sys.slow = true
		k.Prepare("a", ready)
		did("watch")
		time.Sleep(PrepareTime)
		did("carry 2", "carry is done")
		k.SetPhase("a", Releasing)
		time.Sleep(time.Minute)
		did()
		k.SetPhase("a", Standby)
		did("silence [192.0.2.100]", "end")

		k.Set(Settings{})
		k.Prepare("b", ready)
		did("carry is done", "silence []")
	})
}
