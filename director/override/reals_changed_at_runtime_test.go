package override

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// TestChangeReal changes real servers as `ipvsd real` does, on one director. Another
// one merges its records, and a third one begins with its state directory; both
// always have the same real servers.
func TestChangeReal(t *testing.T) {
	dir := t.TempDir()
	file := func(reals string) *config.Config {
		cfg, _, err := config.Parse("ipvsd.toml", []byte("[[virtual]]\nname = \"web\"\naddress = \"192.0.2.10:80\"\nreal = ["+reals+"]\n"))
		if err != nil {
			t.Fatal(err)
		}
		cfg.Director.StateDir = dir
		return cfg
	}
	const first = `{ address = "10.0.0.1", weight = 5 }`
	base := file(first)
	manager := func() *Manager {
		m := NewManager(base, slog.New(slog.DiscardHandler))
		m.Describe = func(p table.Pair) string { return p.Real.String() }
		return m
	}
	one, two := manager(), manager()
	reals := func(m *Manager) string {
		var out []string
		running, _ := m.base.WithReals(m.RealChanges())
		for _, v := range running.Virtuals {
			for _, r := range v.Reals {
				out = append(out, fmt.Sprintf("%s=%d", r.Addr.Addr(), r.Weight))
			}
		}
		return strings.Join(out, " ")
	}
	const none = 1 << 20
	for _, step := range []struct {
		action Action // "": another file
		real   string
		weight uint32
		want   string // the real servers with their weights, or the error
	}{
		{AddReal, "10.0.0.2", 7, "10.0.0.1=5 10.0.0.2=7"},
		{AddReal, "10.0.0.2:80", 7, "10.0.0.2:80 is already a real server of web"},
		{SetReal, "10.0.0.2", 8, "10.0.0.1=5 10.0.0.2=8"},
		{SetReal, "10.0.0.1", 0, "10.0.0.1=0 10.0.0.2=8"},
		{SetReal, "10.0.0.1", none, "10.0.0.1=5 10.0.0.2=8"},
		{SetReal, "10.0.0.1", 65536, "the weight 65536 is too large"},
		{SetReal, "10.0.0.3", 1, "10.0.0.3:80 is not a real server of web; there are 10.0.0.1:80 (web), 10.0.0.2:80 (web)"},
		{RemoveReal, "10.0.0.1", none, "10.0.0.2=8"},
		{AddReal, "10.0.0.1", none, "10.0.0.1=5 10.0.0.2=8"},
		{RemoveReal, "10.0.0.2", none, "10.0.0.1=5"},
		{AddReal, "10.0.0.2", none, "10.0.0.1=5 10.0.0.2=1"},
		{AddReal, "224.0.0.1", none, "224.0.0.1"},
		{"", first + `, { address = "10.0.0.2", weight = 9 }`, 0, "10.0.0.1=5 10.0.0.2=9"},
		{"", first, 0, "10.0.0.1=5"},
		{SetReal, "10.0.0.1", 3, "10.0.0.1=3"},
		{"", `{ address = "10.0.0.2" }`, 0, "10.0.0.2=1"},
		{"", first, 0, "10.0.0.1=5"},
	} {
		what := fmt.Sprintf("%s %s %d", step.action, step.real, step.weight)
		if step.action == "" {
			base = file(step.real)
			one.SetConfig(base)
			two.SetConfig(base)
		} else {
			q := RealRequest{Action: step.action, Virtual: "web", Real: step.real, MayAdd: true, By: "ben"}
			if step.weight != none {
				q.Weight = &step.weight
			}
			if _, err := one.ChangeReals(q, "lb1"); err != nil {
				if !strings.Contains(err.Error(), step.want) {
					t.Errorf("%s: %v, want %s", what, err, step.want)
				}
				continue
			}
		}
		page, n := Page(one.Published().Records(), 1<<20)
		records, err := ReadPage(page)
		if err != nil || len(records) != n {
			t.Fatalf("%s: %d of %d records, %v", what, len(records), n, err)
		}
		two.Merge(records)
		three := manager()
		three.Load(t.Context())
		for name, m := range map[string]*Manager{"lb1": one, "lb2": two, "after a restart": three} {
			if got := reals(m); got != step.want {
				t.Errorf("%s: %s has %s, want %s", what, name, got, step.want)
			}
		}
	}
	if _, err := one.ChangeReals(RealRequest{Action: AddReal, Virtual: "web", Real: "10.0.0.9"}, "lb1"); err != ErrMayNotAdd {
		t.Errorf("a member of the group: %v", err)
	}
	if _, err := one.ChangeReals(RealRequest{Action: AddReal, Virtual: "web", Real: "10.0.0.2", MayAdd: true}, "lb1"); err != nil {
		t.Fatal(err)
	}
	one.Trial.Store(&status.Trial{})
	one.SetConfig(file(`{ address = "10.0.0.2", weight = 9 }`))
	one.SetConfig(base)
	if got := reals(one); got != "10.0.0.1=5 10.0.0.2=1" {
		t.Errorf("after the rollback of a file with the added real server: %s", got)
	}
}
