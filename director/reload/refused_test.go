package reload

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/reload/gate"
	"github.com/ipvsd/ipvsd/director/status"
)

const (
	web   = "192.0.2.100:80/tcp"
	webIP = "192.0.2.100"
)

// site is a director with one virtual service, whose real server is 192.0.2.N.
type site struct {
	t    *testing.T
	file string
	r    *Reloader
	stop func()

	mu      sync.Mutex
	dead    []int
	server  int
	problem string
	notices int
	role    Role
	unheld  bool // the address has no holder
	unfit   bool // no file would let this director hold it
}

func serverOf(cfg *config.Config) int { return int(cfg.Virtuals[0].Reals[0].Addr.Addr().As4()[3]) }

func (s *site) with(f func())    { s.mu.Lock(); defer s.mu.Unlock(); f() }
func (s *site) kill(dead ...int) { s.with(func() { s.dead = dead }) }

func (s *site) Reload(_ context.Context, cfg *config.Config, _ string) {
	s.with(func() { s.server, s.problem = serverOf(cfg), "" })
}

func (s *site) RejectReload(_ context.Context, err error, _ string) {
	s.with(func() { s.problem = err.Error() })
}
func (s *site) SetTrial(*status.Trial) {}
func (s *site) NotifyRollback(string)  { s.with(func() { s.notices++ }) }

func (s *site) Troubles() map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	troubles := map[string]string{web: "", webIP: ""}
	if slices.Contains(s.dead, s.server) {
		troubles[web] = "web is down"
	}
	if s.unheld {
		troubles[webIP] = "no director holds it"
	}
	return troubles
}

func (s *site) Role() (role Role) {
	s.with(func() { role = s.role })
	return role
}

func (s *site) Judge(_ context.Context, cfg *config.Config, q gate.Question) (v gate.Verdict, _ error) {
	s.with(func() {
		if !q.Force && slices.Contains(s.dead, serverOf(cfg)) && (len(q.Needs) > 0 || !slices.Contains(s.dead, s.server)) {
			v = gate.Verdict{Refusal: config.Errors{{File: cfg.File, Text: "web would stop"}}, Stakes: []string{web}, Wait: gate.Wait{Limit: time.Hour}}
		}
		if s.unfit && slices.Contains(q.Needs, webIP) {
			v.Stakes = append(v.Stakes, webIP)
		}
	})
	return v, nil
}

func (s *site) write(server int, more string) {
	text := fmt.Sprintf("[[virtual]]\naddress = \"192.0.2.100:80\"\nreal = [\"192.0.2.%d\"]\n%s", server, more)
	if err := os.WriteFile(s.file, []byte(text), 0o644); err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) restart() {
	s.stop()
	log := slog.New(slog.DiscardHandler)
	ExpireTrial(s.file, time.Now(), log)
	cfg, _, err := config.Load(s.file)
	accepted, why := LastAccepted(s.file, cfg, err, log)
	if accepted != nil {
		cfg = accepted
	}
	if cfg == nil {
		s.t.Fatal(err)
	}
	s.server, s.problem = serverOf(cfg), why
	s.r = New(Options{File: s.file, Running: cfg, Director: s, Farm: s, Log: log, Prepare: func(context.Context, *config.Config) error { return nil }})
	ctx, cancel := context.WithCancel(s.t.Context())
	var run sync.WaitGroup
	run.Go(func() { s.r.Run(ctx, ctx) })
	s.stop = func() { cancel(); run.Wait() }
}

func (s *site) apply(server int, more string, q Request) string {
	s.write(server, more)
	a, _ := s.r.Apply(s.t.Context(), q)
	return a.Error
}

// wants waits, and looks which server runs and whether the problem has some words.
func (s *site) wants(after time.Duration, server int, problem string) {
	s.t.Helper()
	time.Sleep(after)
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.server != server || !strings.Contains(s.problem, problem) || problem == "" && s.problem != "" {
		s.t.Errorf("server %d and problem %q, want %d and %q", s.server, s.problem, server, problem)
	}
}

// onSite runs each case on a director with the real server 1, while 2 is dead.
func onSite(t *testing.T, cases map[string]func(*site)) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP, syscall.SIGUSR2) // the runtime's first call can't be in a bubble
	defer signal.Stop(signals)
	for name, f := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &site{t: t, file: filepath.Join(t.TempDir(), "ipvsd.toml"), stop: func() {}, dead: []int{2}}
				s.write(1, "")
				s.restart()
				defer func() { s.stop() }()
				f(s)
			})
		})
	}
}

func TestRefusedFile(t *testing.T) {
	onSite(t, map[string]func(*site){
		"loads when its server passes": func(s *site) {
			s.apply(2, "", Request{})
			s.wants(time.Minute, 1, "is loaded automatically")
			s.kill()
			s.wants(3*time.Second, 2, "")
		},
		"but not because of an outage, or after an hour": func(s *site) {
			s.apply(2, "", Request{})
			s.kill(1, 2)
			s.wants(time.Hour, 1, "would stop")
			s.kill()
			s.wants(time.Hour, 1, "would stop")
		},
		"a restart begins no new hour": func(s *site) {
			s.apply(2, "", Request{})
			s.wants(50*time.Minute, 1, "would stop")
			s.restart()
			s.wants(11*time.Minute, 1, "last accepted configuration")
			s.kill()
			s.wants(time.Minute, 1, "last accepted configuration")
			s.restart()
			s.wants(2*time.Minute, 1, "last accepted configuration")
			s.kill(1)
			s.wants(time.Hour, 1, "last accepted configuration")
		},
		"it counts later if a start finds that only it would serve": func(s *site) {
			s.apply(2, "", Request{})
			s.wants(2*time.Hour, 1, "would stop")
			s.kill(1, 2)
			s.restart()
			s.wants(2*time.Minute, 1, "last accepted configuration")
			s.kill(1)
			s.wants(30*time.Second, 2, "")
		},
		"but not if all servers return together": func(s *site) {
			s.apply(2, "", Request{})
			s.wants(2*time.Hour, 1, "would stop")
			s.kill(1, 2)
			s.restart()
			s.kill(1)
			s.wants(5*time.Second, 1, "last accepted configuration")
			s.kill()
			s.wants(time.Hour, 1, "last accepted configuration")
		},
		"nor after an edit": func(s *site) {
			s.apply(2, "", Request{})
			s.write(3, "# not finished")
			s.kill()
			s.wants(time.Minute, 1, "would stop")
		},
		"stays refused over restarts, also in an outage": func(s *site) {
			s.apply(2, "", Request{})
			s.kill(1, 2)
			s.restart()
			s.restart()
			s.wants(time.Minute, 1, "last accepted configuration")
			s.kill(1)
			s.wants(3*time.Second, 2, "")
			s.kill(2)
			s.restart()
			s.wants(0, 2, "")
		},
		"and then on trial, if that was asked for": func(s *site) {
			s.apply(2, "", Request{Confirm: time.Minute})
			s.restart()
			s.kill()
			s.wants(3*time.Second, 2, "")
			s.wants(time.Minute, 1, "")
		},
		"also one that another director has refused": func(s *site) {
			s.write(3, "")
			_, _ = s.r.do(s.t.Context(), func(context.Context, *Result) error {
				s.r.checked = &checkedFile{cfg: &config.Config{Text: readText(s.file)}, change: "c", at: time.Now()}
				return nil
			})
			_, _ = s.r.Step(s.t.Context(), Step{Do: Restore, Change: "c", Refusal: errors.New("b: web would stop")})
			s.restart()
			s.wants(time.Minute, 1, "b: web would stop")
		},
		"also one with errors": func(s *site) {
			s.apply(3, "wrong", Request{})
			s.restart()
			s.wants(time.Minute, 1, "last accepted configuration")
		},
		"and an included one": func(s *site) {
			main, included := s.file, filepath.Join(filepath.Dir(s.file), "web.toml")
			save := func(server int) {
				s.file = included
				s.write(server, "")
				s.file = main
				if err := os.WriteFile(main, []byte(`include = ["w*.toml"]`), 0o644); err != nil {
					s.t.Fatal(err)
				}
			}
			for server := range 2 {
				save(server + 1)
				_, _ = s.r.Apply(s.t.Context(), Request{})
			}
			s.restart()
			s.wants(time.Minute, 1, "last accepted configuration")
			save(3)
			s.restart()
			s.wants(0, 3, "")
		},
		"any other file counts at a start": func(s *site) {
			s.apply(2, "", Request{})
			s.write(2, "# edited")
			s.restart()
			s.wants(0, 2, "")
		},
		"so does one that was forced": func(s *site) {
			s.apply(2, "", Request{})
			s.apply(2, "", Request{Force: true})
			s.restart()
			s.wants(0, 2, "")
		},
		"and one that needs a restart": func(s *site) {
			s.apply(3, "[cluster]\nlisten = \"127.0.0.1\"\njoin = []\n", Request{})
			s.wants(0, 1, "needs a restart")
			s.restart()
			s.wants(0, 3, "")
		},
	})
}

func TestWaitOfEarlierRelease(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ipvsd.toml")
	record, written := side(file, refusedSuffix), time.Unix(1e9, 0)
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.WriteFile(record, []byte("{}"), 0o600), os.Chtimes(record, written, written)); err != nil {
		t.Fatal(err)
	}
	if f, err := readRefusal(file); err != nil || !f.Until.Equal(written.Add(time.Hour)) {
		t.Errorf("%+v, %v", f, err)
	}
}

func TestRenumbered(t *testing.T) {
	listening := func(addr string) *config.Config {
		return &config.Config{Cluster: &config.Cluster{Listen: netip.MustParseAddrPort(addr + ":7946")}}
	}
	gone, present := listening("203.0.113.77"), listening("127.0.0.1")
	if !renumbered(gone, present) || renumbered(present, gone) {
		t.Error("only an address that is gone counts")
	}
	if renumbered(gone, gone) {
		t.Error("an address that both files have may just be late")
	}
}

func TestRollback(t *testing.T) {
	trial := Request{Confirm: time.Minute}
	onSite(t, map[string]func(*site){
		"a failed trial is a problem and a notice": func(s *site) {
			s.apply(3, "", trial)
			s.kill(3)
			if s.wants(2*time.Second, 1, "the unconfirmed configuration failed: web is down"); s.notices != 1 {
				s.t.Errorf("%d notices", s.notices)
			}
		},
		"a service that it didn't change doesn't end it": func(s *site) {
			s.apply(1, "[http]\nlisten = \"\"\n", trial)
			s.kill(1)
			if s.wants(30*time.Second, 1, ""); s.r.State().Deadline.IsZero() {
				s.t.Error("the trial has ended")
			}
		},
		"one that a further reload changes does": func(s *site) {
			s.apply(1, "[http]\nlisten = \"\"\n", trial)
			s.apply(3, "", Request{})
			s.kill(3)
			s.wants(2*time.Second, 1, "the unconfirmed configuration failed")
		},
		"not to dead servers, also after a reboot": func(s *site) {
			s.apply(3, "", trial)
			s.kill(1)
			s.wants(2*time.Minute, 3, "not rolled back, because")
			s.stop()
			time.Sleep(time.Hour)
			s.restart()
			s.wants(2*time.Second, 3, "not rolled back, because")
			s.kill()
			s.wants(time.Minute, 1, "")
		},
		"confirm ends that problem": func(s *site) {
			s.apply(3, "", trial)
			s.kill(1)
			s.wants(2*time.Minute, 3, "not rolled back, because")
			if left := time.Until(s.r.State().Deadline); left < rollbackRetry-time.Second {
				s.t.Errorf("only %v are left to confirm it", left)
			}
			_, _ = s.r.Confirm(s.t.Context(), Request{})
			s.wants(time.Hour, 3, "")
		},
		"a further reload gets the time that it is told": func(s *site) {
			s.apply(3, "", trial)
			s.kill(1)
			s.wants(2*time.Minute, 3, "not rolled back, because")
			s.apply(3, "[http]\nlisten = \"\"\n", Request{})
			s.wants(time.Until(s.r.State().Deadline)-time.Second, 3, "")
			s.wants(2*time.Second, 1, "")
		},
		"an operator needs force": func(s *site) {
			s.apply(3, "", trial)
			s.kill(1)
			if a, _ := s.r.Rollback(s.t.Context(), Request{}); !strings.Contains(a.Error, "web would stop") {
				s.t.Errorf("got %+v", a)
			}
			_, _ = s.r.Rollback(s.t.Context(), Request{Force: true})
			s.wants(0, 1, "")
		},
		"one that may end a lockout always happens": func(s *site) {
			s.apply(3, "[[vip]]\naddress = \"192.0.2.254\"\n", trial)
			s.kill(1)
			s.wants(2*time.Minute, 1, "")
		},
	})
}
