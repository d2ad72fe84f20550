package override

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
)

// reload returns the number of warnings about holds that don't carry over.
func (d *testDirector) reload(cfg *config.Config) int {
	d.logged.Reset()
	d.SetConfig(cfg)
	d.update()
	return strings.Count(d.logged.String(), "does not carry over")
}

// TestHoldFollowsReload has anna take 10.0.0.1:80 out of web. In a file, "|" separates the virtual services.
func TestHoldFollowsReload(t *testing.T) {
	for _, c := range []struct {
		name, before, after string
		want                string
		warnings            int
	}{
		{"no change", "1 2", "1 2", "1:80/anna", 0},
		{"another port", "1:80", "1:81", "1:81/anna", 0},
		{"another address", "1=a", "2=a", "2:80/anna", 0},
		{"another port and name", "1:80=a", "1:81=b", "1:81/anna", 0},
		{"another port, and a first name", "1:80", "1:81=a", "1:81/anna", 0},
		{"a second name on the machine", "1:80=a", "1:80=a 1:81=b", "1:80/anna", 0},
		{"a second port without a name", "1:80=a", "1:80=a 1:81", "1:80/anna 1:81/anna", 0},
		{"another server", "1 2", "1 2 3", "1:80/anna", 0},
		{"another address and name", "1=a", "2=b", "", 1},
		{"its name passes to one that serves", "1=a 2=b", "2=a", "", 1},
		{"or to one in another service", "1=a 3|2=b", "3|2=a", "", 1},
		{"another server is renamed", "1=a 2=b", "2=c", "", 0},
		{"the port that serves gets a name", "1:80 1:81", "1:80 1:81=a", "1:80/anna", 0},
		{"one of its two ports served", "1:80 1:81", "1:82", "", 1},
		{"it serves in another service", "1:80|1:443", "1:80|1:444", "1:80/anna", 0},
		{"another service gets a server", "1 2|2", "2|2 3", "", 0},
	} {
		for _, wish := range []Action{Drain, Disable} {
			d := newDirector(t, farmOf(t, strings.Split(c.before, "|")...))
			d.do(Request{Wish: wish, Real: "10.0.0.1:80", Virtual: "web", By: "anna"})
			wantEqual(t, c.name+": warnings", d.reload(farmOf(t, strings.Split(c.after, "|")...)), c.warnings)
			wantEqual(t, c.name, d.held(), c.want)
		}
	}
}

func TestHoldOfMachineFollowsReload(t *testing.T) {
	d := newDirector(t, farmOf(t, "1:80"))
	d.do(Request{Wish: Drain, By: "anna"})
	wantEqual(t, "warnings", d.reload(farmOf(t, "1:81")), 0)
	d.do(Request{Wish: Drain, Real: "10.0.0.1:81", By: "ben"})
	d.reload(farmOf(t, "1:82"))
	wantEqual(t, "holds", d.held(), "1:82/anna 1:82/ben")
}

func TestReloadWarnsOfEndedMaintenance(t *testing.T) {
	d := newDirector(t, farmOf(t, "1"))
	d.maintain("/m/10.0.0.1")
	wantEqual(t, "warnings without maintenance_dir", d.reload(farmOf(t, "1")), 1)
}

func TestReloadBesideRealCommands(t *testing.T) {
	for _, c := range []struct {
		name     string
		change   func(*testDirector)
		after    string
		warnings int
	}{
		{
			"a removed server stays in the file", func(d *testDirector) { d.changeReal(RemoveReal, "10.0.0.1") },
			"1 2 3", 0,
		},
		{"it may have been replaced", func(d *testDirector) { d.changeReal(RemoveReal, "10.0.0.1") }, "2 3", 1},
		{"an added server is held", func(d *testDirector) {
			d.changeReal(AddReal, "10.0.0.4")
			d.do(Request{Wish: Drain, Real: "10.0.0.4"})
		}, "1 2 3", 0},
		{"only another director had the removed server", func(d *testDirector) {
			d.do(Request{Wish: Drain})
			d.Merge([]Override{mark(Key{Service: web, Real: realAt("9:80"), Setting: true}, 1, "lb2", RemoveReal)})
		}, "1 2 3", 0},
	} {
		d := newDirector(t, farmOf(t, "1 2"))
		c.change(d)
		wantEqual(t, c.name, d.reload(farmOf(t, c.after)), c.warnings)
	}
}

func TestDiscoveredServerReplacesNone(t *testing.T) {
	d := newDirector(t, farmOf(t, "1 2"))
	d.do(Request{Wish: Drain})
	next := farmOf(t, "2 3")
	next.Virtuals[0].Reals[1].Origin.Source = "dns"
	wantEqual(t, "warnings", d.reload(next), 0)
}

func TestNewListIsNoReload(t *testing.T) {
	f := newListingFarm(t)
	f.list("1:8080")
	f.disable("1:8080")
	f.wait(0)
	f.list("1:8081")
	wantEqual(t, "held", f.held(), 0)
}

// TestFollowStatus has `ipvsd plan` read a status that the stored overrides don't match.
func TestFollowStatus(t *testing.T) {
	held := &status.Override{Wish: string(Drain), Since: time.Unix(1, 0)}
	for _, c := range []struct {
		name  string
		real  status.Real
		after string
		want  int
	}{
		{"it is replaced", status.Real{Address: "10.0.0.1:80", Verdict: "up", Hold: held}, "2", 1},
		{"it stays", status.Real{Address: "10.0.0.1:80", Verdict: "up", Hold: held}, "1", 0},
		{"it has left already", status.Real{Address: "10.0.0.1:80", Hold: held}, "2", 0},
		{"no address", status.Real{Verdict: "up", Hold: held}, "2", 0},
	} {
		before := []status.Virtual{{Name: "web", Service: web.String(), Reals: []status.Real{c.real}}}
		_, warnings := Set{}.Follow(before, farmOf(t, c.after))
		wantEqual(t, c.name, len(warnings), c.want)
	}
}

func TestSameAddressIsSameServer(t *testing.T) {
	swapped := farmOf(t, "1=b 2=a")
	wantEqual(t, "same", server{addr: node, name: "a"}.is(server{addr: node, name: "b"}, swapped), true)
}

// TestInheritAfterOtherCommands loads a file later than another director, on which the new server got commands.
func TestInheritAfterOtherCommands(t *testing.T) {
	from := []server{{hold: &status.Override{Wish: string(Drain), By: "root", Since: time.Unix(0, 5)}}}
	key := Key{Service: web, Real: node}
	for _, c := range []struct {
		name   string
		record Override
		want   int
	}{
		{"an earlier enable", mark(key, 4, "lb2", Enable), 1},
		{"a later enable", mark(key, 6, "lb2", Enable), 0},
		{"an earlier release", mark(key, 4, "lb2", Release), 1},
		{"a later release", mark(key, 6, "lb2", Release), 0},
		{"the user's own hold", mark(key, 4, "lb2", Disable), 0},
		{"another user's hold", NewOverride(key, Version{6, "lb2"}, Disable, time.Time{}, "ben", ""), 1},
	} {
		b, _ := Set{}.Merge([]Override{c.record})
		wantEqual(t, c.name, len(b.inherit(from, webNode)), c.want)
	}
}

func TestEnableDuringTrialOutlastsRollback(t *testing.T) {
	d := newDirector(t, farmOf(t, "1=a"))
	d.do(Request{Wish: Drain, Real: "a", By: "anna"})
	d.Trial.Store(&status.Trial{})
	d.reload(farmOf(t, "2=a"))
	d.do(Request{Wish: Enable, Real: "a", By: "anna"})
	d.reload(farmOf(t, "1=a"))
	wantEqual(t, "holds", d.held(), "")
}

func TestEnableAfterStartDuringTrial(t *testing.T) {
	d := newDirector(t, farmOf(t, "1"))
	d.confirmed = nil
	d.Trial.Store(&status.Trial{})
	d.do(Request{Wish: Drain}, Request{Wish: Enable})
	wantEqual(t, "holds", d.held(), "")
}

func TestHoldEndsWhenTrialIsConfirmed(t *testing.T) {
	d := newDirector(t, farmOf(t, "1 2"))
	d.do(Request{Wish: Drain})
	d.Trial.Store(&status.Trial{})
	d.reload(farmOf(t, "2"))
	d.Trial.Store(nil)
	d.update()
	d.reload(farmOf(t, "1 2"))
	wantEqual(t, "holds", d.held(), "")
}

// TestHoldFollowsAChangedMark has virtual services without a name, so only their ports connect them.
func TestHoldFollowsAChangedMark(t *testing.T) {
	const port, marked = `address = "192.0.2.10:80"`, `address = "192.0.2.10:80", fwmark = 118`
	for _, c := range []struct{ before, after, want string }{
		{port, marked, "1:0/anna"},
		{port, `address = "192.0.2.10:70-90", fwmark = 118`, "1:0/anna"},
		{marked, port, "1:80/anna"},
		{marked, port + ", fwmark = 119", "1:0/anna"},
		{marked, `address = "192.0.2.10:81"`, ""},
	} {
		farm := func(keys string) *config.Config { return parseFarm(t, `virtual = [{ real = ["10.0.0.1"], `+keys+` }]`) }
		d := newDirector(t, farm(c.before))
		d.do(Request{Wish: Disable, Virtual: "192.0.2.10:80", By: "anna"})
		d.reload(farm(c.after))
		wantEqual(t, c.before+" -> "+c.after, d.held(), c.want)
	}
}
