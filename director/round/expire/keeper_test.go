package expire

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/clients/passive"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/kernel/sysctl"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// emptyKernel has no virtual service, and so no shield.
type emptyKernel struct{ table.Kernel }

func (emptyKernel) ReadState(context.Context) (table.State, error) { return nil, nil }
func (emptyKernel) Do(context.Context, []table.Step) []error       { return nil }

// newKeeper returns a Keeper that uses the farm's configuration. These words change the defaults:
//
//	cf: an ldirectord.cf; unmanaged: manage = false; on: the operator has set the sysctl; read-only; shadow
func (f *testFarm) newKeeper(t *testing.T, words string) (_ *Keeper, keepsSessions bool) {
	t.Helper()
	has := func(word string) bool { return strings.Contains(" "+words+" ", " "+word+" ") }
	root := t.TempDir()
	values := map[host.Sysctl]string{sysctl.ExpireConnections: "0", sysctl.ExpireSessions: "0"}
	if has("on") {
		values[sysctl.ExpireSessions] = "1"
	}
	if has("read-only") { // root can write to any file
		values = nil
	}
	for key, value := range values {
		if err := os.MkdirAll(filepath.Dir(key.Path(root)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(key.Path(root), []byte(value), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	f.run.Config.Traits.BorrowsSysctls, f.run.Config.Sysctl.Manage = has("cf"), !has("unmanaged")
	k := NewKeeper(emptyKernel{}, f, root, has("shadow"), slog.New(slog.DiscardHandler))
	return k, k.Use(f.run.Config)
}

// decide returns the table with its shields. Each real server has a sticky session.
func (f *testFarm) decide(t *testing.T, k *Keeper, shared bool) table.State {
	one := table.Counters{Persistent: 1}
	have := table.Have{
		Services: map[table.ServiceKey]table.Counters{f.a.Service: {}},
		Reals:    map[table.Pair]table.Counters{f.a: one, f.b: one, f.c: one},
	}
	want := f.facts.Last.Table()
	k.Decide(t.Context(), f.run, &f.facts, have, want, shared)
	return want
}

func (f *testFarm) evict(p table.Pair) {
	f.quiesce(p, decide.Up)
	f.facts.Reals[p] = decide.RealServer{Override: decide.Override{MovesSessions: true}}
}

func TestWhoKeepsSessions(t *testing.T) {
	for _, tt := range []struct {
		service, words        string
		keeps, movesByDefault bool
	}{
		{stickyService, "", true, true},
		{tcpService, "", false, false},
		{stickyService, "unmanaged", false, false},
		{stickyService, "unmanaged on", false, true},
		{stickyService, "read-only", false, false},
		{stickyService, "shadow", true, false},
		{tcpService, "shadow", false, false},
		{stickyService, "shadow cf", false, false},
		{stickyService, "shadow unmanaged", false, false},
	} {
		k, keeps := newTestFarm(t, tt.service).newKeeper(t, tt.words)
		wantEqual(t, tt.words+": keeps", keeps, tt.keeps)
		wantEqual(t, tt.words+": moves by default", k.MovesByDefault(), tt.movesByDefault)
	}
}

// TestShields has a suspended server, whose sessions stay, beside one whose sessions must leave.
func TestShields(t *testing.T) {
	for _, tt := range []struct {
		words             string
		evicts            bool
		shielded, borrows bool
	}{
		{"", true, true, false},
		{"", false, false, false},
		{"unmanaged", true, false, false},
		{"cf", true, true, true},
		{"cf", false, false, false},
		{"cf on", true, false, false},
		{"cf read-only", true, false, true},
	} {
		f := newTestFarm(t, stickyService)
		f.quiesce(f.a, decide.Suspended)
		if tt.evicts {
			f.evict(f.b)
		}
		k, _ := f.newKeeper(t, tt.words)
		for range 50 { // the servers are in a map
			a := f.decide(t, k, false)[f.a.Service].Reals[f.a.Real]
			wantEqual(t, tt.words+": shielded", a.Shielded, tt.shielded)
			wantEqual(t, tt.words+": borrows", k.Borrows(), tt.borrows)
		}
	}
}

func TestWhenConnectionsExpire(t *testing.T) {
	for _, tt := range []struct {
		words             string
		suspended, shared bool
		want              bool
	}{
		{"cf", true, false, true},
		{"cf", false, false, false},
		{"cf", true, true, false},
		{"cf shadow", true, false, false},
		{"", true, false, false}, // the configuration's sysctls have it
	} {
		f := newTestFarm(t, tcpService)
		if tt.suspended {
			f.quiesce(f.a, decide.Suspended)
		}
		k, _ := f.newKeeper(t, tt.words)
		f.decide(t, k, tt.shared)
		k.SwitchOn()
		wantEqual(t, tt.words, sysctl.IsOn(k.root, sysctl.ExpireConnections), tt.want)
	}
}

func TestSysctlAfterStop(t *testing.T) {
	const (
		session    = "TCP C0A80001 0000 C000020A 0050 0A000002 0050 NONE 100"
		elsewhere  = "TCP C0A80001 0000 C000020A 0050 0A000003 0050 NONE 100"
		connection = "TCP C0A80001 0001 C000020A 0050 0A000002 0050 ESTABLISHED 100"
		unreadable = ""
	)
	for _, tt := range []struct {
		name, words                    string
		stays, leaves, shared, forGood bool
		entry                          string // of the kernel's list; the sessions of 10.0.0.2 leave
		on                             bool
	}{
		{name: "no session stays", on: true},
		{name: "an ldirectord.cf", words: "cf", leaves: true},
		{name: "some stay", stays: true, forGood: true},
		{name: "beside another program", stays: true, shared: true, on: true},
		{name: "a restart", stays: true, leaves: true, entry: session},
		{
			name: "users would remain on a dead server", stays: true, leaves: true, forGood: true, entry: session,
			on: true,
		},
		{name: "they may", stays: true, leaves: true, forGood: true, entry: unreadable, on: true},
		{name: "they have moved", stays: true, leaves: true, forGood: true, entry: elsewhere},
		{name: "only a connection is left", stays: true, leaves: true, forGood: true, entry: connection},
	} {
		f := newTestFarm(t, stickyService)
		if tt.stays {
			f.quiesce(f.a, decide.Suspended)
		}
		if tt.leaves {
			f.evict(f.b)
		}
		k, _ := f.newKeeper(t, tt.words)
		k.list = func(context.Context) conns.Entries {
			return func(yield func(conns.Entry, error) bool) {
				if e, ok := conns.Parse(tt.entry); ok {
					yield(e, nil)
				} else {
					yield(e, os.ErrDeadlineExceeded)
				}
			}
		}
		f.decide(t, k, tt.shared)
		k.SwitchOff()
		k.SwitchOn()
		wasOn := sysctl.IsOn(k.root, sysctl.ExpireSessions)
		if err := k.Stop(t.Context(), tt.forGood, nil); err != nil {
			t.Fatal(err)
		}
		wantEqual(t, tt.name, sysctl.IsOn(k.root, sysctl.ExpireSessions), tt.on)
		wantEqual(t, tt.name+": before the stop", wasOn, tt.on || tt.leaves)
	}
}

// TestWhichDrainsKeepSessions changes one fact about a draining server.
func TestWhichDrainsKeepSessions(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*testFarm, *decide.RealServer)
		stay   bool
	}{
		{"nothing", func(*testFarm, *decide.RealServer) {}, true},
		{"a standby", func(f *testFarm, _ *decide.RealServer) { f.service.Standby = true }, false},
		{"weight 0 in the file", func(f *testFarm, _ *decide.RealServer) { f.virtual.Reals[0].Weight = 0 }, false},
		{
			"it is down",
			func(f *testFarm, _ *decide.RealServer) { f.facts.Verdicts[f.run.Checks[f.a]] = checker.Down }, false,
		},
		{"it accepts nothing", func(_ *testFarm, r *decide.RealServer) { r.Unresponsive.Kind = passive.Refusing }, false},
		{"its check fails after enable", func(_ *testFarm, r *decide.RealServer) { r.Return.Failed = true }, false},
		{"its agent says 0 %", func(_ *testFarm, r *decide.RealServer) { r.PercentChange = -100 }, false},
		{"it is suspended without the VIP", func(f *testFarm, r *decide.RealServer) {
			f.quiesce(f.a, decide.Suspended)
			r.Unresponsive.Kind = passive.NoVIP
		}, false},
	} {
		f := newTestFarm(t, stickyService)
		f.quiesce(f.a, decide.Up)
		r := decide.RealServer{Override: decide.Override{SessionsUntil: time.Now().Add(time.Hour)}}
		tt.change(f, &r)
		f.facts.Reals[f.a] = r
		k, _ := f.newKeeper(t, "")
		f.decide(t, k, false)
		wantEqual(t, tt.name, k.Sessions.Stay[f.a], tt.stay)
	}
}

func TestEachStickyServiceIsFound(t *testing.T) {
	f := newTestFarm(t, stickyService)
	f.run.Config.Virtuals = append(f.run.Config.Virtuals, *f.virtual)
	found := 0
	for range stickyServices(f.run.Config) {
		found++
	}
	wantEqual(t, "services", found, 2)
}
