package liveness

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// farm is real servers whose clients all seem to fail, with their checks.
type farm struct {
	*Watcher

	mu                   sync.Mutex
	answer               func() checker.Result // the zero Result: none
	delay                time.Duration
	lastCheck            checker.Result
	handshakes, rechecks int
}

func (f *farm) Handshake(ctx context.Context, _ netip.Addr, _ netip.AddrPort, timeout time.Duration) checker.Result {
	f.mu.Lock()
	f.handshakes++
	r, delay := f.answer(), f.delay
	f.mu.Unlock()
	if r == (checker.Result{}) {
		delay = timeout
	}
	r.Start, r.Duration = time.Now(), delay
	select {
	case <-time.After(delay):
	case <-ctx.Done():
	}
	return r
}

func (f *farm) Recheck(context.Context, checker.ID) { f.do(func() { f.rechecks++ }) }

func (f *farm) Status(checker.ID) (s checker.Status, ok bool) {
	f.do(func() { s.Last = f.lastCheck })
	return s, true
}

func (f *farm) suspects(all *servers, _ time.Time) (list []*server, _ time.Duration) {
	list = append(list, all.all...)
	return list, shortPause
}

func (*farm) watchResets(bool, bool)              {}
func (*farm) solicit(context.Context, netip.Addr) {}
func (*farm) close()                              {}

func (f *farm) do(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

func (f *farm) answers(r checker.Result) {
	f.do(func() { f.answer = func() checker.Result { return r } })
}

var (
	accepts = checker.Result{OK: true}
	refuses = checker.Result{Refused: true, Reason: "connection refused"}
	silent  = checker.Result{}
)

// runFarm watches n real servers on port 80 that have this check and verdict.
func runFarm(t *testing.T, n int, check checker.Spec, verdict checker.State, first checker.Result) *farm {
	v := config.Virtual{Service: table.Service{ServiceKey: table.ServiceKey{Protocol: table.TCP}}}
	in := Input{IDs: map[table.Pair]checker.ID{}, States: map[checker.ID]checker.State{}}
	for i := range n {
		addr := netip.MustParseAddrPort(fmt.Sprintf("10.0.%d.%d:80", i/256, i%256))
		v.Reals = append(v.Reals, config.Real{Real: table.Real{Addr: addr}, Check: &check})
		id := checker.ID(addr.String())
		in.IDs[table.Pair{Service: v.Service.ServiceKey, Real: addr}], in.States[id] = id, verdict
	}
	in.Config = &config.Config{Virtuals: []config.Virtual{v}}
	f := &farm{delay: time.Millisecond}
	f.answers(first)
	f.Watcher = New(f, f, nil)
	f.traffic = f
	f.Set(in)
	var running sync.WaitGroup
	running.Go(func() { f.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return f
}

func checkOf(port uint16) checker.Spec {
	return checker.Spec{Type: checker.HTTP, Target: netip.AddrPortFrom(netip.Addr{}, port)}
}

// want waits, and compares the reason of the failure; "" means none.
func (f *farm) want(t *testing.T, after time.Duration, reason string) {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()
	got := ""
	for _, failure := range f.Failures() {
		got = failure.Reason
	}
	if !strings.HasPrefix(got, reason) || reason == "" && got != "" {
		t.Fatalf("the failure is %q, want %q", got, reason)
	}
}

// never fails if a failure is published during the time.
func (f *farm) never(t *testing.T, during time.Duration) {
	t.Helper()
	select {
	case <-f.Changed():
		t.Fatalf("failures: %v", f.Failures())
	case <-time.After(during):
	}
}

func TestFailureAndReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runFarm(t, 1, checkOf(80), checker.Up, accepts)
		f.never(t, time.Second)
		f.answers(silent)
		f.want(t, 500*time.Millisecond, "")
		f.want(t, 100*time.Millisecond, "no answer to 24 attempts")
		f.answers(refuses)
		f.want(t, 300*time.Millisecond, "connection refused")
		f.answers(accepts)
		f.want(t, 300*time.Millisecond, "")
		f.want(t, 2*time.Second, "")
		f.do(func() {
			if f.rechecks > 0 {
				t.Errorf("%d additional checks of a server that is up", f.rechecks)
			}
		})
	})
}

func TestOnlyServersThatHaveAnsweredCanFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runFarm(t, 1, checkOf(8080), checker.Up, refuses)
		f.never(t, 5*time.Minute)
		f.answers(accepts)
		f.never(t, 2*time.Minute)
		f.answers(refuses)
		f.want(t, 100*time.Millisecond, "connection refused")
	})
}

func TestPassedCheckEndsFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runFarm(t, 1, checkOf(80), checker.Up, refuses)
		f.do(func() { f.lastCheck = checker.Result{OK: true, Start: time.Now()} })
		f.want(t, 5*time.Second, "connection refused")
		f.do(func() { f.lastCheck.Start = time.Now() })
		f.want(t, 300*time.Millisecond, "")
		<-f.Changed()
		f.never(t, 5*time.Minute)
	})
}

func TestNoFailure(t *testing.T) {
	t.Run("an hour with 20 % loss in each direction", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := runFarm(t, 1, checkOf(80), checker.Up, accepts)
			random := rand.New(rand.NewPCG(1, 2))
			f.do(func() { f.answer = func() checker.Result { return checker.Result{OK: random.Float64() < 0.8*0.8} } })
			f.never(t, time.Hour)
		})
	})
	t.Run("no file descriptor", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			runFarm(t, 1, checkOf(80), checker.Up, checker.Result{Void: true}).never(t, time.Minute)
		})
	})
	t.Run("check type on", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := runFarm(t, 1, checker.Spec{Type: checker.On}, checker.Up, accepts)
			time.Sleep(time.Second)
			f.answers(refuses)
			f.never(t, time.Minute)
		})
	})
}

func TestDistantServerFailsOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runFarm(t, 1, checkOf(80), checker.Up, accepts)
		f.do(func() { f.delay = 700 * time.Millisecond })
		f.want(t, 2*time.Second, "")
		<-f.Changed()
		f.never(t, time.Minute)
	})
}

func TestRatesAreLimited(t *testing.T) {
	for _, tt := range []struct {
		name                 string
		servers              int
		check                checker.Spec
		verdict              checker.State
		handshakes, rechecks [2]int // in 10 s: least and most
	}{
		{"many suspects", 1000, checkOf(80), checker.Up, [2]int{190, 220}, [2]int{0, 0}},
		{"many are down", 1000, checkOf(80), checker.Down, [2]int{570, 660}, [2]int{380, 660}},
		{"one is down", 1, checkOf(80), checker.Down, [2]int{40, 240}, [2]int{12, 15}},
		{"its check logs in", 1, checker.Spec{Type: checker.IMAP, Login: "u", Target: checkOf(80).Target}, checker.Down, [2]int{40, 240}, [2]int{1, 1}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := runFarm(t, tt.servers, tt.check, tt.verdict, accepts)
				time.Sleep(10 * time.Second)
				f.do(func() {
					if f.handshakes < tt.handshakes[0] || f.handshakes > tt.handshakes[1] || f.rechecks < tt.rechecks[0] || f.rechecks > tt.rechecks[1] {
						t.Errorf("%d handshakes and %d checks, want %v and %v", f.handshakes, f.rechecks, tt.handshakes, tt.rechecks)
					}
				})
			})
		})
	}
}
