package override

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
)

func TestEnableNamesHoldsOfOtherFamily(t *testing.T) {
	cfg, _, err := config.Parse("ipvsd.toml", []byte(`virtual = [
		{ address = "192.0.2.10:80", real = [{ name = "web1", address = "10.0.0.1" }] },
		{ address = "[fd00::10]:80", real = [{ name = "web1", address = "fd00::1" }] }]`))
	if err != nil {
		t.Fatal(err)
	}
	cfg.Director.StateDir = ""
	for _, c := range []struct {
		drain, enable string
		want          bool
	}{
		{"10.0.0.1", "10.0.0.1:80", true},
		{"10.0.0.1", "10.0.0.1", false},
		{"10.0.0.1:80", "10.0.0.1:80", false},
	} {
		m := NewManager(cfg, slog.New(slog.DiscardHandler))
		m.restore(Set{})
		run(t, m, Request{Wish: Drain, Real: c.drain}, "lb1")
		targets, err := FindTargets(cfg, Enable, []Request{{Real: c.enable}})
		if err != nil {
			t.Fatal(err)
		}
		notes, err := m.Apply(Enable, targets, "lb1")
		if got := strings.Contains(fmt.Sprint(notes), "ipvsd enable [fd00::1]:80"); got != c.want || err != nil {
			t.Errorf("%+v: notes %q, error %v", c, notes, err)
		}
	}
}
