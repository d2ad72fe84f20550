package director_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/test/seed"
)

// agingFarm has directors with files and state directories of their own. The files differ in one real server, the subject.
type agingFarm struct {
	t       *testing.T
	net     *segment
	running map[string]*bench
	dirs    map[string]string
	listed  map[string]bool // whether a director's file has the subject
}

const subject = "10.0.0.2"

func newAgingFarm(t *testing.T, listed bool, names ...string) *agingFarm {
	f := &agingFarm{t: t, net: newSegment(), running: map[string]*bench{}, dirs: map[string]string{}, listed: map[string]bool{}}
	for _, name := range names {
		f.install(name, listed)
	}
	return f
}

func (f *agingFarm) file(name string) *config.Config {
	reals := `"10.0.0.1"`
	if f.listed[name] {
		reals += `, "` + subject + `"`
	}
	// The subject's machine always has a second service, so that a command for the whole machine never ends.
	text := "[[virtual]]\nname = \"web\"\naddress = \"192.0.2.10:80\"\nreal = [" + reals + "]\n" +
		"[[virtual]]\nname = \"mail\"\naddress = \"192.0.2.10:25\"\nreal = [\"" + subject + "\"]\n"
	cfg, _, err := config.Parse(filepath.Join(f.dirs[name], "ipvsd.toml"), []byte(text))
	if err == nil {
		err = os.WriteFile(cfg.File, []byte(text), 0o600) // its owner may add real servers
	}
	if err != nil {
		f.t.Fatal(err)
	}
	cfg.Director.StateDir = f.dirs[name]
	cfg.Cluster = &config.Cluster{Name: name}
	return cfg
}

func (f *agingFarm) did(format string, args ...any) {
	f.t.Logf(format, args...)
	time.Sleep(3 * time.Second)
}

func (f *agingFarm) install(name string, listed bool) {
	f.dirs[name] = f.t.TempDir()
	f.t.Logf("%s has no state", name)
	f.start(name, listed)
}

func (f *agingFarm) start(name string, listed bool) {
	f.listed[name] = listed
	f.running[name] = directors(f.t, f.net, f.file, name)[name]
	f.net.set(func() { f.net.gone[name] = false })
	f.did("%s starts, listed: %v", name, listed)
}

func (f *agingFarm) stop(name string) {
	f.net.set(func() { f.net.gone[name] = true })
	_ = f.running[name].stop()
	delete(f.running, name)
	f.did("%s stops", name)
}

func (f *agingFarm) reload(name string, listed bool) {
	f.listed[name] = listed
	f.running[name].d.Reload(f.t.Context(), f.file(name), "test")
	f.did("%s reloads, listed: %v", name, listed)
}

func (f *agingFarm) failover(to string) {
	f.net.set(func() { f.net.holder = to })
	f.did("%s takes over", to)
}

// command returns false if the director refuses it.
func (f *agingFarm) command(name string, wish override.Action) bool {
	d := f.running[name].d
	var answer override.Response
	switch wish {
	case override.Drain, override.Disable, override.Enable:
		answer = d.Override(f.t.Context(), override.Request{Wish: wish, Real: subject + ":80"})
	default:
		request := override.RealRequest{Action: wish, Virtual: "web", Real: subject, Weight: new(uint32(7))}
		answer = d.ChangeReal(f.t.Context(), request, os.Getuid())
	}
	f.did("%s on %s %s", wish, name, answer.Error)
	return answer.Error == ""
}

// treatment is what a director does with the subject in "web".
type treatment struct {
	Weight uint32 // as configured; 0: the director doesn't have it
	Out    bool
}

func (f *agingFarm) treatment(name string) (got treatment) {
	b := f.running[name]
	for _, r := range b.d.Config().Virtuals[0].Reals {
		if r.Addr.Addr().String() == subject {
			got = treatment{Weight: r.Weight, Out: b.state(r.Addr.String()).Hold != nil}
		}
	}
	return got
}

// want checks the named directors, or all that run.
func (f *agingFarm) want(want treatment, names ...string) {
	f.t.Helper()
	if names == nil {
		names = f.names()
	}
	for _, name := range names {
		if diff := cmp.Diff(want, f.treatment(name)); diff != "" {
			f.t.Fatalf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func (f *agingFarm) names() []string { return slices.Sorted(maps.Keys(f.running)) }

func asInFile(listed bool) treatment {
	if listed {
		return treatment{Weight: 1}
	}
	return treatment{}
}

// TestCommandsInRandomHistories compares three directors with a model of one: a command applies until the file changes.
func TestCommandsInRandomHistories(t *testing.T) {
	for seed := range seed.Series(12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { runHistory(t, rand.New(rand.NewPCG(seed, 1))) })
		})
	}
}

func runHistory(t *testing.T, r *rand.Rand) {
	listed := true
	want := asInFile(listed)
	f := newAgingFarm(t, listed, "lb1", "lb2", "lb3")
	changeFiles := func() {
		listed = !listed
		names := f.names()
		r.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		applies := want != asInFile(!listed)
		for i, name := range names {
			if applies {
				f.want(want, names[i:]...)
			}
			f.reload(name, listed)
		}
		stillOut := want.Out && listed // it was added at run time, so it never left
		want = asInFile(listed)
		want.Out = stillOut
	}
	for range 25 {
		standby := oneOf(r, slices.DeleteFunc(f.names(), func(name string) bool { return name == f.net.holder })...)
		switch r.IntN(9) {
		case 0, 1, 2:
			wish := oneOf(r, override.Drain, override.Disable, override.Enable, override.AddReal, override.SetReal, override.RemoveReal)
			if f.command(oneOf(r, f.names()...), wish) {
				want = want.after(wish)
			}
		case 3, 4:
			changeFiles()
		case 5: // the wrong file, for a while
			f.reload(standby, !listed)
			f.want(want, f.net.holder)
			f.reload(standby, listed)
		case 6:
			f.stop(standby)
			for range r.IntN(4) {
				changeFiles()
			}
			f.start(standby, listed)
		case 7:
			f.stop(standby)
			f.install(standby, listed)
		case 8:
			f.failover(standby)
		}
		f.want(want)
	}
}

func (tr treatment) after(wish override.Action) treatment {
	switch wish {
	case override.RemoveReal:
		return treatment{}
	case override.AddReal, override.SetReal:
		return treatment{Weight: 7, Out: tr.Out}
	}
	return treatment{Weight: tr.Weight, Out: tr.Weight > 0 && wish != override.Enable} // a removed server shows no hold
}

// forEachCommand runs a test on a pair whose files the command fits. lb1 is active.
func forEachCommand(t *testing.T, test func(f *agingFarm, wish override.Action, listed bool)) {
	for _, wish := range []override.Action{override.Drain, override.Disable, override.AddReal, override.SetReal, override.RemoveReal} {
		t.Run(string(wish), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				listed := wish != override.AddReal
				test(newAgingFarm(t, listed, "lb1", "lb2"), wish, listed)
			})
		})
	}
}

func TestDirectorThatMissedACommand(t *testing.T) {
	forEachCommand(t, func(f *agingFarm, wish override.Action, listed bool) {
		f.stop("lb2")
		f.command("lb1", wish)
		f.reload("lb1", !listed)
		f.start("lb2", listed)
		f.want(asInFile(listed), "lb2")

		f.failover("lb2")
		f.stop("lb1")
		f.start("lb1", listed)
		f.want(asInFile(listed))
	})
}

func TestEndedCommandAfterReinstallAndRestart(t *testing.T) {
	forEachCommand(t, func(f *agingFarm, wish override.Action, listed bool) {
		f.command("lb1", wish)
		for _, name := range f.names() {
			f.reload(name, !listed)
			f.stop(name)
		}
		f.failover("lb2")
		f.install("lb2", listed)
		f.stop("lb2")
		f.start("lb2", listed)
		f.start("lb1", listed)
		f.want(asInFile(listed))
		if log := f.running["lb2"].log.String(); strings.Contains(log, "real server taken out of service by an operator") {
			f.t.Errorf("got this log of lb2, want the server never out:\n%s", log)
		}
	})
}

func TestCommandSurvivesFailoverToAWrongFile(t *testing.T) {
	for name, load := range map[string]func(*agingFarm, string, bool){
		"reload":  (*agingFarm).reload,
		"restart": func(f *agingFarm, name string, listed bool) { f.stop(name); f.start(name, listed) },
	} {
		t.Run(name, func(t *testing.T) {
			forEachCommand(t, func(f *agingFarm, wish override.Action, listed bool) {
				f.command("lb1", wish)
				load(f, "lb2", !listed)
				f.failover("lb2")
				load(f, "lb2", listed)
				f.failover("lb1")
				f.want(asInFile(listed).after(wish))
			})
		})
	}
}

// The standby has the command, and never sees a file that ends it.
func TestEndedCommandOnAStoppedStandby(t *testing.T) {
	for _, startsFirst := range []bool{false, true} {
		t.Run(fmt.Sprint("starts before the change is undone: ", startsFirst), func(t *testing.T) {
			forEachCommand(t, func(f *agingFarm, wish override.Action, listed bool) {
				f.command("lb1", wish)
				f.stop("lb2")
				f.reload("lb1", !listed)
				if startsFirst {
					f.start("lb2", listed)
					f.reload("lb1", listed)
				} else {
					f.reload("lb1", listed)
					f.start("lb2", listed)
				}
				f.want(asInFile(listed))
			})
		})
	}
}

func TestEndedCommandLeavesAnOlderOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newAgingFarm(t, true, "lb1", "lb2")
		f.running["lb1"].ask(override.Disable, subject, 0)
		f.command("lb1", override.Disable)
		f.stop("lb2")
		f.reload("lb1", false)
		f.reload("lb1", true)
		f.install("lb2", true)
		f.want(treatment{Weight: 1, Out: true})
	})
}

// A new director can hold the VIP before it has the commands.
func TestNewHolderKeepsACommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newAgingFarm(t, true, "lb1", "lb2")
		f.command("lb1", override.Drain)
		f.reload("lb2", false)
		f.stop("lb2")
		f.failover("lb2")
		f.install("lb2", true)
		f.want(treatment{Weight: 1, Out: true})
	})
}

// A director whose file lacks the server keeps a command for later, also if it has known that server before.
func TestCommandWaitsForTheFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newAgingFarm(t, true, "lb1", "lb2")
		f.command("lb1", override.Drain)
		f.command("lb1", override.Enable)
		f.reload("lb1", false)
		f.command("lb2", override.Drain)
		f.reload("lb1", true)
		f.want(treatment{Weight: 1, Out: true})
	})
}
