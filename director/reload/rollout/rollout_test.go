package rollout

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/reload"
	"github.com/ipvsd/ipvsd/director/status"
)

// network carries the messages between the directors of a test.
type network struct {
	t        *testing.T
	nodes    map[string]*node
	messages int
	onNext   func(n int) // called before each message with its number

	mu sync.Mutex
}

// node is one director. It is the Peers of its Rollout.
type node struct {
	net        *network
	name, file string
	log        strings.Builder

	files  *Rollout
	cut    bool // the network does not reach it
	answer func(context.Context, []byte) []byte
	notes  []string
	stop   func() // nil: it does not run
}

var names = []string{"lb1", "lb2", "lb3"}

func (n *node) text(rest string) string {
	i := strings.TrimPrefix(n.name, "lb")
	return fmt.Sprintf("[cluster]\nname = %q\nlisten = \"127.0.0.1:%s\"\njoin = [\"127.0.0.1:1\", \"127.0.0.1:2\", \"127.0.0.1:3\"]\n"+
		"[director]\nstate_dir = %q\n[[vip]]\naddress = \"192.0.2.10/32\"\ninterface = \"lo\"\n%s", n.name, i, filepath.Dir(n.file), rest)
}

const (
	oldFile = "[ipvs]\ntcp_timeout = \"1m\"\n"
	newFile = "[ipvs]\ntcp_timeout = \"2m\"\n"
)

func (n *node) read() string {
	b, err := os.ReadFile(n.file)
	if err != nil {
		n.net.t.Fatal(err)
	}
	return string(b)
}

func (n *node) Peers() []override.Peer {
	n.net.mu.Lock()
	defer n.net.mu.Unlock()
	var out []override.Peer
	for _, name := range names {
		if p := n.net.nodes[name]; p != nil && p != n {
			out = append(out, override.Peer{Name: name, Alive: p.stop != nil && !p.cut && !n.cut})
		}
	}
	return out
}

func (n *node) HandleRequests(_ byte, f func(context.Context, []byte) []byte) { n.answer = f }

func (n *node) Request(ctx context.Context, name string, question []byte) ([]byte, error) {
	n.net.mu.Lock()
	n.net.messages++
	if n.net.onNext != nil {
		n.net.onNext(n.net.messages)
	}
	to := n.net.nodes[name]
	reachable := n.stop != nil && to.stop != nil && !n.cut && !to.cut
	n.net.mu.Unlock()
	time.Sleep(time.Millisecond)
	if reachable && len(question) <= 1183 {
		if b := to.answer(ctx, question); b != nil && len(b) <= 1183 {
			return b, nil
		}
	}
	<-ctx.Done()
	return nil, errors.New(name + " doesn't answer")
}

// start runs the director with the file on its disk. It must not be called with
// the network's lock.
func (n *node) start() {
	t := n.net.t
	log := slog.New(slog.NewTextHandler(&n.log, nil))
	reload.ExpireTrial(n.file, time.Now(), log)
	cfg, _, err := config.Load(n.file)
	if err != nil {
		t.Fatal(err)
	}
	prepare := func(context.Context, *config.Config) error { return nil }
	reloader := reload.New(reload.Options{File: n.file, Running: cfg, Director: nothing{}, Prepare: prepare, Log: log})
	files := New(Options{File: n.file, Name: n.name, Reloader: reloader, Peers: n, Notes: func(s []string) { n.notes = s }, Log: log})
	files.o.Cluster = func() (s cluster.Status) {
		for i, name := range names {
			s.Members = append(s.Members, cluster.Member{Name: name, Address: fmt.Sprint("127.0.0.1:", i+1)})
		}
		return s
	}
	ctx, cancel := context.WithCancel(context.Background())
	go reloader.Run(ctx, ctx)
	go func() { _ = files.Run(ctx) }()
	n.net.mu.Lock()
	defer n.net.mu.Unlock()
	n.files, n.stop = files, cancel
}

// kill ends the director. The network's lock must be held.
func (n *node) kill() {
	if n.stop != nil {
		n.stop()
		n.stop = nil
	}
}

// nothing is a director that accepts every file.
type nothing struct{}

func (nothing) Reload(context.Context, *config.Config, string) {}
func (nothing) RejectReload(context.Context, error, string)    {}
func (nothing) SetTrial(*status.Trial)                         {}

// withDirectors runs a test with three directors that have oldFile.
func withDirectors(t *testing.T, test func(net *network)) {
	t.Helper()
	signal.Notify(make(chan os.Signal, 1)) // starts a goroutine of the runtime, outside of the bubble
	defer signal.Reset()
	synctest.Test(t, func(t *testing.T) {
		net := &network{t: t, nodes: map[string]*node{}}
		for _, name := range names {
			n := &node{net: net, name: name, file: filepath.Join(t.TempDir(), "ipvsd.toml")}
			if err := os.WriteFile(n.file, []byte(n.text(oldFile)), 0o644); err != nil {
				t.Fatal(err)
			}
			net.nodes[name] = n
			n.start()
		}
		test(net)
		net.mu.Lock()
		for _, n := range net.nodes {
			n.kill()
			if t.Failed() {
				t.Logf("%s:\n%s", n.name, n.log.String())
			}
		}
		net.mu.Unlock()
		synctest.Wait()
	})
}

// apply edits the file of lb1 and gives it to all.
func (net *network) apply(confirm time.Duration) reload.Result {
	one := net.nodes["lb1"]
	if err := os.WriteFile(one.file, []byte(one.text(newFile)), 0o644); err != nil {
		net.t.Fatal(err)
	}
	a, err := one.files.Apply(net.t.Context(), Request{Request: reload.Request{By: "ann", Confirm: confirm}, UID: os.Getuid()})
	if err != nil {
		net.t.Fatal(err)
	}
	return a
}

// have checks which file each director has, as a whole.
func (net *network) have(when string, rest string) {
	net.t.Helper()
	for _, name := range names {
		n := net.nodes[name]
		if got := n.read(); got != n.text(rest) {
			net.t.Errorf("%s: %s has\n%s", when, name, got)
		}
		if n.files.o.Reloader.State().File != config.SharedHash([]byte(n.text(rest))) {
			net.t.Errorf("%s: %s runs another file", when, name)
		}
	}
}

func TestApply(t *testing.T) {
	withDirectors(t, func(net *network) {
		if a := net.apply(0); a.Error != "" || a.Note != "" || failed(a.Directors) || len(a.Directors) != 3 || len(a.Changes) == 0 {
			t.Errorf("apply: %+v", a)
		}
		net.have("applied", newFile)
		time.Sleep(time.Hour)
		net.have("later", newFile)
		if s := net.nodes["lb2"].files.o.Reloader.State(); s.Change != "" {
			t.Errorf("still on trial: %+v", s)
		}
	})
}

// TestTrial: any director can confirm or roll back for all; without either, all
// go back.
func TestTrial(t *testing.T) {
	for end, want := range map[string]string{"confirm": newFile, "rollback": oldFile, "": oldFile} {
		t.Run(end, func(t *testing.T) {
			withDirectors(t, func(net *network) {
				if a := net.apply(5 * time.Minute); a.Error != "" || time.Until(a.Deadline) < 4*time.Minute {
					t.Errorf("apply: %+v", a)
				}
				time.Sleep(4 * time.Minute)
				net.have("on trial", newFile)
				three, q := net.nodes["lb3"].files, reload.Request{By: "ben"}
				do := map[string]func(context.Context, reload.Request) (reload.Result, error){"confirm": three.Confirm, "rollback": three.Rollback}[end]
				if do != nil {
					if a, err := do(t.Context(), q); err != nil || a.Error != "" || failed(a.Directors) {
						t.Errorf("%s: %+v, %v", end, a, err)
					}
					net.have("at once", want)
				}
				time.Sleep(time.Hour)
				net.have("at the end", want)
			})
		})
	}
}

// TestRefused: one director can't use the file, so all keep the previous one.
func TestRefused(t *testing.T) {
	withDirectors(t, func(net *network) {
		two := net.nodes["lb2"]
		if err := os.WriteFile(two.file, []byte(two.text(oldFile+"# changed\n")), 0o644); err != nil {
			t.Fatal(err)
		}
		a := net.apply(0)
		if a.Error == "" || !strings.Contains(fmt.Sprint(a.Directors), "was changed on this director, but not loaded") {
			t.Errorf("apply: %+v", a)
		}
		if got := net.nodes["lb3"].read(); got != net.nodes["lb3"].text(oldFile) {
			t.Errorf("lb3 has\n%s", got)
		}
		if a, err := two.files.Apply(t.Context(), Request{UID: 12345}); err != nil || !strings.Contains(a.Error, "only root and the owner") {
			t.Errorf("another user: %+v, %v", a, err)
		}
	})
}

// TestStepWithoutChange: without a cluster key, any machine can send steps. One without
// a change must not match a director that has no trial.
func TestStepWithoutChange(t *testing.T) {
	withDirectors(t, func(net *network) {
		for _, do := range []reload.Action{reload.Check, reload.Switch, reload.Extend, reload.Keep, reload.Restore} {
			packed, err := pack(stepRequest{Step: reload.Step{Do: do, From: "lb9"}})
			if err != nil {
				t.Fatal(err)
			}
			if text := net.nodes["lb2"].files.server.do(net.t.Context(), packed); !strings.HasPrefix(text.Error, "unreadable request") {
				t.Errorf("%s: %q", do, text.Error)
			}
		}
	})
}

// TestInterrupted kills or cuts off a director before each message of a change.
// The others always agree, and so does this one when it is back soon.
func TestInterrupted(t *testing.T) {
	for _, victim := range []string{"lb1", "lb3"} {
		for _, dies := range []bool{true, false} {
			outcomes := map[bool]int{}
			for k, done := 1, false; !done; k++ {
				withDirectors(t, func(net *network) {
					v := net.nodes[victim]
					net.mu.Lock()
					begin := net.messages
					net.onNext = func(n int) {
						switch {
						case n != begin+k:
						case dies:
							v.kill()
						default:
							v.cut = true
						}
					}
					net.mu.Unlock()
					one := net.nodes["lb1"]
					_, _ = one.files.Apply(t.Context(), Request{Text: one.text(newFile), UID: os.Getuid()})
					net.mu.Lock()
					done = net.messages < begin+k
					net.mu.Unlock()
					time.Sleep(10 * time.Second)
					net.mu.Lock()
					v.cut = false
					runs := v.stop != nil
					net.mu.Unlock()
					if !runs {
						v.start()
					}
					time.Sleep(time.Minute)
					got := config.SharedHash([]byte(net.nodes["lb2"].read()))
					isNew := got == config.SharedHash([]byte(v.text(newFile)))
					outcomes[isNew]++
					want := oldFile
					if isNew {
						want = newFile
					}
					net.have(fmt.Sprintf("%s at message %d, dies %t", victim, k, dies), want)
				})
				if t.Failed() {
					return
				}
			}
			if outcomes[true] == 0 || outcomes[false] == 0 {
				t.Errorf("%s, dies %t: new file %d times, previous file %d times; want both", victim, dies, outcomes[true], outcomes[false])
			}
		}
	}
}
