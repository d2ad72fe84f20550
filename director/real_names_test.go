package director_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/reload/preview"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

const shortFile = `
[[pool]]
name = "web"
real = [{ name = "web1", address = "10.0.0.1" }, "10.0.0.2"]

[[virtual]]
name = "web"
address = "192.0.2.10:80,443"
pool = "web"

[[virtual]]
name = "web6"
address = "[2001:db8::10]:80"
real = [{ name = "web1", address = "2001:db8::1" }]

[[virtual]]
name = "app"
address = "192.0.2.10:8080"
forward = "nat"
real = [{ name = "app1", address = "10.0.0.3:1" }, { name = "app2", address = "10.0.0.3:2" }]
`

func parseIn(t *testing.T, dir, text string) *config.Config {
	t.Helper()
	head := fmt.Sprintf("[director]\nstate_dir = %q\nmaintenance_dir = %q\n", dir, filepath.Join(dir, "maintenance"))
	cfg, _, err := config.Parse("f", []byte(head+inForm(t, text)))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// allUp runs a director whose real servers are all up.
func allUp(t *testing.T, cfg *config.Config) *bench {
	b := runBench(t, ipvstest.New(), cfg)
	for _, v := range cfg.Virtuals {
		for _, r := range v.Reals {
			b.checks.say(table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}, checker.Up, "connected")
		}
	}
	synctest.Wait()
	return b
}

// wantOut compares the real servers that don't have weight 1.
func (b *bench) wantOut(when, want string) {
	b.t.Helper()
	var out []string
	for _, v := range b.d.Status(b.t.Context()).Virtuals {
		for _, r := range v.Reals {
			if r.Weight != 1 {
				out = append(out, config.RealLabel(r.Name, r.Address))
			}
		}
	}
	if got := strings.Join(out, ", "); got != want {
		b.t.Errorf("%s: got %s, want %s", when, got, want)
	}
}

const web1Both = "web1 (10.0.0.1:80), web1 (10.0.0.1:443)"

func TestDrainByName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := allUp(t, parseIn(t, t.TempDir(), shortFile))
		for _, tt := range []struct{ real, virtual, want, refusal string }{
			{"web1", "", web1Both + ", web1 ([2001:db8::1]:80)", ""},
			{"web1", "web", web1Both, ""},
			{"web1:443", "", "web1 (10.0.0.1:443)", ""},
			{"10.0.0.2", "web", "10.0.0.2:80, 10.0.0.2:443", ""},
			{"app2", "", "app2 (10.0.0.3:2)", ""},
			{"wbe1", "", "", `no real server "wbe1"; did you mean "web1"? There are web1, app1, app2, 10.0.0.2:80 (web-80), 10.0.0.2:443 (web-443)`},
			{"web1", "app", "", `no real server "web1"; there are app1, app2`},
		} {
			request := override.Request{Wish: override.Drain, Real: tt.real, Virtual: tt.virtual}
			if a := b.d.Override(t.Context(), request); a.Error != tt.refusal {
				t.Errorf("%+v: %s", request, a.Error)
			}
			b.wantOut("drain "+tt.real, tt.want)
			request.Wish = override.Enable
			b.d.Override(t.Context(), request)
			b.wantOut("enable "+tt.real, "")
		}
		_ = b.stop()
		events := event.Select(b.journal.Since(0, 0), event.Query{Real: "app2", Kinds: []event.Kind{event.Operator}})
		if len(events) != 2 || !strings.HasPrefix(events[0].Text, "app2 (10.0.0.3:2) of app is draining") {
			t.Errorf("journal: %+v", events)
		}
		if !strings.Contains(b.log.String(), "real=10.0.0.3:2 real_name=app2") {
			t.Errorf("log:\n%s", &b.log)
		}
	})
}

func TestChangeRealByName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := allUp(t, parseIn(t, t.TempDir(), shortFile))
		change := func(action override.Action, virtual string, weight *uint32) string {
			q := override.RealRequest{Action: action, Virtual: virtual, Real: "web1", Weight: weight}
			return b.d.ChangeReal(t.Context(), q, os.Getuid()).Error
		}
		change(override.SetReal, "web", new(uint32(5)))
		b.wantOut("set", web1Both)
		change(override.SetReal, "web", nil)
		change(override.RemoveReal, "web-443", nil)
		time.Sleep(2 * time.Minute)
		if refusal := change(override.SetReal, "web", new(uint32(5))); !strings.HasPrefix(refusal, "web1 (10.0.0.1:443) is not a real server of web-443") {
			t.Errorf("got %q", refusal)
		}
		b.wantOut("refused for one of two", "")
		if refusal := change(override.AddReal, "web-443", nil); refusal != "" || len(b.d.Config().Virtuals[1].Reals) != 2 {
			t.Errorf("add: %q", refusal)
		}
	})
}

// TestRewriteToTheShortForm: a drain by address stays, a name ends it, and a file in maintenance_dir can have a name.
func TestRewriteToTheShortForm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, long := t.TempDir(), ""
		for _, port := range []string{"80", "443"} {
			long += "[[virtual]]\naddress = '192.0.2.10:" + port + "'\nreal = [{ address = '10.0.0.1' }, { address = '10.0.0.2' }]\n"
		}
		b := allUp(t, parseIn(t, dir, long))
		b.ask(override.Disable, "10.0.0.1", 0)
		b.kernel.FailStep(func(s table.Step) error { t.Errorf("the reload does %s", s); return nil })
		short, _, _ := strings.Cut(shortFile, "[[virtual]]\nname = \"web6\"")
		b.d.Reload(t.Context(), parseIn(t, dir, short), "test")
		time.Sleep(10 * time.Second)
		b.kernel.FailStep(nil)
		b.wantOut("after the reload", web1Both)
		b.ask(override.Enable, "web1", 0)
		b.wantOut("enabled", "")

		if err := os.MkdirAll(filepath.Join(dir, "maintenance", "web1:443"), 0o755); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		b.wantOut("in maintenance", "web1 (10.0.0.1:443)")
		if r := b.d.Status(t.Context()).Virtuals[1].Reals[0]; r.State != status.StateMaintenance {
			t.Errorf("state %s", r.State)
		}
	})
}

func TestHookGetsTheName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "told")
		cfg := toldConfig(t, file)
		cfg.RealNames = config.RealNames{netip.AddrPortFrom(web2.Addr(), 0): "web2"}
		runBench(t, ipvstest.New(), cfg).checks.say(pair(web2), checker.Down, "refused")
		if got := told(t, file, "REAL", "REAL_NAME"); !slices.Equal(got, []string{"real_down REAL=192.168.0.102:80 REAL_NAME=web2"}) {
			t.Errorf("got %q", got)
		}
	})
}

func TestOddStepsAreExplained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const file = "[cluster]\nname = 'lb1'\njoin = ['192.0.2.3', '192.0.2.4']\n[[virtual]]\naddress = '192.0.2.10:80'\n" +
			"scheduler = 'mh'\nscheduler_flags = ['mh-fallback']\nreal = ['10.0.0.1', '10.0.0.2'"
		cfg := parseIn(t, t.TempDir(), file+"]")
		b := allUp(t, cfg)
		if a := b.ask(override.Disable, "10.0.0.1", 0); len(a.Notes) > 0 {
			t.Errorf("disable: %q", a.Notes)
		}
		a := b.ask(override.Enable, "10.0.0.1", 0)
		if len(a.Notes) != 1 || !strings.Contains(a.Notes[0], "deleted and added again") {
			t.Errorf("enable: %q for %q", a.Notes, a.Steps)
		}
		have, _ := b.kernel.Read(t.Context())
		var steps []table.Step
		for _, s := range preview.Start(parseIn(t, t.TempDir(), file+", '10.0.0.3']"), have, nil, nil, nil) {
			steps = append(steps, s.Step)
		}
		if notes := table.Explain(steps); len(notes) != 1 || !strings.Contains(notes[0], "before weight 0") {
			t.Errorf("plan: %q for %v", notes, steps)
		}
	})
}
