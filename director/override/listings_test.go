package override

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// TestMissingServer asks when a real server is first missing, and again a month later.
func TestMissingServer(t *testing.T) {
	answered, complete := config.Discover{Answered: true}, config.Discover{Answered: true, Complete: true}
	keeps := config.Discover{Answered: true, Complete: true, KeepHolds: new(time.Hour)}
	for _, c := range []struct {
		name         string
		listing      listing
		source       config.Discover
		onTrial      bool
		first, later bool
	}{
		{"DNS", listing{}, answered, false, true, false},
		{"no answer yet", listing{}, config.Discover{}, false, true, true},
		{"a trial", listing{}, answered, true, true, true},
		{"a complete list", listing{}, complete, false, false, false},
		{"with a name", listing{ID: "a"}, complete, false, true, false},
		{"with keep_holds", listing{}, keeps, false, true, false},
	} {
		cfg, now := farmOf(t, "1"), time.Now()
		l, first := c.listing.whileMissing(&c.source, cfg, c.onTrial, now)
		_, later := l.whileMissing(&c.source, cfg, c.onTrial, now.AddDate(0, 1, 0))
		wantEqual(t, c.name+": at first", first, c.first)
		wantEqual(t, c.name+": later", later, c.later)
	}
}

func TestAbsenceOutlastsRestart(t *testing.T) {
	l, _ := listing{Absent: true}.whileMissing(&config.Discover{}, nil, false, time.Now())
	wantEqual(t, "absent", l.Absent, true)
}

// TestWhichServersAreRemembered disables 10.0.0.1:80, which a source lists with the name a.
func TestWhichServersAreRemembered(t *testing.T) {
	for _, c := range []struct {
		name     string
		story    func(*listingFarm)
		listings int
		unlisted int
	}{
		{"it is listed", func(f *listingFarm) { f.list("1:80=a 2:80") }, 1, 0},
		{"it has left", func(f *listingFarm) { f.list("2:80") }, 1, 1},
		{"it is enabled then", func(f *listingFarm) {
			f.list("2:80")
			f.Merge([]Override{mark(Key{Real: node}, f.set.newestTime()+1, "lb2", Enable)})
		}, 0, 0},
		{"it is in the file now", func(f *listingFarm) {
			cfg, _ := f.file.WithReals([]config.RealChange{{Service: web, Addr: node, Weight: 1}})
			f.SetConfig(cfg)
		}, 0, 0},
		{"its source is gone", func(f *listingFarm) {
			f.SetStandIns([]table.Pair{webNode})
			f.list("2:80")
			f.SetConfig(farmOf(t, "2"))
		}, 0, 0},
	} {
		f := newListingFarm(t)
		f.list("1:80=a")
		f.disable("1:80")
		c.story(f)
		wantEqual(t, c.name+": listings", len(f.set.listed), c.listings)
		wantEqual(t, c.name+": notes", len(f.UnlistedNotes()), c.unlisted)
	}
}

func TestHoldOfStandInOutlastsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newListingFarm(t)
		f.list("1:80")
		f.SetStandIns([]table.Pair{webNode})
		f.list("")
		f.disable("1:80")
		left := f.set.listed[webNode].Left
		f.wait(time.Second)
		f.list("2:80")
		wantEqual(t, "its time began", f.set.listed[webNode].Left, left)
		f.SetStandIns(nil)
		wantEqual(t, "notes", len(f.UnlistedNotes()), 1)
	})
}

// TestServerMovesFromFileToSource replaces a held real server in the file by a source, which doesn't list it.
func TestServerMovesFromFileToSource(t *testing.T) {
	for answered, want := range map[bool]int{false: 1, true: 0} {
		next := newListingFarm(t).file
		next.Virtuals[0].Discover.Answered = answered
		d := newDirector(t, farmOf(t, "1"))
		d.do(Request{Wish: Drain})
		restarted := newDirector(t, next)
		restarted.restore(d.set)
		wantEqual(t, "notes after a restart", len(restarted.UnlistedNotes()), want)
		d.SetConfig(next)
		wantEqual(t, "notes after a reload", len(d.UnlistedNotes()), want)
	}
}

func TestStartGuessesNoSourceForConfiguredServer(t *testing.T) {
	const text = "[[virtual]]\naddress = '192.0.2.10:80'\ndiscover = { dns = 'web.example.org' }\n" +
		"[[virtual]]\naddress = '192.0.2.10:443'\nreal = ['10.0.0.1']\n"
	d := newDirector(t, parseFarm(t, text))
	d.do(Request{Wish: Drain})
	added := mark(Key{Service: web, Real: realAt("1:81"), Setting: true}, 1, "lb2", AddReal)
	d.Merge([]Override{added})
	restarted := newDirector(t, d.base)
	restarted.restore(d.set)
	wantEqual(t, "guesses", len(restarted.previous), 0)
}

// TestAddressReturns disables 10.0.0.1 while the first source lists it. It leaves, and returns with the name b.
func TestAddressReturns(t *testing.T) {
	for _, c := range []struct {
		name, first string
		meanwhile   func(*listingFarm)
		held, ended int
	}{
		{"it had another name", "1:80=a", func(f *listingFarm) { f.list("") }, 0, 1},
		{"it had no name", "1:80", func(f *listingFarm) { f.list("") }, 1, 0},
		{"it never left", "1:80=a", func(*listingFarm) {}, 1, 0},
		{"it left during a trial", "1:80=b", func(f *listingFarm) {
			f.Trial.Store(&status.Trial{})
			f.list("")
		}, 1, 0},
		{"an enable stays", "1:80=a", func(f *listingFarm) {
			f.Merge([]Override{mark(Key{Real: node}, 1, "lb2", Enable)})
			f.list("")
		}, 0, 1},
		{"a hold ends only once", "1:80=a", func(f *listingFarm) {
			old := mark(Key{Real: node}, 1, "lb2", Drain)
			old.Ended = true
			f.Merge([]Override{old})
			f.list("")
		}, 0, 1},
		{"the file has the machine, too", "1:80=a", func(f *listingFarm) {
			v := &f.file.Virtuals[1]
			v.Reals = append(v.Reals, config.Real{Real: table.Real{Addr: realAt("1:81")}})
			f.list("")
		}, 2, 0},
	} {
		f := newListingFarm(t)
		f.list(c.first)
		f.disable("1")
		c.meanwhile(f)
		f.events = nil
		f.list("1:80=b")
		wantEqual(t, c.name+": held", f.held(), c.held)
		wantEqual(t, c.name+": events", len(f.events), c.ended)
	}
}

// TestRealCommandsOfUnlistedServer has the weight of a server set before it leaves its list.
func TestRealCommandsOfUnlistedServer(t *testing.T) {
	five := new(uint32(5))
	for _, c := range []struct {
		request RealRequest
		want    string
	}{
		{RealRequest{Action: SetReal, Weight: five}, "is not a real server"},
		{RealRequest{Action: AddReal}, ErrMayNotAdd.Error()},
	} {
		f := newListingFarm(t)
		f.list("1:80=a")
		virtual := f.file.Virtuals[0].Name
		q := RealRequest{Action: SetReal, Virtual: virtual, Real: "10.0.0.1", Weight: five}
		if _, err := f.ChangeReals(q, "lb1"); err != nil {
			t.Fatal(err)
		}
		f.list("")
		c.request.Virtual, c.request.Real = virtual, "10.0.0.1"
		_, err := f.ChangeReals(c.request, "lb1")
		wantText(t, string(c.request.Action), fmt.Sprint(err), c.want)
	}
}

func TestAddOfUnlistedServerIsNoLoss(t *testing.T) {
	f := newListingFarm(t)
	f.list("1:80=a")
	f.disable("1:80")
	f.list("")
	q := RealRequest{Action: AddReal, Virtual: f.file.Virtuals[0].Name, Real: "10.0.0.1", By: "ben", MayAdd: true}
	if _, err := f.ChangeReals(q, "lb1"); err != nil {
		t.Fatal(err)
	}
	wantEqual(t, "added servers", len(f.RealChanges()), 1)
}

func TestEndedSettingIsNoRequest(t *testing.T) {
	b, _ := Set{}.Merge([]Override{mark(Key{Service: web, Real: node, Setting: true}, 1, "lb1", SetReal)})
	b, _ = b.SetConfigured(everything)
	b, _ = b.SetConfigured(nothing)
	wantEqual(t, "requests", len(b.requests(webNode)), 0)
}

// TestServerMovesFromSourceToFile puts an unlisted server into the file, and removes the source.
func TestServerMovesFromSourceToFile(t *testing.T) {
	f := newListingFarm(t)
	f.list("1:80=a")
	f.disable("1:80")
	f.list("")
	f.SetConfig(farmOf(t, "1"))
	wantEqual(t, "held", f.held(), 1)
}

func TestStandInOfRemovedSource(t *testing.T) {
	f := newListingFarm(t)
	f.list("1:80")
	f.SetStandIns([]table.Pair{webNode})
	f.Trial.Store(&status.Trial{})
	f.SetConfig(farmOf(t, "2"))
	f.disable("1:80")
	wantEqual(t, "listings", len(f.set.listed), 0)
}
