package override

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
)

// finishDrains ends the drains of 10.0.0.1 in web.
func (d *testDirector) finishDrains(cut uint32) []string {
	d.Merge(finish(d.set.holdsOf(webNode), webNode, time.Now(), cut))
	return d.update()
}

// TestRepeatedCommand repeats a user's command a minute later. An amended hold keeps its age.
func TestRepeatedCommand(t *testing.T) {
	drain, disable := Request{Wish: Drain}, Request{Wish: Disable}
	for _, c := range []struct {
		name          string
		first, second Request
		isOver        bool // the first drain
		want          string
	}{
		{"a drain", drain, drain, false, "new drain"},
		{"a reason", drain, Request{Wish: Drain, Reason: "disk"}, false, "old drain disk"},
		{
			"a reason and a deadline", drain,
			Request{Wish: Drain, Reason: "disk", Deadline: time.Hour},
			false,
			"new drain disk",
		},
		{"it joins", drain, Request{Wish: Drain, Deadline: time.Hour, Joins: true}, false, "old drain"},
		{"a drain that is over", drain, drain, true, "old drain"},
		{"a disable", disable, disable, false, "new disable"},
		{"a disable with a reason", disable, Request{Wish: Disable, Reason: "disk"}, false, "old disable disk"},
		{"a disable after a drain", drain, Request{Wish: Disable, Reason: "disk"}, false, "new disable disk"},
		{
			"sessions move now", drain,
			Request{Wish: Drain, Reason: "disk", MoveSessions: true},
			false,
			"old drain disk moves",
		},
		{
			"they still move",
			Request{Wish: Drain, MoveSessions: true},
			Request{Wish: Drain, Reason: "disk"},
			false,
			"old drain disk moves",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := newDirector(t, farmOf(t, "1"))
			d.do(c.first)
			if c.isOver {
				d.finishDrains(0)
			}
			time.Sleep(time.Minute)
			d.do(c.second)
			h := d.set.Holds(webNode)[0]
			age := map[bool]string{false: "old", true: "new"}[time.Since(h.Version.At()) < time.Second]
			got := fmt.Sprintln(age, h.Wish, h.Reason, map[bool]string{true: "moves"}[h.MoveSessions])
			wantEqual(t, c.name, strings.TrimSpace(got), c.want)
		})
	}
}

func TestReasonReachesAllPorts(t *testing.T) {
	d := newDirector(t, farmOf(t, "1", "1"))
	d.do(Request{Wish: Drain}, Request{Wish: Drain, Virtual: "tls", Reason: "disk"})
	d.do(Request{Wish: Drain, Reason: "disk"})
	wantEqual(t, "the reason in web", d.set.Holds(webNode)[0].Reason, "disk")
}

func TestDeadlineNotes(t *testing.T) {
	for _, c := range []struct {
		name     string
		deadline time.Duration
		isOver   bool
		want     bool
	}{
		{"a running drain", time.Hour, false, true},
		{"without a deadline", 0, false, false},
		{"it is over", time.Hour, true, false},
	} {
		d := newDirector(t, farmOf(t, "1"))
		d.do(Request{Wish: Drain, By: "anna", Deadline: c.deadline})
		if c.isOver {
			d.finishDrains(0)
		}
		output := d.do(Request{Wish: Drain, By: "ben"})
		wantEqual(t, c.name, strings.Contains(output, "the deadline of the drain by anna"), c.want)
	}
}

func TestWhichHoldAnEnableEnds(t *testing.T) {
	keep := Holder("anna", true)
	drain := func(by, virtual string) Request { return Request{Wish: Drain, By: by, Virtual: virtual} }
	enable := func(by string) Request { return Request{Wish: Enable, By: by} }
	for _, c := range []struct {
		name    string
		before  []Request
		last    Request
		refused bool
		want    string
	}{
		{"a colleague's", []Request{drain("ben", "web")}, enable("anna"), false, ""},
		{
			"one of two others",
			[]Request{drain("ben", "web"), drain("carl", "web")},
			enable("anna"), true,
			"1:80/ben 1:80/carl",
		},
		{
			"all",
			[]Request{drain("ben", ""), drain("anna", "")},
			Request{Wish: Enable, By: "anna", All: true},
			false, "",
		},
		{
			"twice",
			[]Request{drain("ben", "web"), drain("anna", "web"), enable("anna")},
			enable("anna"), true,
			"1:80/ben",
		},
		{
			"after another's enable",
			[]Request{drain("ben", ""), drain("carl", ""), enable("carl")},
			enable("anna"),
			false, "",
		},
		{
			"after an enable before that hold",
			[]Request{drain("carl", ""), drain("anna", ""), enable("anna"), drain("ben", ""), enable("carl")},
			enable("anna"), false, "",
		},
		{
			"--keep in one service only",
			[]Request{drain(keep, "web"), drain("ben", "tls")},
			enable("anna"), false,
			"1:443/ben",
		},
		{"--keep first", []Request{drain("anna", "web"), drain(keep, "web")}, enable("anna"), false, "1:80/anna"},
		{"--keep in one service", []Request{drain("anna", "tls"), drain(keep, "web")}, enable("anna"), false, ""},
	} {
		d := newDirector(t, farmOf(t, "1", "1"))
		d.do(c.before...)
		_, err := d.try(c.last)
		wantEqual(t, c.name+": refused", err != nil, c.refused)
		wantEqual(t, c.name+": holds", d.held(), c.want)
	}
}

func TestEventsOfHolds(t *testing.T) {
	d := newDirector(t, farmOf(t, "1"))
	wantText(t, "anna drains", d.do(Request{Wish: Drain, By: "anna"}), "is draining")
	wantText(t, "nothing changes", strings.Join(d.update(), ""), "")
	wantText(t, "ben drains", d.do(Request{Wish: Drain, By: "ben", Reason: "disk"}), "by ben")
	wantText(t, "a file appears", strings.Join(d.maintain("/m/10.0.0.1"), ""), "is draining")
	d.maintain()
	wantText(t, "the drains are over", strings.Join(d.finishDrains(0), ""), "its connections have ended")
	output := d.do(Request{Wish: Enable, By: "anna"})
	wantEqual(t, "the end of "+output, strings.HasSuffix(output, "the hold of anna has ended"), true)
}

func TestEventNamesWhyHoldEnded(t *testing.T) {
	for _, by := range []string{"anna", Holder("anna", true)} {
		d := newDirector(t, farmOf(t, "1"))
		output := d.do(Request{Wish: Drain, By: by}, Request{Wish: Enable, By: "anna"})
		wantEqual(t, output, strings.Contains(output, "the hold of"), false)
	}
	d := newDirector(t, farmOf(t, "1 2"))
	d.do(Request{Wish: Enable})
	d.maintain("/m/10.0.0.1")
	wantText(t, "the file goes", strings.Join(d.maintain(), ""), "its file in maintenance_dir is gone")
	d.do(Request{Wish: Drain})
	d.SetConfig(farmOf(t, "2"))
	wantText(t, "a reload", strings.Join(d.update(), ""), "it was removed from the configuration")
}

func TestStateWithMaintenanceFile(t *testing.T) {
	cfg := farmOf(t, "1")
	cfg.Virtuals[0].Quiescent = false
	d := newDirector(t, cfg)
	d.maintain("/m/10.0.0.1")
	wantEqual(t, "state", d.Causes()[webNode].State(), status.StateMaintenance)
	wantEqual(t, "out by a command", d.IsOut(webNode), false)
}

func TestMaintenanceFileKeepsNoSessions(t *testing.T) {
	cfg := farmOf(t, "1")
	cfg.Virtuals[0].Service.Timeout, cfg.Virtuals[0].Quiescent = 600, true
	d := newDirector(t, cfg)
	d.do(Request{Wish: Drain})
	d.maintain("/m/10.0.0.1")
	wantEqual(t, "sessions stay", !d.Causes()[webNode].SessionsUntil.IsZero(), false)
}

func TestWhatADrainWaitsFor(t *testing.T) {
	d := newDirector(t, farmOf(t, "1"))
	d.do(Request{Wish: Drain})
	wantEqual(t, "out", d.IsOut(webNode), false)
	for _, c := range []struct {
		active, inactive uint32
		reason, next     string
	}{
		{0, 0, "; 0 connections left", "no connections left"},
		{0, 3, "; 3 inactive connections left", "3 UDP flows left"},
		{2, 3, "; 2 connections left", "2 connections left"},
	} {
		r := status.Real{Active: c.active, Inactive: c.inactive}
		d.Causes()[webNode].Describe(&r)
		wantText(t, "reason", r.Reason, c.reason)
		wantText(t, "next step", nextStep(&r, &status.Virtual{Service: "192.0.2.10:53/udp"}), c.next)
	}
}

func TestNextStepAfterEnable(t *testing.T) {
	returning := func(last *status.CheckResult) status.Real {
		r := status.Real{Returning: true, Reason: "refused"}
		r.Check.Last = last
		return r
	}
	const awaits = "in service as soon as a new check succeeds"
	for _, c := range []struct {
		real status.Real
		want string
	}{
		{status.Real{}, "in service, with weight 0"},
		{status.Real{WeightReason: "standby"}, "in service, with weight 0 here; standby"},
		{status.Real{Weight: 1, WeightReason: "slow start"}, "in service, with weight 1"},
		{returning(nil), awaits},
		{returning(&status.CheckResult{OK: true}), awaits},
		{returning(&status.CheckResult{}), awaits + "; the last one failed: refused"},
	} {
		c.real.State = status.StateUp
		wantEqual(t, "next step", nextStep(&c.real, &status.Virtual{Service: web.String()}), c.want)
	}
}

func TestBatchKeeps(t *testing.T) {
	wantEqual(t, "without --keep", Batch{}.Keeps(), false)
	wantEqual(t, "--keep 0", Batch{Keep: new(uint16(0))}.Keeps(), false)
	wantEqual(t, "--keep 1", Batch{Keep: new(uint16(1))}.Keeps(), true)
}

const dualStackFarm = `
[[virtual]]
name = "web"
address = "192.0.2.10:80"
real = [{ address = "10.0.0.1", name = "a" }, { address = "10.0.0.2", name = "b" }]
fallback = { address = "10.0.0.9" }
[[virtual]]
name = "web6"
address = "[2001:db8::10]:80"
real = [{ address = "2001:db8::1", name = "a" }, { address = "2001:db8::3", name = "c" }]
`

func TestTargetsOnDualStackMachine(t *testing.T) {
	cfg := parseFarm(t, dualStackFarm)
	for _, c := range []struct {
		wish       Action
		real, want string
	}{
		{Drain, "10.0.0.1", "2 named, 0 others"},
		{Disable, "10.0.0.1", "1 named, 0 others"},
		{Drain, "10.0.0.1:80", "1 named, 0 others"},
		{Enable, "10.0.0.1:80", "1 named, 1 others"},
		{Enable, "10.0.0.1", "2 named, 0 others"},
		{Drain, "10.0.0.9", "is the fallback of web"},
		{Drain, "10.0.0.8", "no real server"},
	} {
		targets, err := FindTargets(cfg, c.wish, []Request{{Real: c.real}})
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%d named, %d others", len(targets[0].Pairs), len(targets[0].otherFamily))
		}
		wantText(t, fmt.Sprint(c.wish, " ", c.real), got, c.want)
	}
}

func TestWhichServerRealChanges(t *testing.T) {
	for _, c := range []struct {
		action              Action
		virtual, real, want string
	}{
		{SetReal, "web", "b", "10.0.0.2:80"},
		{AddReal, "web", "c", `no real server "c"`}, // it has only an IPv6 address
		{AddReal, "web", "2001:db8::3", "is ipv6"},
	} {
		d := newDirector(t, parseFarm(t, dualStackFarm))
		q := RealRequest{Action: c.action, Virtual: c.virtual, Real: c.real, MayAdd: true}
		pairs, err := d.ChangeReals(q, "lb1")
		wantText(t, c.real, fmt.Sprint(pairs, err), c.want)
	}
}

func TestRealCommands(t *testing.T) {
	five := new(uint32(5))
	add := func(real string, weight *uint32) RealRequest {
		return RealRequest{Action: AddReal, Real: real, Weight: weight}
	}
	set := func(real string, weight *uint32) RealRequest {
		return RealRequest{Action: SetReal, Real: real, Weight: weight}
	}
	remove := func(real string) RealRequest { return RealRequest{Action: RemoveReal, Real: real} }
	for _, c := range []struct {
		name    string
		before  RealRequest // by root
		request RealRequest // by a user who may add no server
		want    string
	}{
		{"an address is no name", set("10.0.0.2:81", five), set("10.0.0.2", five), "10.0.0.2:80 is not a real server"},
		{"a removed server comes back", remove("10.0.0.1"), add("10.0.0.1", five), "10.0.0.1:80 has weight 5"},
		{"the weight of an added server", add("10.0.0.3", nil), set("10.0.0.3", five), "10.0.0.3:80 has weight 5"},
		{"its default weight", add("10.0.0.3", five), set("10.0.0.3", nil), "10.0.0.3:80 has weight 1"},
		{"an unknown server", remove("10.0.0.1"), set("10.0.0.3", nil), "is not a real server"},
		{"a reset of a removed server", remove("10.0.0.1"), set("10.0.0.1", nil), "is not a real server"},
	} {
		d := newDirector(t, farmOf(t, "1 2:81"))
		c.before.Virtual, c.before.MayAdd, c.request.Virtual = "web", true, "web"
		if _, err := d.ChangeReals(c.before, "lb1"); err != nil {
			t.Fatal(err)
		}
		d.update()
		_, err := d.ChangeReals(c.request, "lb1")
		wantText(t, c.name, fmt.Sprint(d.update(), err), c.want)
	}
}

func TestEventOfResetBesideOtherChanges(t *testing.T) {
	d := newDirector(t, farmOf(t, "1:80 2:80", "1:80"))
	for _, q := range []RealRequest{
		{Virtual: "web", Real: "10.0.0.1:80"},
		{Virtual: "web", Real: "10.0.0.2:80"},
		{Virtual: "tls", Real: "10.0.0.1:80"},
	} {
		q.Action, q.Weight = SetReal, new(uint32(5))
		if _, err := d.ChangeReals(q, "lb1"); err != nil {
			t.Fatal(err)
		}
	}
	d.update()
	d.changeReal(SetReal, "10.0.0.1:80")
	wantText(t, "events", fmt.Sprint(d.update()), "10.0.0.1:80 has its configured settings again")
}

func TestDrainWithoutPersistenceKeepsNoSessions(t *testing.T) {
	d := newDirector(t, farmOf(t, "1"))
	d.do(Request{Wish: Drain})
	wantEqual(t, "sessions stay", !d.Causes()[webNode].SessionsUntil.IsZero(), false)
}

func TestRealCommandsWithPercentages(t *testing.T) {
	cfg := farmOf(t, "1")
	cfg.Virtuals[0].Reals[0].Percent = true
	q := RealRequest{Action: SetReal, Virtual: "web", Real: "10.0.0.1", Weight: new(uint32(5))}
	_, err := newDirector(t, cfg).ChangeReals(q, "lb1")
	wantText(t, "error", fmt.Sprint(err), "percentages")
}

func TestRemovalOfAddedServerOnlyCancels(t *testing.T) {
	d := newDirector(t, farmOf(t, "1"))
	d.changeReal(AddReal, "10.0.0.2")
	d.changeReal(RemoveReal, "10.0.0.2")
	d.reload(farmOf(t, "1 2"))
	wantEqual(t, "removed from the new file", len(d.RemovedReals()), 0)
}
