package director_test

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/state"
	"github.com/ipvsd/ipvsd/director/table"
)

// request runs a command, and lets ten seconds pass. Its user is anna and its real server web1, unless it names others.
func (b *bench) request(r override.Request) override.Response {
	b.t.Helper()
	r.By, r.Real = cmp.Or(r.By, "anna"), cmp.Or(r.Real, "web1")
	a := b.d.Override(b.t.Context(), r)
	if a.Error != "" {
		b.t.Fatalf("%+v: %s", r, a.Error)
	}
	time.Sleep(10 * time.Second)
	return a
}

// keepWeb1Busy gives web1 a connection in each virtual service.
func (b *bench) keepWeb1Busy() {
	for _, v := range b.d.Config().Virtuals {
		b.kernel.Count(table.Pair{Service: v.Service.ServiceKey, Real: v.Reals[0].Addr}, table.Counters{Active: 1})
	}
}

// holdOfWeb1 describes the deciding hold in each virtual service. Times count from start.
func (b *bench) holdOfWeb1(start time.Time) string {
	var all []string
	for _, v := range b.d.Status(b.t.Context()).Virtuals {
		r := v.Reals[0]
		if r.Hold == nil {
			all = append(all, r.State)
			continue
		}
		after := func(t time.Time) time.Duration { return t.Sub(start).Round(10 * time.Second) }
		text := fmt.Sprintf("%s for %q since %v", r.State, r.Hold.Reason, after(r.Hold.Since))
		if r.Hold.Deadline != nil {
			text += fmt.Sprint(" until ", after(*r.Hold.Deadline))
		}
		if r.Hold.Ended != nil {
			text += fmt.Sprintf(", cut %d at %v", r.Hold.Cut, after(*r.Hold.Ended))
		}
		if r.Hold.MoveSessions {
			text += ", moves"
		}
		all = append(all, text)
	}
	return strings.Join(all, "; ")
}

// operatorEvents returns the texts of the journal's entries about operators.
func (b *bench) operatorEvents() (texts []string) {
	for _, e := range b.journal.Since(0, 0) {
		if e.Kind == event.Operator {
			texts = append(texts, e.Text)
		}
	}
	return texts
}

func (b *bench) wantLastOperatorEvent(want string) {
	b.t.Helper()
	if texts := b.operatorEvents(); !strings.Contains(texts[len(texts)-1], want) {
		b.t.Errorf("got the journal %q, want %q in its last entry", texts, want)
	}
}

func TestRepeatedCommand(t *testing.T) {
	type request = override.Request
	var (
		running = request{Wish: override.Drain, Reason: "old", Deadline: time.Hour}
		moving  = request{Wish: override.Drain, Reason: "old", MoveSessions: true}
		over    = request{Wish: override.Drain, Reason: "old", Deadline: time.Second}
		disable = request{Wish: override.Disable, Reason: "old"}
		drain   = request{Wish: override.Drain, Reason: "new"}
	)
	for _, tt := range []struct {
		name          string
		first, second request
		want          string
	}{
		{"a running drain", running, drain, `draining for "new" since 0s until 1h0m0s`},
		{"a drain that is over", over, drain, `drained for "new" since 0s until 0s, cut 1 at 0s`},
		{"a drain after a disable", disable, drain, `disabled for "new" since 0s`},
		{"a disable", disable, request{Wish: override.Disable, Reason: "new"}, `disabled for "new" since 0s`},
		{"a disable without a reason", disable, request{Wish: override.Disable}, `disabled for "" since 10s`},
		{"a disable after a drain", running, request{Wish: override.Disable, Reason: "new"}, `disabled for "new" since 10s`},
		{"a drain without flags", running, request{Wish: override.Drain}, `draining for "" since 10s`},
		{"sessions go on moving", moving, drain, `draining for "new" since 0s, moves`},
		{
			"a new deadline", running,
			request{Wish: override.Drain, Reason: "new", Deadline: time.Minute},
			`draining for "new" since 10s until 1m10s`,
		},
		{
			"a new deadline after the end", over,
			request{Wish: override.Drain, Reason: "new", Deadline: time.Minute},
			`drained for "new" since 0s until 0s, cut 1 at 0s`,
		},
		{
			"with --wait", running,
			request{Wish: override.Drain, Reason: "new", Deadline: time.Minute, Joins: true},
			`draining for "new" since 0s until 1h0m0s`,
		},
		{
			"with --move-sessions", running,
			request{Wish: override.Drain, Reason: "new", MoveSessions: true},
			`draining for "new" since 0s until 1h0m0s, moves`,
		},
		{
			"a disable moves no sessions", disable,
			request{Wish: override.Drain, Reason: "new", MoveSessions: true},
			`disabled for "new" since 0s`,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir, start := t.TempDir(), time.Now()
				b := allUp(t, parseIn(t, dir, deployFile))
				b.keepWeb1Busy()
				b.request(tt.first)
				b.request(tt.second)
				if got := b.holdOfWeb1(start); got != tt.want {
					t.Errorf("got  %s\nwant %s", got, tt.want)
				}
				b.wantLastOperatorEvent(tt.second.Reason)
				stored, err := os.ReadFile(state.Overrides.Path(b.d.Config().Director.StateDir))
				if err != nil || strings.Contains(string(stored), `"old"`) {
					t.Errorf("got the file %s (%v), want one without the old reason", stored, err)
				}
				_ = b.stop()
				if got := allUp(t, parseIn(t, dir, deployFile)).holdOfWeb1(start); !strings.Contains(got, tt.second.Reason) {
					t.Errorf("after a restart: got %s, want the reason %q", got, tt.second.Reason)
				}
			})
		})
	}
}

func TestSameReasonChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := allUp(t, parseIn(t, t.TempDir(), deployFile))
		b.request(override.Request{Wish: override.Drain, Reason: "disk"})
		want := len(b.operatorEvents())
		b.request(override.Request{Wish: override.Drain, Reason: "disk"})
		b.request(override.Request{Wish: override.Drain})
		if got := b.operatorEvents(); len(got) != want {
			t.Errorf("got the journal %q, want %d entries", got, want)
		}
	})
}

// A new reason applies to the real servers that the command names, and takes out no other one.
func TestNewReasonForSomePorts(t *testing.T) {
	const oldReason, newReason = `drained for "old" since 0s, cut 0 at 0s`, `drained for "new" since 0s, cut 0 at 0s`
	for _, tt := range []struct{ first, enabled, second, want string }{
		{"web1", "", "web1:443", oldReason + "; " + newReason},
		{"web1", "web1:80", "web1:443", "up; " + newReason},
		{"web1:80 web1:443", "", "web1", newReason + "; " + newReason},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, start := allUp(t, parseIn(t, t.TempDir(), edited(deployFile, ":80", ":80,443"))), time.Now()
			first := batch(0, tt.first)
			for i := range first.Requests {
				first.Requests[i].By, first.Requests[i].Reason = "anna", "old"
			}
			b.d.OverrideAll(t.Context(), override.Drain, first)
			time.Sleep(10 * time.Second)
			if tt.enabled != "" {
				b.request(override.Request{Wish: override.Enable, Real: tt.enabled})
			}
			for _, reason := range []string{"typo", "another typo", "new"} {
				b.request(override.Request{Wish: override.Drain, Real: tt.second, Reason: reason})
			}
			if got := b.holdOfWeb1(start); got != tt.want {
				t.Errorf("%+v:\ngot  %s\nwant %s", tt, got, tt.want)
			}
			b.request(override.Request{Wish: override.Enable})
			if got, want := b.holdOfWeb1(start), "up; up"; got != want {
				t.Errorf("%+v, after an enable: got %s, want %s", tt, got, want)
			}
		})
	}
}

func TestWiderCommandWithReasonCoversNewPorts(t *testing.T) {
	for _, wish := range []override.Action{override.Disable, override.Drain} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			b := allUp(t, parseIn(t, dir, deployFile))
			b.keepWeb1Busy()
			b.request(override.Request{Wish: wish, Real: "web1:80", Reason: "old"})
			b.request(override.Request{Wish: wish, Reason: "new"})
			_ = b.stop()
			got := allUp(t, parseIn(t, dir, edited(deployFile, ":80", ":80,443"))).holdOfWeb1(time.Now())
			if strings.Count(got, `for "new"`) != 2 {
				t.Errorf("%s: got %s, want the new reason on both ports", wish, got)
			}
		})
	}
}

func TestNewReasonThatOnePortHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, start := allUp(t, parseIn(t, t.TempDir(), edited(deployFile, ":80", ":80,443"))), time.Now()
		b.request(override.Request{Wish: override.Drain, Reason: "old"})
		b.request(override.Request{Wish: override.Drain, Real: "web1:443", Reason: "new"})
		b.request(override.Request{Wish: override.Drain, Reason: "new"})
		if got := b.holdOfWeb1(start); strings.Contains(got, "old") {
			t.Errorf("got %s, want the new reason on both ports", got)
		}
	})
}

// The results of the drain need several messages here, and no director puts the real server back meanwhile.
func TestNewReasonInCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := edited(deployFile, ":80", ":80,81,82,83,84,85,86,87,88,89")
		start := time.Now()
		all := directors(t, newSegment(), func(string) *config.Config { return parseIn(t, t.TempDir(), file) }, "lb1", "lb2", "lb3")
		for _, b := range all {
			b.says("", checker.Up)
		}
		all["lb1"].request(override.Request{Wish: override.Drain, Reason: "old"})
		for _, reason := range []string{"new", "another one"} {
			all["lb2"].request(override.Request{Wish: override.Drain, Reason: reason})
			for name, b := range all {
				want := fmt.Sprintf("drained for %q since 0s, cut 0 at 0s", reason)
				if got := b.holdOfWeb1(start); strings.Count(got, want) != 10 {
					t.Errorf("%s: got %s, want 10 times %s", name, got, want)
				}
			}
		}
		for name, b := range all {
			_ = b.stop()
			if _, since, _ := strings.Cut(b.log.String(), ": new"); strings.Contains(since, "state=draining") {
				t.Errorf("%s drains web1 again:\n%s", name, since)
			}
		}
	})
}

func TestSecondUsersDrain(t *testing.T) {
	const replaced, shared = "no longer counts, because the newest drain decides", "is now yours, too"
	type request = override.Request
	for _, tt := range []struct {
		name       string
		annas      time.Duration
		second     request
		note, want string
	}{
		{"no deadline", time.Hour, request{By: "ben"}, replaced, `draining for "" since 10s`},
		{"a deadline", time.Hour, request{By: "ben", Deadline: time.Minute}, replaced, `draining for "" since 10s until 1m10s`},
		{
			"with --wait", time.Minute,
			request{By: "ben", Deadline: 50 * time.Second, Joins: true},
			shared, `draining for "" since 10s until 1m0s`,
		},
		{"the first has none", 0, request{By: "ben"}, "", `draining for "" since 10s`},
		{"the first is over", time.Second, request{By: "ben"}, "", `drained for "" since 0s until 0s, cut 1 at 0s`},
		{"the same user", time.Hour, request{Deadline: time.Minute}, "", `draining for "" since 10s until 1m10s`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, start := allUp(t, parseIn(t, t.TempDir(), deployFile)), time.Now()
				b.keepWeb1Busy()
				b.request(request{Wish: override.Drain, Deadline: tt.annas})
				tt.second.Wish = override.Drain
				notes := strings.Join(b.request(tt.second).Notes, "\n")
				want := fmt.Sprintf("web1: the deadline of the drain by anna, %s, %s", override.ClockText(start.Add(tt.annas)), tt.note)
				if tt.note == "" && notes != "" || tt.note != "" && !strings.Contains(notes, want) {
					t.Errorf("got the notes %q, want the effect %q", notes, tt.note)
				}
				if got := b.holdOfWeb1(start); got != tt.want {
					t.Errorf("got  %s\nwant %s", got, tt.want)
				}
			})
		})
	}
}

func TestFirstDeadlineCountsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, start := allUp(t, parseIn(t, t.TempDir(), deployFile)), time.Now()
		b.keepWeb1Busy()
		b.request(override.Request{Wish: override.Drain, Deadline: time.Hour})
		b.request(override.Request{Wish: override.Drain, By: "ben"})
		b.request(override.Request{Wish: override.Drain, Reason: "disk"})
		if got, want := b.holdOfWeb1(start), `draining for "" since 10s`; got != want {
			t.Errorf("after anna's new reason: got %s, want %s", got, want)
		}
		b.request(override.Request{Wish: override.Enable, By: "ben"})
		if got, want := b.holdOfWeb1(start), `draining for "disk" since 0s until 1h0m0s`; got != want {
			t.Errorf("after ben's enable: got %s, want %s", got, want)
		}
	})
}

func TestJournalNamesEndedHolds(t *testing.T) {
	const annas, bens, end = "; the hold of anna has ended", "; the hold of ben has ended", "."
	for commands, want := range map[string]string{
		"anna drain web1; ben drain web1; carl enable web1 --all": ": of carl" + annas + bens + end,
		"anna drain web1; ben drain web1; ben enable web1 --all":  ": of ben" + annas + bens + end,
		"anna drain web1; carl enable web1":                       ": of carl" + annas + end,
		"anna drain web1 --keep; anna enable web1":                ": of anna" + end,
		"anna drain web1; ben drain web1; ben enable web1":        bens + ": of ben",
	} {
		synctest.Test(t, func(t *testing.T) {
			b := allUp(t, parseIn(t, t.TempDir(), deployFile))
			for command := range strings.SplitSeq(commands, "; ") {
				b.as(command)
			}
			b.wantLastOperatorEvent(want)
		})
	}
}

func TestNewReasonForWeight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := allUp(t, parseIn(t, t.TempDir(), deployFile))
		q := override.RealRequest{Action: override.SetReal, Virtual: "web", Real: "web1", Weight: new(uint32(2))}
		for _, q.Reason = range []string{"old", "new"} {
			b.d.ChangeReal(t.Context(), q, os.Getuid())
			time.Sleep(time.Second)
		}
		if got := b.state("10.0.0.1:80").Source; !strings.HasSuffix(got, ": new") {
			t.Errorf("got the source %q, want the new reason", got)
		}
		b.wantLastOperatorEvent(": new")
	})
}
