package director_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// ways take web1 out, and return the function that brings it back.
var ways = map[string]func(s *site, keys string) (back func()){
	"drain": func(s *site, _ string) func() {
		s.must(override.Drain, 0, "web1")
		return func() { go s.command(override.Enable, 0, "web1") }
	},
	"disable": func(s *site, _ string) func() {
		s.must(override.Disable, 0, "web1")
		return func() { go s.command(override.Enable, 0, "web1") }
	},
	"maintenance": func(s *site, _ string) func() {
		path := filepath.Join(s.dir, "maintenance", "web1")
		if err := os.WriteFile(path, nil, 0o644); err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		return func() {
			_ = os.Remove(path)
			for s.firstReal().Hold != nil {
				time.Sleep(10 * time.Millisecond)
			}
		}
	},
	"reload": func(s *site, keys string) func() {
		s.reload(withoutWeb1 + keys)
		return func() { s.reload(deployFile + keys) }
	},
	"real remove": func(s *site, _ string) func() {
		change := func(action override.Action) {
			s.d.ChangeReal(s.t.Context(), override.RealRequest{Action: action, Virtual: "web", Real: "10.0.0.1"}, 0)
		}
		change(override.RemoveReal)
		return func() { go change(override.AddReal) }
	},
}

func TestReturnWaitsForNewCheck(t *testing.T) {
	const keys = "check = { type = 'http', fall = 2, rise = 3 }\n"
	for name, takeOut := range ways {
		for _, starts := range []time.Duration{0, 2900 * time.Millisecond} {
			t.Run(fmt.Sprint(name, ", starts in ", starts), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := runSite(t, deployFile+keys)
					time.Sleep(10 * time.Second)
					s.kernel.Count(s.app(1), table.Counters{Active: 1})
					back := takeOut(s, keys)
					time.Sleep(time.Second)
					s.start(1, starts)
					back()
					time.Sleep(starts / 2)
					if got := s.table(s.app(1).Service); starts > 0 && got[0] == '1' {
						t.Errorf("the weights are %q while web1 starts", got)
					}
					time.Sleep(starts/2 + time.Second)
					s.wantTable("after the start", "1 1 1")
					if strings.Contains(s.log.String(), "is down") {
						t.Errorf("a start caused an alarm:\n%s", &s.log)
					}
				})
			})
		}
	}
}

func TestBrokenRelease(t *testing.T) {
	for name, keys := range map[string]string{
		"one check":        rarely,
		"the second check": "[[virtual.check]]\ntype = 'connect'\n[[virtual.check]]\ntype = 'http'\nfall = 3\n",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := runSite(t, deployFile+keys)
				s.must(override.Disable, 0, "web1")
				s.set(1, func(spec checker.Spec) checker.Result {
					if spec.Type == checker.HTTP {
						return loading
					}
					return passes
				})
				a, took := s.must(override.Enable, 0, "web1")
				if took > 5100*time.Millisecond {
					t.Errorf("enable took %v, want at most 5 s", took)
				}
				s.wantTable("after enable", "- 1 1")
				serving := s.d.Serving(t.Context(), batch(0, "web1"))
				if serving.Done || serving.Error != "" {
					t.Errorf("enable --wait ends: %+v", serving)
				}
				r := s.firstReal()
				for _, text := range []string{a.Reals[0].Next, serving.Lines[0], r.WeightReason + r.Reason} {
					if !strings.Contains(text, "a new") || !strings.Contains(text, "status 503") {
						t.Errorf("got %q, want the wait and the newest result", text)
					}
				}
				if a, took := s.command(override.Drain, 2, "web2"); a.Error == "" || took > time.Second {
					t.Errorf("--keep 2 took %v and gave %+v, want a refusal at once", took, a)
				}
			})
		})
	}
}

// TestEnableThenKeep is a script that enables one server of a healthy farm, and at once takes the others out.
func TestEnableThenKeep(t *testing.T) {
	const external = "type = 'external', command = '/bin/true', timeout = '15s', interval = '30s'"
	for _, tt := range []struct {
		name, check string
		result      checker.Result
		takes       time.Duration // one check
		most        time.Duration // both commands
	}{
		{"always up", "type = 'on'", passes, 0, 100 * time.Millisecond},
		{"rare", "type = 'http', interval = '1h'", passes, 0, 100 * time.Millisecond},
		{"void", "type = 'http'", checker.Result{Void: true}, 0, 100 * time.Millisecond},
		{"slow", "type = 'http', interval = '1h', timeout = '15s'", passes, 8 * time.Second, 8100 * time.Millisecond},
		{"a program", external, passes, 3 * time.Second, 6100 * time.Millisecond},
		{"a slow program", external, passes, 12 * time.Second, 10100 * time.Millisecond},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := runSite(t, deployFile+"check = { "+tt.check+" }")
				s.answer(1, tt.result, tt.takes)
				for range 12 { // at each phase of the schedule
					s.must(override.Disable, 0, "web1")
					time.Sleep(17 * time.Second)
					_, enable := s.must(override.Enable, 0, "web1")
					_, keep := s.must(override.Disable, 1, "web2 web3")
					if enable+keep > tt.most {
						t.Errorf("the commands took %v and %v, want at most %v together", enable, keep, tt.most)
					}
					s.wantTable("after both", "1 - -")
					s.must(override.Enable, 0, "web2 web3")
				}
				s.mu.Lock()
				defer s.mu.Unlock()
				if s.overlaps && tt.check == external {
					t.Error("the program ran twice at the same time")
				}
			})
		})
	}
}

func TestEnableShowsItsSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runSite(t, deployFile+rarely)
		s.must(override.Disable, 0, "web1")
		s.answer(1, passes, time.Second)
		a, _ := s.must(override.Enable, 0, "web1")
		if want := []string{"-a -t 192.0.2.10:80 -r 10.0.0.1:80 -g -w 1"}; !slices.Equal(a.Steps, want) {
			t.Errorf("got the steps %q, want %q", a.Steps, want)
		}
		if got, want := a.Reals[0].Next, "in service, with weight 1"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if a, took := s.must(override.Enable, 0, "web1"); took > 0 || a.Steps != nil {
			t.Errorf("a second enable took %v and had the steps %q, want neither", took, a.Steps)
		}
	})
}

// TestLastServerReturns: it gets its weight at once, but enable --wait still waits for its check.
func TestLastServerReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runSite(t, deployFile+"check = { type = 'http', fall = 3 }")
		s.must(override.Disable, 0, "web1 web2 web3")
		s.start(1, 8*time.Second)
		s.answer(2, passes, 2*time.Second)
		go s.command(override.Enable, 0, "web1 web2 web3")
		for range 6 {
			s.wantTable("all return together", "1 1 1")
			if got := s.d.Serving(t.Context(), batch(0, "web1")); got.Done {
				t.Fatalf("enable --wait ends while web1 starts: %+v", got)
			}
			time.Sleep(time.Second)
		}
		time.Sleep(13 * time.Second)
		if got := s.d.Serving(t.Context(), batch(0, "web1")); !got.Done {
			t.Errorf("enable --wait is still waiting: %+v", got)
		}
	})
}

// TestDownServerReturns: its additional checks count toward rise, and enable doesn't wait for them.
func TestDownServerReturns(t *testing.T) {
	for rise, want := range map[int]string{1: "1 1 1", 3: "0 1 1"} {
		synctest.Test(t, func(t *testing.T) {
			s := runSite(t, deployFile+fmt.Sprintf("check = { type = 'http', interval = '1m', rise = %d }", rise))
			s.must(override.Disable, 0, "web1")
			s.answer(1, closed, 0)
			for s.firstReal().Verdict != status.StateDown {
				time.Sleep(time.Second)
			}
			s.start(1, 2*time.Second)
			if _, took := s.must(override.Enable, 0, "web1"); took > 0 {
				t.Errorf("enable took %v, want no wait", took)
			}
			time.Sleep(4 * time.Second)
			s.wantTable(fmt.Sprint("rise ", rise), want)
		})
	}
}

func TestFailOpenSparesNoReturningServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runSite(t, deployFile+"check = { type = 'http' }\nfail_open = { percent = 40 }")
		s.must(override.Disable, 0, "web1")
		s.answer(1, loading, 0)
		s.must(override.Enable, 0, "web1")
		s.answer(2, loading, 0)
		s.answer(3, loading, 0)
		time.Sleep(12 * time.Second)
		s.wantTable("all fail", "0 1 1")
	})
}

// TestFailOpenSparesNoLastResort: web1 gets its weight unchecked, because the only other server goes down before it does.
func TestFailOpenSparesNoLastResort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runSite(t, deployFile+"check = { type = 'http', fall = 5 }\nfail_open = { percent = 40, within = '2m' }")
		s.must(override.Disable, 0, "web1 web3")
		s.answer(2, loading, 0)
		time.Sleep(20 * time.Second)
		s.answer(1, loading, 0)
		s.must(override.Enable, 0, "web1")
		time.Sleep(28 * time.Second)
		s.wantTable("web2 is down", "1 0 -")
		time.Sleep(30 * time.Second)
		s.wantTable("both are down", "0 0 -")
	})
}

// TestReturnInEachService enables a server in one virtual service after the other, as the playbook does.
func TestReturnInEachService(t *testing.T) {
	const check = "check = { type = 'http' }\n"
	var file string
	for i := range 4 {
		file += edited(deployFile, `"web"`, fmt.Sprintf(`"site%d"`, i), "192.0.2.10", fmt.Sprint("192.0.2.1", i)) + check
	}
	synctest.Test(t, func(t *testing.T) {
		s := runSite(t, file)
		s.must(override.Disable, 0, "web1")
		for _, v := range s.d.Config().Virtuals {
			s.d.OverrideAll(t.Context(), override.Enable, override.Batch{Requests: []override.Request{{Real: "web1", Virtual: v.Name}}})
			if got, want := s.table(v.Service.ServiceKey), "1 1 1"; got != want {
				t.Errorf("the weights of %s are %q, want %q", v.Name, got, want)
			}
		}
	})
}

// TestSwitchByMaintenanceFile moves the clients from one server to another, whose check is slow.
func TestSwitchByMaintenanceFile(t *testing.T) {
	for name, file := range map[string]string{
		"backup":   edited(deployFile, `0.3" }`, `0.3", tier = 2 }`),
		"fallback": edited(deployFile, `, { name = "web3", address = "10.0.0.3" }`, "") + "fallback = { address = '10.0.0.3:80' }\n",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := runSite(t, file+rarely)
				ways["maintenance"](s, "")
				s.answer(1, passes, 500*time.Millisecond)
				if err := os.Rename(filepath.Join(s.dir, "maintenance", "web1"), filepath.Join(s.dir, "maintenance", "web2")); err != nil {
					t.Fatal(err)
				}
				for range 100 {
					if got := s.table(s.app(1).Service); strings.HasSuffix(got, "1") {
						t.Fatalf("the %s gets clients: %q", name, got)
					}
					time.Sleep(50 * time.Millisecond)
				}
				if got := s.table(s.app(1).Service); !strings.HasPrefix(got, "1 0") {
					t.Errorf("the weights are %q, want only web1 to serve", got)
				}
			})
		})
	}
}

// TestReturnWithSharedCheck: only one of two virtual services still has a connection to the server when it is listed again.
func TestReturnWithSharedCheck(t *testing.T) {
	both := func(file string) string {
		return file + rarely + edited(file, `"web"`, `"shop"`, "192.0.2.10", "192.0.2.11") + rarely
	}
	synctest.Test(t, func(t *testing.T) {
		s := runSite(t, both(deployFile))
		s.kernel.Count(s.app(1), table.Counters{Active: 1})
		s.reload(both(withoutWeb1))
		time.Sleep(2 * time.Second)
		s.start(1, 2*time.Second)
		s.reload(both(deployFile))
		shop := s.d.Config().Virtuals[1].Service.ServiceKey
		time.Sleep(time.Second)
		if got := s.table(shop); got[0] == '1' {
			t.Errorf("the weights of shop are %q while web1 starts", got)
		}
		time.Sleep(3 * time.Second)
		if got := s.table(shop); got != "1 1 1" {
			t.Errorf("the weights of shop are %q after the start", got)
		}
	})
}

func TestStopEndsWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runSite(t, deployFile+rarely)
		s.must(override.Disable, 0, "web1")
		s.answer(1, passes, time.Minute)
		var commands sync.WaitGroup
		commands.Go(func() { s.must(override.Enable, 0, "web1") })
		synctest.Wait()
		commands.Go(func() {
			if a, _ := s.command(override.Drain, 1, "web2"); !strings.Contains(a.Error, "stopping") {
				t.Errorf("got %+v, want an error", a)
			}
		})
		time.Sleep(time.Second)
		began := time.Now()
		_ = s.stop()
		commands.Wait()
		if took := time.Since(began); took > 100*time.Millisecond {
			t.Errorf("the commands ended %v after the stop, want at once", took)
		}
	})
}
