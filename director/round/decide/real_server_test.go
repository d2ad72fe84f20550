package decide

import (
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/clients/passive"
	"github.com/ipvsd/ipvsd/director/config"
)

var readmitted = passive.Failure{Kind: passive.Refusing, Outdated: true, Readmitted: true}

// The facts are about the first real server.
func TestObservedFacts(t *testing.T) {
	for _, c := range []struct {
		name            string
		facts           Observed
		settings, reals string
		want            string
	}{
		{"a dead program", Observed{Dead: true}, "", "down, up", "- down, 5"},
		{"a machine that is gone", Observed{Silence: Silence{Vanished: true}}, "", "down, up", "- down, 5"},
		{"an idle writer", Observed{Idle: true}, "exclusive", "up drained writer kernel=0 busy, up", "- overridden, - reserve"},

		// No last resort.
		{"a restart with a hash order", Observed{Restarting: true}, "sh cluster", "down", "0 down"},
		{"silent agents with a hash order", Observed{AgentSilent: start}, "sh cluster", "down, down agent-silent=0", "0 down, 0 down"},
		{"a readmitted server with persistence", Observed{Unresponsive: readmitted}, "persistent", "down", "0 down"},
		{"a readmitted server beside a restart", Observed{Unresponsive: readmitted}, "", "up, down restarting", "5, 0 down"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFarm(t, c.settings, c.reals)
			for _, r := range f.v.Reals {
				r.Check.Target = r.Addr
			}
			f.Reals.Change(server(1), func(r *RealServer) { r.Observed = c.facts })
			f.expect(t, c.want)
		})
	}
}

func TestReadmissionEndsSuspension(t *testing.T) {
	f := newFarm(t, "", "up resets, up")
	f.expect(t, "0 suspended, 5")
	f.Reals.Change(server(1), func(r *RealServer) { r.Unresponsive = readmitted })
	f.expect(t, "5, 5")
}

func TestRestartWithEachCheck(t *testing.T) {
	for _, c := range []struct {
		check   checker.Type
		further int
		want    string
	}{
		{checker.Connect, 0, "5 pooled"},
		{checker.HTTPS, 0, "5 pooled"},
		{checker.HTTPS, 1, "0 down"},
		{checker.MySQL, 0, "0 down"},
	} {
		t.Run(string(c.check), func(t *testing.T) {
			f := newFarm(t, "", "down restarting")
			r := &f.v.Reals[0]
			r.Check, r.Further = &checker.Spec{Type: c.check, Target: r.Addr}, make([]config.Check, c.further)
			f.expect(t, c.want)
		})
	}
}

// The other real servers don't serve only because the first one waits.
func TestReturnBesideOtherChanges(t *testing.T) {
	for reals, want := range map[string]string{
		"up back, up":                "- returning, 5",
		"up back, up kernel=5, down": "- returning, 5, 0 down",
	} {
		t.Run(reals, func(t *testing.T) { newFarm(t, "", reals).expect(t, want) })
	}
}

func TestFallbackWithoutWeight(t *testing.T) {
	for reals, want := range map[string]string{
		"down, fallback weight=0": "no real server is up",
		"down, fallback hand=0": "no real server is up; the fallback is out: " +
			`another program, such as ipvsadm, set weight 0; "ipvsd enable" or a reload undoes that`,
	} {
		if got := newFarm(t, "", reals).decide().Why; got != want {
			t.Errorf("%s: got %q, want %q", reals, got, want)
		}
	}
}

func TestWhichServicesSkipTheRules(t *testing.T) {
	roles := []cluster.GroupRole{{VIPs: []netip.Addr{web.Addr.Addr()}}}
	for _, c := range []struct {
		settings, reals string
		roles           []cluster.GroupRole
		want            bool
	}{
		{"", "up", roles, true},
		{"", "up own", nil, true},
		{"", "up own", roles, false},
		{"exclusive", "up", nil, false},
		{"fail-open", "up", nil, false},
	} {
		f := newFarm(t, c.settings, c.reals)
		f.Roles = c.roles
		if got := f.isPlain(f.v); got != c.want {
			t.Errorf("%s: %s, %d roles: got %t, want %t", c.settings, c.reals, len(c.roles), got, c.want)
		}
	}
}
