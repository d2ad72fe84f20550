package override

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/table"
)

func nothing(Key) bool { return false }

func TestOnlyOverridesOfRealServersEnd(t *testing.T) {
	key := Key{Real: node}
	b, _ := Set{}.Merge([]Override{
		mark(key, 1, "lb1", Drain), done(webNode, 1, "lb1"),
		mark(Key{Director: "lb2"}, 2, "lb1", Withdraw), mark(Key{Real: other}, 3, "lb1", Release),
	})
	b, _ = b.SetConfigured(everything)
	_, lost := b.SetConfigured(nothing)
	wantEqual(t, "lost", len(lost), 1)
}

func TestDirectorIsNoRealServer(t *testing.T) {
	wantEqual(t, "covers", Key{Director: "lb2"}.Covers(table.Pair{}), false)
}

func TestReasonMakesNoTombstone(t *testing.T) {
	d := newDirector(t, farmOf(t, "1"))
	d.do(Request{Wish: Drain, By: "anna", Reason: tombstoneReason})
	wantEqual(t, "holds", d.held(), "1:80/anna")
}

func TestWhichEnableCancels(t *testing.T) {
	whole, port := machine(node), Key{Service: web, Real: node}
	for _, c := range []struct {
		name    string
		records []Override
		want    bool
	}{
		{
			"a tombstone of another key",
			[]Override{mark(port, 1, "a", Drain), mark(whole, 2, "a", Drain).tombstone()},
			true,
		},
		{
			"the newer of two",
			[]Override{mark(Key{Real: node}, 2, "a", Drain), mark(port, 3, "a", Enable), mark(whole, 1, "a", Enable)},
			false,
		},
	} {
		b, _ := Set{}.Merge(c.records)
		wantEqual(t, c.name+": held", b.holds(webNode), c.want)
	}
}

func TestAddedServerEndsWithItsService(t *testing.T) {
	d := newDirector(t, farmOf(t, "1", "1"))
	q := RealRequest{Action: AddReal, Virtual: "tls", Real: "10.0.0.2", MayAdd: true}
	if _, err := d.ChangeReals(q, "lb1"); err != nil {
		t.Fatal(err)
	}
	d.reload(farmOf(t, "1"))
	d.reload(farmOf(t, "1", "1"))
	wantEqual(t, "changes", len(d.RealChanges()), 0)
}

// TestNewerSettingOfOtherDirector replaces a setting that fitted the file, and then loads a file that lacks all.
func TestNewerSettingOfOtherDirector(t *testing.T) {
	key := Key{Service: web, Real: node, Setting: true}
	for _, c := range []struct {
		next Action
		lost int
	}{
		{RemoveReal, 1},
		{AddReal, 0}, // it is for a file that this director has not had
	} {
		b, _ := Set{}.Merge([]Override{mark(key, 1, "lb1", SetReal)})
		b, _ = b.SetConfigured(everything)
		b, _ = b.Merge([]Override{mark(key, 2, "lb2", c.next)})
		_, lost := b.SetConfigured(nothing)
		wantEqual(t, string(c.next), len(lost), c.lost)
	}
}

func TestLossIsReportedUnlessFileHasAddedServer(t *testing.T) {
	d := newDirector(t, farmOf(t, "1", "1"))
	q := RealRequest{Action: AddReal, Virtual: "tls", Real: "10.0.0.2", MayAdd: true}
	if _, err := d.ChangeReals(q, "lb1"); err != nil {
		t.Fatal(err)
	}
	d.reload(farmOf(t, "1"))
	wantText(t, "log", d.logged.String(), "no longer configured")
}

func TestOverrideThatEndedElsewhere(t *testing.T) {
	drain := mark(Key{Real: node}, 2, "lb2", Drain)
	ended := drain
	ended.Ended = true
	for _, c := range []struct {
		name    string
		arrive  []Override
		applies bool
	}{
		{"it is new here", []Override{ended}, false},
		{"it applied here", []Override{drain, ended}, true},
		{"an older one applied here", []Override{mark(drain.Key, 1, "lb2", Drain), ended}, true},
	} {
		d := newDirector(t, farmOf(t, "1"))
		for _, o := range c.arrive {
			d.Merge([]Override{o})
		}
		wantEqual(t, c.name, d.set.holds(webNode), c.applies)
	}
}

func TestDisputes(t *testing.T) {
	d := newDirector(t, farmOf(t, "1 2"))
	count := func() int { return len(*d.disputes.Load()) }
	d.do(Request{Wish: Drain})
	wantEqual(t, "while it applies", count(), 0)
	d.reload(farmOf(t, "2"))
	wantEqual(t, "without the server", count(), 0)
	<-d.Changed()
	d.reload(farmOf(t, "1 2"))
	wantEqual(t, "the server is back", count(), 1)
	wantEqual(t, "the first dispute wakes the replicator", len(d.Changed()), 1)
	select {
	case <-d.Changed():
	default:
	}
	d.reload(farmOf(t, "1 2"))
	wantEqual(t, "it polls from then on", len(d.Changed()), 0)
}

func TestSetsDifferInLocalState(t *testing.T) {
	key := Key{Real: node}
	for name, b := range map[string]Set{
		"seen":  {inConfig: map[Key]bool{key: true}},
		"ended": {ended: map[Key]ending{key: {}}},
		"held":  {held: map[Key]bool{key: true}},
	} {
		wantEqual(t, name, b.Equal(Set{}), false)
	}
}

func TestRecordsThatAreNoNews(t *testing.T) {
	key := Key{Real: node}
	moving := mark(key, 3, "lb1", Drain)
	moving.MoveSessions = true
	plain := mark(Key{Real: other}, 4, "lb1", Drain)
	b, _ := Set{}.Merge([]Override{mark(key, 2, "lb1", Enable), moving, plain, done(webNode, 3, "lb1")})
	wantEqual(t, "records", b.Len(), 4)
	for _, m := range []Override{moving, plain, NewOverride(key, Version{1, "lb1"}, Drain, time.Time{}, "ben", "")} {
		wantEqual(t, m.Cause(), b.lacks(m), false)
	}
}

func TestWhatHidesADrain(t *testing.T) {
	drain := mark(Key{Service: web, Real: node}, 2, "lb1", Drain)
	for _, c := range []struct {
		name   string
		record Override
		want   bool
	}{
		{"an enable", mark(drain.Key, 3, "lb1", Enable), true},
		{"an older enable", mark(drain.Key, 1, "lb1", Enable), false},
		{"an enable in another service", mark(Key{Service: tls, Real: node}, 3, "lb1", Enable), false},
		{"an enable of another port", mark(Key{Real: realAt("1:81")}, 3, "lb1", Enable), false},
		{"a release", mark(drain.Key, 3, "lb1", Release), true},
		{"another user's release", NewOverride(drain.Key, Version{3, "lb1"}, Release, time.Time{}, "ben", ""), false},
		{"a reset", mark(drain.Key, 3, "lb1", ResetReal), false},
	} {
		wantEqual(t, c.name, c.record.hides(drain), c.want)
	}
}

// TestWhatTheLimitSpares has room for one record of each kind about absent servers, and newer records that take it.
func TestWhatTheLimitSpares(t *testing.T) {
	key := Key{Service: web, Real: node}
	drain, enable := mark(key, 1, "lb1", Drain), mark(machine(node), 2, "lb1", Enable)
	newerDrain := mark(Key{Real: realAt("8:80")}, 8, "lb1", Drain)
	newerEnable := mark(Key{Real: realAt("9:80")}, 9, "lb1", Enable)
	only, ended := map[Key]bool{key: true}, map[Key]ending{key: {Version: drain.Version}}
	for _, c := range []struct {
		name    string
		local   Set
		records []Override // the first one is in question
		want    bool
	}{
		{"a drain", Set{}, []Override{drain, newerDrain}, false},
		{"it was configured", Set{inConfig: only}, []Override{drain, newerDrain}, true},
		{"a director is away", Set{held: only}, []Override{drain, newerDrain}, true},
		{"its result", Set{inConfig: only}, []Override{done(webNode, 1, "lb1"), drain, newerDrain}, true},
		{
			"the result of a machine's drain",
			Set{},
			[]Override{done(webNode, 1, "lb1"), mark(machine(node), 1, "lb1", Drain)},
			true,
		},
		{"a tombstone", Set{}, []Override{drain.tombstone(), newerEnable}, true},
		{"an enable of a drain", Set{}, []Override{enable, drain, newerEnable}, true},
		{"that drain has ended", Set{ended: ended}, []Override{enable, drain, newerEnable}, false},
		{
			"it may apply on a director that is away",
			Set{ended: ended, held: only},
			[]Override{enable, drain, newerEnable},
			true,
		},
		{"an enable of a release", Set{}, []Override{enable, mark(key, 1, "lb1", Release), newerEnable}, false},
	} {
		b, _ := c.local.Merge(c.records)
		_, got := b.dropOldest(nothing, 1).records[c.records[0].id()]
		wantEqual(t, c.name, got, c.want)
	}
}

func TestKeysAreHeldWhileDirectorIsAway(t *testing.T) {
	d := newDirector(t, farmOf(t, "1"))
	d.do(Request{Wish: Drain})
	d.finishDrains(0)
	d.Add(Request{Wish: Withdraw}, Key{Director: "lb2"}, "lb1")
	d.behind.Store(true)
	d.do(Request{Wish: Enable})
	wantEqual(t, "keys", len(d.set.held), 1)
	d.behind.Store(false)
	d.Merge(nil)
	wantEqual(t, "keys after its return", len(d.set.held), 0)
}
