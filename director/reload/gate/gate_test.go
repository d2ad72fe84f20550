package gate

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

// fileWithReals has a real server 192.0.2.N for each "N:ANSWER keys". Its check reads a file of dir with that answer.
func fileWithReals(t *testing.T, dir, virtual string, reals ...string) *config.Config {
	t.Helper()
	text := "[[virtual]]\nname = \"web\"\n" + virtual + "\n"
	if !strings.HasPrefix(virtual, "address") {
		text += "address = \"192.0.2.100:80\"\n"
	}
	for _, real := range reals {
		real, keys, _ := strings.Cut(real, " ")
		n, answer, _ := strings.Cut(real, ":")
		check := fmt.Sprintf("type = \"file\", file = %q", filepath.Join(dir, answer))
		if answer == "off" {
			check = `type = "off"`
		} else if err := os.WriteFile(filepath.Join(dir, answer), []byte(strings.TrimSuffix(answer, "2")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		text += fmt.Sprintf("[[virtual.real]]\naddress = \"192.0.2.%s\"\ncheck = { %s }\n%s\n", n, check, keys)
	}
	cfg, _, err := config.Parse("ipvsd.toml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// running returns the state of a director with a file, in which the real servers with "down" are down.
func running(cfg *config.Config, reals ...string) *Now {
	now := &Now{Fingerprints: FingerprintsOf(cfg), Marked: MarkedPortsOf(cfg), Facts: decide.NewFacts()}
	now.Facts.Checks = decide.ChecksOf(cfg)
	v := &cfg.Virtuals[0]
	for i, r := range v.Reals {
		id := config.CheckID(pairOf(v, r.Addr))
		if now.Facts.Verdicts[id] = checker.Up; strings.Contains(reals[i], "down") {
			now.Facts.Verdicts[id] = checker.Down
		}
		if strings.Contains(reals[i], "expired") {
			now.Facts.Reals.Change(pairOf(v, r.Addr), func(r *decide.RealServer) { r.BadCert = true })
		}
	}
	now.Facts.Last = decide.Table(cfg, &now.Facts, table.Have{}, time.Now(), nil)
	now.Busy = map[table.ServiceKey]string{v.Service.ServiceKey: v.Name}
	return now
}

// wordFor returns loads, warns, waits, loses or falls.
func wordFor(v Verdict) string {
	switch {
	case v.Wait.Limit == time.Hour:
		return "waits"
	case v.Err() != nil && strings.Contains(v.Err().Error(), "ipvsd.toml:1: web would switch to its fallback"):
		return "falls"
	case v.Err() != nil && strings.Contains(v.Err().Error(), "ipvsd.toml:1: web would lose all"):
		return "loses"
	case v.Err() != nil:
		return v.Err().Error()
	case len(v.Warnings) > 0:
		return "warns"
	}
	return "loads"
}

func TestServices(t *testing.T) {
	const fallback = `fallback = { address = "127.0.0.1" }`
	const mark = "fwmark = 118"
	at := func(ports string) string { return "address = '192.0.2.100:" + ports + "'\n" + mark }
	const failOpen = fallback + "\nmin_up = 2\nfail_open = { percent = 50 }"
	for _, c := range []struct {
		name, virtual string // after "=>": in the new file
		before, after string
		tried         int
		want          string
		ldirectord    bool // refuses it, too
	}{
		{"unchanged", "", "1:up,2:up", "1:up,2:up", 0, "loads", false},
		{"changed and good", "", "1:up,2:up", "1:up2,2:up2", 2, "loads", false},
		{"all fail", "", "1:up,2:up", "1:down,2:down", 2, "loses", true},
		{"all ask for no clients", "", "1:up,2:up", "1:0%,2:0%", 2, "loses", true},
		{"one fails", "", "1:up,2:up", "1:down,2:up", 0, "loads", false},
		{"the other is down already", "", "1:up,2:down", "1:down,2:down", 2, "loses", true},
		{"the other is removed", "", "1:up,2:up", "1:down", 1, "loses", true},
		{"the other gets weight 0", "", "1:up,2:up", "1:down,2:up weight=0", 1, "loses", true},
		{"the other is a backup", "", "1:up,2:up tier=2", "1:down,2:up tier=2", 1, "loses", true},
		{"the backup serves already", "", "1:down,2:up tier=2", "1:down2,2:up tier=2", 0, "loads", false},
		{"only the backup is left", "", "1:up,2:up tier=2", "1:up weight=0,2:up tier=2", 0, "loads", false},
		{"a wrong server before the backup", "", "1:up,2:up tier=2", "3:down,2:up tier=2", 1, "warns", false},
		{"a wrong server before the fallback", fallback, "1:up", "3:down", 1, "waits", false},
		{"the other is no longer checked", "", "1:up,2:up", "1:down,2:off", 0, "loads", false},
		{"a new one passes", "", "1:up", "1:down,2:up", 2, "loads", false},
		{"a new one fails, too", "", "1:up", "1:down,2:down", 2, "loses", true},
		{"a further one is still down", "", "1:up", "1:up,2:down", 0, "loads", false},
		{"weights change places", "", "1:up,2:up weight=0", "1:up weight=0,2:down", 1, "loses", true},
		{"all are replaced by healthy ones", "", "1:up", "2:up,3:down", 2, "loads", false},
		{"all are replaced by wrong ones", "", "1:up", "2:down", 1, "waits", false},
		{"the only healthy one is removed", "", "1:up,2:down", "2:down", 1, "waits", false},
		{"only an expired one is left", "", "1:up,2:down-expired", "3:down,2:down-expired", 2, "waits", false},
		{"an expired one serves already", "", "1:down-expired", "1:down-expired,2:down", 0, "loads", false},
		{"all get weight 0", "", "1:up", "1:down weight=0", 0, "warns", false},
		{"the only healthy one gets weight 0", "", "1:up,2:down", "1:up weight=0,2:down", 1, "warns", false},
		{"all are replaced by one that is off", "", "1:up", "2:off", 0, "warns", false},
		{"nothing serves anyway", "", "1:down", "1:down2", 0, "loads", false},
		{"with a fallback", fallback, "1:up", "1:down", 1, "falls", true},
		{"fewer than min_up", fallback + "\nmin_up = 2", "1:up,2:up", "1:down,2:up", 1, "falls", true},
		{"min_up grows", fallback + "=>" + fallback + "\nmin_up = 2", "1:up,2:up weight=0", "1:up,2:up weight=0", 0, "falls", false},
		{"fail_open only delays it", "fail_open = { percent = 50 }", "1:up,2:up", "1:down,2:down", 2, "loses", true},
		{"fail_open only delays the fallback", failOpen, "1:up,2:up,3:up", "1:down,2:down,3:up", 2, "falls", true},
		{"the fallback serves already", fallback + "\nmin_up = 2", "1:up,2:down", "1:down,2:down", 0, "loads", false},
		{"blue and green", "", "1:up,2:down", "1:down,2:up", 2, "loads", false},
		{"only a new one fails", "", "1:up", "1:up2 weight=0,2:down", 1, "waits", false},
		{"it had no weight", "", "1:up weight=0", "1:down", 0, "loads", false},
		{"one is enough against the fallback", fallback, "1:up,2:up", "1:down,2:up2", 2, "loads", false},

		{"a mark is added", "=>" + mark, "1:up", "1:down", 1, "waits", false},
		{"a mark is removed", mark + "=>", "1:up", "1:down", 1, "waits", false},
		{"a mark gets another number", mark + "=>fwmark = 119", "1:up", "1:down", 1, "waits", false},
		{"a range with a mark is added", "=>" + at("70-90"), "1:up", "1:down", 1, "waits", false},
		{"a mark on another port is added", "=>" + at("81"), "1:up", "1:down", 0, "warns", false},
		{"a mark is added in an outage", "=>" + mark, "1:down", "1:down", 0, "warns", false},
		{"a mark gets another port", at("80") + "=>" + at("80,443"), "1:up", "1:up", 0, "loads", false},
		{"a mark loses a port", at("80,443") + "=>" + at("80"), "1:up", "1:up", 0, "warns", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir, keys, reals := t.TempDir(), strings.Split(c.virtual, "=>"), strings.Split(c.before, ",")
				now := running(fileWithReals(t, dir, keys[0], reals...), reals...)
				after := fileWithReals(t, dir, keys[len(keys)-1], strings.Split(c.after, ",")...)
				g := New(now, after, Question{})
				if got := wordFor(g.Judge(t.Context())); got != c.want || len(g.Checks) != c.tried {
					t.Errorf("%s after %d checks, want %s after %d", got, len(g.Checks), c.want, c.tried)
				}
				if got := wordFor(New(now, after, Question{Show: true}).Judge(t.Context())); got != c.want {
					t.Errorf("for plan: %s", got)
				}
				if v := New(now, after, Question{Force: true}).Judge(t.Context()); v.Err() != nil || v.Tried {
					t.Errorf("with force: %+v", v)
				}
				after.Traits = config.Traits{LoadsAnyFile: true, ForeignSyntax: true}
				if err := New(now, after, Question{}).Judge(t.Context()).Err(); (err != nil) != c.ldirectord {
					t.Errorf("as an ldirectord.cf: %v", err)
				}
			})
		})
	}
}

// An outage lets a new file in, but not one that was refused.
func TestNeeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		now := running(fileWithReals(t, dir, "", "1:down"), "down")
		q := Question{Needs: []string{"192.0.2.100:80/tcp"}}
		for real, want := range map[string]string{"2:down": "waits", "2:up": "loads"} {
			if got := wordFor(New(now, fileWithReals(t, dir, "", real), q).Judge(t.Context())); got != want {
				t.Errorf("%s: %s", real, got)
			}
		}
	})
}

func TestRollbackToBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		now, previous := running(fileWithReals(t, dir, "", "1:up"), "up"), fileWithReals(t, dir, "", "2:down", "3:up tier=2")
		if err := New(now, previous, Question{Rollback: true}).Judge(t.Context()).Err(); err != nil {
			t.Error(err)
		}
	})
}

func TestFailureIsRepeated(t *testing.T) {
	for mendedAfter, want := range map[time.Duration]string{tryPause / 2: "loads", tryPause * 3 / 2: "loads", tryPause * 5 / 2: "loses"} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			g := New(running(fileWithReals(t, dir, "", "1:up"), "up"), fileWithReals(t, dir, "", "1:down"), Question{})
			defer time.AfterFunc(mendedAfter, func() { _ = os.WriteFile(filepath.Join(dir, "down"), []byte("up\n"), 0o644) }).Stop()
			if got := wordFor(g.Judge(t.Context())); got != want {
				t.Errorf("mended after %v: %s", mendedAfter, got)
			}
		})
	}
}

func TestFirstHealthyServerIsEnough(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		g := New(running(fileWithReals(t, dir, "", "1:up"), "up"), fileWithReals(t, dir, "", "2:down", "3:up"), Question{})
		g.Checks[0].Spec.Mark, g.Checks[0].Spec.Timeout = 1, time.Minute
		g.Path = func(ctx context.Context, _ checker.Spec) error { <-ctx.Done(); return ctx.Err() }
		began := time.Now()
		if err := g.Judge(t.Context()).Err(); err != nil || time.Since(began) > 0 {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}

func TestNeedsConnect(t *testing.T) {
	for keys, want := range map[string]bool{
		`forward = "nat"`:                            false,
		`forward = "nat", check = { type = "on" }`:   true,
		`forward = "nat", check = { type = "ping" }`: true,
		`forward = "nat", check = { port = 81 }`:     true,
		`forward = "dr", check = { type = "on" }`:    false,
	} {
		cfg, _, err := config.Parse("f", []byte(`virtual = [{ address = "192.0.2.100:80", real = ["192.0.2.1"], `+keys+` }]`))
		if err != nil {
			t.Fatal(err)
		}
		if v := &cfg.Virtuals[0]; untestedPort(v, &v.Reals[0]).IsValid() != want {
			t.Errorf("%s: want %v", keys, want)
		}
	}
}

var (
	passes = checker.Result{OK: true}
	fails  = checker.Result{Reason: "status 500"}
)

// withResults returns a check for each of the first real servers.
func withResults(v *config.Virtual, results ...checker.Result) (checks []*Check) {
	for i, r := range results {
		checks = append(checks, &Check{Pair: pairOf(v, v.Reals[i].Addr), Result: r})
	}
	return checks
}

func never(*Check) bool { return false }

func TestRefusalByResults(t *testing.T) {
	dir := t.TempDir()
	now, cfg := running(fileWithReals(t, dir, "", "1:up", "2:up"), "up", "up"), fileWithReals(t, dir, "", "1:up2", "2:up2")
	for _, c := range []struct {
		first, second checker.Result
		want          string
	}{
		{fails, passes, ""},
		{fails, checker.Result{Void: true}, ""},
		{notTried, notTried, ""},
		{fails, notTried, "fails on 192.0.2.1:80: status 500"},
		{fails, fails, "fails on 192.0.2.1:80 and 1 more: status 500"},
	} {
		var v Verdict
		g := New(now, cfg, Question{})
		g.Checks = withResults(&cfg.Virtuals[0], c.first, c.second)
		g.judgeServices(t.Context(), &v)
		if err := v.Err(); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestServersBehindARouteToCome(t *testing.T) {
	const (
		service = "[[virtual]]\naddress = \"192.0.2.100:80\"\nforward = \"nat\"\nreal = [\"%s\"]\n"
		route   = "[[vip]]\naddress = \"192.0.2.100\"\nroutes = [\"10.6.0.0/24 via 192.0.2.1\"]\n"
	)
	silence := checker.Result{NoAnswer: true}
	for _, c := range []struct {
		name, had, server string
		here              bool
		result            checker.Result
		needs             []string
		want              string
	}{
		{"the file brings it", "", "10.6.0.1", true, silence, nil, "warns"},
		{"on a standby", route, "10.6.0.1", false, silence, nil, "warns"},
		{"the holder has it", route, "10.6.0.1", true, silence, nil, "waits"},
		{"it leads elsewhere", "", "10.7.0.1", true, silence, nil, "waits"},
		{"the server refuses", "", "10.6.0.1", true, checker.Result{Refused: true}, nil, "waits"},
		{"the file was refused before a failover", route, "10.6.0.1", false, silence, []string{"192.0.2.100:80/tcp"}, "waits"},
	} {
		before := parse(t, fmt.Sprintf(service, "192.0.2.11")+c.had)
		now := running(before, "up")
		now.Addresses = AddressesOf(before, nil, func(netip.Addr) (bool, bool) { return true, c.here })
		g := New(now, parse(t, fmt.Sprintf(service, c.server)+route), Question{Needs: c.needs})
		g.Network, g.machine = true, func() (vip.KernelState, error) { return vip.KernelState{}, nil }
		g.Checks[0].Result = c.result
		var v Verdict
		if g.judgeServices(t.Context(), &v); wordFor(v) != c.want {
			t.Errorf("%s: %+v", c.name, v)
		}
	}
}

func TestWorstCheckIsDecisive(t *testing.T) {
	worsening := []checker.Result{passes, notTried, fails}
	for i, a := range worsening {
		for j, b := range worsening {
			if got := decisive([]*Check{{Result: a}, {Result: b}})[table.Pair{}].Result; got != worsening[max(i, j)] {
				t.Errorf("%+v and %+v: got %+v", a, b, got)
			}
		}
	}
}

func TestChecksAfterTheLimitAreNotTried(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	checks := make([]*Check, triedAtOnce+1)
	for i := range checks {
		checks[i] = &Check{Spec: checker.Spec{Type: checker.On, Timeout: time.Duration(i)}}
	}
	runChecks(ctx, checks, nil, always, never)
	for _, c := range checks {
		if c.Result != notTried {
			t.Fatalf("got %+v", c.Result)
		}
	}
}

func TestChecksThatTakeLong(t *testing.T) {
	spec := fileWithReals(t, t.TempDir(), "", "1:up").Virtuals[0].Reals[0].FirstCheck().Spec
	spec.Timeout = time.Minute
	for _, c := range []struct {
		queue   string
		seconds []uint32 // of each check
		want    string
	}{
		{"", []uint32{10, 11, 20}, "[up up down]"},
		{"q", []uint32{10, 10}, "[up up]"}, // equal checks share one run
		{"q", []uint32{7, 20}, "[up down]"},
		{"q", []uint32{8, 20}, "[up unknown]"}, // it had less than half of the time
	} {
		synctest.Test(t, func(t *testing.T) {
			var checks []*Check
			for _, n := range c.seconds {
				spec.Queue, spec.Mark = c.queue, n
				checks = append(checks, &Check{Spec: spec})
			}
			ctx, cancel := context.WithTimeout(t.Context(), timeLimit)
			defer cancel()
			runChecks(ctx, checks, func(ctx context.Context, s checker.Spec) error {
				worker.Sleep(ctx, time.Duration(s.Mark)*time.Second/2) // before and after the check
				return ctx.Err()
			}, always, never)
			var verdicts []checker.State
			for _, check := range checks {
				verdicts = append(verdicts, check.Verdict())
			}
			if fmt.Sprint(verdicts) != c.want {
				t.Errorf("got %v, want %+v", verdicts, c)
			}
		})
	}
}

func TestStandbyMayNotReachRealServers(t *testing.T) {
	v := &fileWithReals(t, t.TempDir(), "", "1:up").Virtuals[0]
	for result, want := range map[checker.Result]bool{fails: true, {NoAnswer: true}: false, {Refused: true}: false} {
		if _, got := allRejected(v, decisive(withResults(v, result))); got != want {
			t.Errorf("%+v: rejected is %v", result, got)
		}
	}
}

func TestHarmOfStep(t *testing.T) {
	real := table.Real{Addr: netip.MustParseAddrPort("192.0.2.1:80"), Weight: 1}
	for _, c := range []struct {
		scheduler string
		step      table.Step
		harms     bool
	}{
		{"rr", table.Step{Op: table.DeleteReal, Real: real}, true},
		{"rr", table.Step{Op: table.EditService}, false},
		{"sh", table.Step{Op: table.EditService}, true},
		{"sh", table.Step{Op: table.EditService, Service: table.Service{Scheduler: "sh", Flags: table.Sched1}}, false},
		{"sh", table.Step{Op: table.EditService, Service: table.Service{Scheduler: "sh", Flags: table.Sched1 | table.Sched2}}, true},
		{"sh", table.Step{Op: table.EditReal, Real: real}, false},
	} {
		held := table.Entry{Service: table.Service{Scheduler: c.scheduler}, Reals: map[netip.AddrPort]table.Real{real.Addr: real}}
		if got := harmOf(c.step, held); (got != "") != c.harms {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestFingerprint(t *testing.T) {
	plain := checker.Spec{Type: checker.MySQL, Target: netip.MustParseAddrPort("192.0.2.1:3306"), Password: "a"}
	for name, c := range map[string]struct {
		change  func(*checker.Spec)
		differs bool
	}{
		"interval": {func(s *checker.Spec) { s.Interval = time.Hour }, false},
		"mark":     {func(s *checker.Spec) { s.Mark = 1 }, false},
		"timeout":  {func(s *checker.Spec) { s.Timeout = time.Millisecond }, true},
		"password": {func(s *checker.Spec) { s.Password = "b" }, true},
		"port":     {func(s *checker.Spec) { s.Target = netip.MustParseAddrPort("192.0.2.1:3307") }, true},
		"address":  {func(s *checker.Spec) { s.Target = netip.MustParseAddrPort("192.0.2.2:3306") }, true},
		"source":   {func(s *checker.Spec) { s.Source = netip.MustParseAddr("192.0.2.3") }, true},
	} {
		known, changed := fingerprinter{}, plain
		if c.change(&changed); (known.of(plain) != known.of(changed)) != c.differs {
			t.Errorf("%s: want differs = %v", name, c.differs)
		}
	}
}

func TestTakeOver(t *testing.T) {
	for _, c := range []struct {
		scheduler string
		held      []uint32 // weights in the kernel; nil: it is a standby
		reals     []string
		want      string
	}{
		{"rr", []uint32{1, 1}, []string{"1:up", "2:up"}, ""},
		{"rr", []uint32{1, 0}, []string{"1:up", "2:down"}, ""},
		{"rr", []uint32{5, 1}, []string{"1:up", "2:up"}, ""},
		{"rr", []uint32{1, 0}, []string{"1:up", "2:up"}, "give clients to 192.0.2.2:80"},
		{"rr", nil, []string{"1:up", "2:down"}, ""},
		{"rr", nil, []string{"1:down", "2:down"}, "after a failover ipvsd would use no real server"},
		{"rr", []uint32{0, 0}, []string{"1:down", "2:down"}, ""},
		{"rr", []uint32{1, 1}, []string{"1:up", "2:down"}, "take out 192.0.2.2:80, because its check fails"},
		{"rr", []uint32{1, 1}, []string{"1:up"}, "take out 192.0.2.2:80"},
		{"sh", []uint32{1, 1}, []string{"1:up", "2:up"}, ""},
		{"sh", []uint32{1, 3}, []string{"1:up", "2:up"}, "send clients to different real servers (scheduler sh)"},
	} {
		cfg := fileWithReals(t, t.TempDir(), fmt.Sprintf("scheduler = %q", c.scheduler), c.reals...)
		kernel, service := ipvstest.New(), cfg.Virtuals[0].Service
		steps := []table.Step{{Op: table.AddService, Service: service}}
		for i, weight := range c.held {
			addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)}), 80)
			steps = append(steps, table.Step{Op: table.AddReal, Service: service, Real: table.Real{Addr: addr, Forward: table.DR, Weight: weight}})
		}
		if c.held != nil {
			kernel.Do(t.Context(), steps)
		}
		if err := TakeOver(t.Context(), cfg, kernel, false); err != nil && c.held != nil {
			t.Errorf("%+v, as an unused copy of the file: %v", c, err)
		}
		err := TakeOver(t.Context(), cfg, kernel, c.held != nil)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestTakeOverWithMaintenance(t *testing.T) {
	dir := t.TempDir()
	cfg := fileWithReals(t, t.TempDir(), "", "1:up", "2:up")
	cfg.Director.MaintenanceDir = dir
	if err := os.WriteFile(filepath.Join(dir, "192.0.2.2"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	kernel, v := ipvstest.New(), cfg.Virtuals[0]
	kernel.Do(t.Context(), []table.Step{{Op: table.AddService, Service: v.Service}, {Op: table.AddReal, Service: v.Service, Real: v.Reals[0].Real}})
	if err := TakeOver(t.Context(), cfg, kernel, true); err != nil {
		t.Error(err)
	}
}
