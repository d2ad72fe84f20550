package cluster

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
)

func TestGroupSaysWhatHoldsNow(t *testing.T) {
	few := func(n int) core.Reason { return core.Reason{Code: core.NoMajority, N: n, Of: 5} }
	active := func(name string) core.Reason { return core.Reason{Code: core.HolderActive, Node: name} }
	for _, c := range []struct {
		name         string
		state        core.State
		holder       string
		reason, wait core.Reason
		want, waits  string
	}{
		{"a standby without a holder", core.Standby, "", core.Reason{Code: core.Started}, few(1), "started", "no-majority"},
		{"a suspect group", core.Suspect, "", core.Reason{Code: core.Started}, few(1), "started", "no-majority"},
		{"a standby with a holder", core.Standby, "lb1", core.Reason{Code: core.Started}, active("lb1"), "started", ""},
		{"another holder", core.Standby, "lb2", active("lb1"), active("lb2"), "lb2 is active", ""},
		{"the holder has left", core.Standby, "", active("lb1"), few(2), few(2).String(), ""},
		{"another director has come", core.Standby, "", few(1), few(2), few(2).String(), ""},
		{"the majority has come", core.Standby, "lb1", few(1), active("lb1"), "lb1 is active", ""},
	} {
		g := new(view).group(core.GroupStatus{State: c.state, Holder: c.holder, Reason: c.reason, WaitReason: c.wait})
		if g.Reason != c.want || g.WaitCode != c.waits || (g.Waits == "") != (c.waits == "") {
			t.Errorf("%s: %+v, want the reason %q and the wait code %q", c.name, g, c.want, c.waits)
		}
	}
}

func TestFirstOfThreeWaitsForMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 0, func(_ int, o *Options) { o.Core.Quorum = core.Majority })
		r.nodes = append(r.nodes, r.start(0, 3, r.lan.host(1)))
		time.Sleep(time.Minute)
		fact, reason, code := r.nodes[0].Snapshot().Groups[0].NoHolder()
		got := fmt.Sprintf("%s: %s (%s)", fact, reason, code)
		if want := "no director holds it: only 1 of 3 directors are connected, not the majority (no-majority)"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestAddProblem(t *testing.T) {
	var s Status
	p := Problem{Kind: "key", About: "lb2", Text: "another key"}
	s.AddProblem(p)
	if !slices.Equal(s.Problems, []string{p.Text}) || !slices.Equal(s.Details, []Problem{p}) {
		t.Errorf("%+v", s)
	}
}

func TestStatusFollowsProfileOfEachReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 2, func(int, *Options) {})
		time.Sleep(10 * time.Second)
		before := r.nodes[0].Snapshot().Groups[0]
		const note = "; the longer timers of the two apply]"
		for _, step := range []struct {
			director int
			timers   core.Timers
			want     string // on lb1
		}{
			{1, core.Relaxed, "standard [lb2 has the profile relaxed" + note},
			{0, core.Relaxed, "relaxed []"},
			{1, core.Standard, "relaxed [lb2 has the profile standard" + note},
			{0, core.Standard, "standard []"},
			{0, core.Relaxed, "relaxed [lb2 has the profile standard" + note},
			{0, core.Standard, "standard []"},
		} {
			o := r.options(step.director, 2)
			o.Core.Timers = step.timers
			if err := r.nodes[step.director].Reload(o); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
			s := r.nodes[0].Snapshot()
			if got := fmt.Sprint(s.Profile, " ", s.Notes); got != step.want {
				t.Errorf("got %q, want %q", got, step.want)
			}
			if g := s.Groups[0]; g.Holder != before.Holder || g.Term != before.Term {
				t.Errorf("%s: the group has moved: %+v", step.want, g)
			}
		}
	})
}
