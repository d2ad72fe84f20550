package checks

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func withTypo(file string) string {
	return strings.Replace(file, "/ldirector.html", "/ldirectr.html", 1)
}

// TestCheckMutations changes the check at random, and loads it in each way. No request fails, and a file is refused only
// if its check fails.
func TestCheckMutations(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	for _, w := range webs {
		w.Page("/other", 200, farm.TestBody)
		w.Hang("/slow")
	}
	type value struct {
		text  string
		fails bool
	}
	values := map[string][]value{
		"type":     {{`"http"`, false}, {`"https"`, true}},
		"request":  {{`"/ldirector.html"`, false}, {`"/other"`, false}, {`"/ldirectr.html"`, true}, {`"/slow"`, true}},
		"receive":  {{`"Test Page"`, false}, {`"Page"`, false}, {`"Test page"`, true}},
		"status":   {{`"200"`, false}, {`"200-299"`, false}, {`"204"`, true}},
		"port":     {{"80", false}, {"81", true}},
		"path":     {{`"direct"`, false}, {`"vip"`, false}},
		"interval": {{`"500ms"`, false}, {`"1s"`, false}},
		"timeout":  {{`"500ms"`, false}, {`"400ms"`, false}},
		"fall":     {{"1", false}, {"2", false}},
	}
	keys := slices.Sorted(maps.Keys(values))
	check := map[string]value{}
	for _, key := range keys {
		check[key] = values[key][0]
	}
	file := func(check map[string]value, autoreload bool, round int) (text string, fails bool) {
		f.DirectorKeys = fmt.Sprintf("autoreload = %v # %d", autoreload, round)
		text = "[check]\n"
		for _, key := range keys {
			text, fails = text+key+" = "+check[key].text+"\n", fails || check[key].fails
		}
		return text + "[[virtual]]\nname = \"web\"\naddress = \"192.168.0.105:80\"\nreal = [{ " + farm.Real1 + " }, { " + farm.Real2 + " }]\n", fails
	}
	ways := []func(){
		func() { f.Try("apply") },
		func() {
			f.Try("apply", "--confirm", "1h")
			f.Try("confirm")
		},
		func() { f.Proc.Signal(syscall.SIGHUP) },
		func() { farm.TryOn(t, f.Host, "reload-process", strconv.Itoa(f.Proc.PID())) },
		func() {}, // autoreload
	}
	text, _ := file(check, false, 0)
	f.StartReady(text)
	load := f.Client.Load("http://192.168.0.105/", lab.Every(100*time.Millisecond))
	r, refusals := rand.New(rand.NewPCG(39, 1)), 0
	const rounds = 40
	for round := range rounds {
		way := round * len(ways) / rounds
		autoreload := way == len(ways)-1
		if autoreload && (round-1)*len(ways)/rounds != way {
			text, _ = file(check, true, -1)
			f.Reload(text)
		}
		next := maps.Clone(check)
		for range 3 {
			key := keys[r.IntN(len(keys))]
			next[key] = values[key][r.IntN(len(values[key]))]
		}
		text, fails := file(next, autoreload, round)
		before := f.Status().Config.Reloads
		f.Write(text)
		ways[way]()
		f.Await("the file is read", func(s status.Status) bool { return !maps.Equal(s.Config.Reloads, before) })
		if c := f.Status().Config; fails != strings.Contains(c.Error, "would lose all its working real servers") || !fails && c.Error != "" {
			t.Fatalf("round %d: fails = %v, but the error is %q:\n%s", round, fails, c.Error, text)
		}
		if fails {
			refusals++
		} else {
			check = next
		}
		time.Sleep(3 * time.Second)
	}
	if refusals < rounds/4 || refusals > rounds*3/4 {
		t.Errorf("%d of %d files were refused, which tests too little", refusals, rounds)
	}
	scenario.NoneFailed(t, load.Stop())
}

// TestTypoInCheck runs plan, probe, apply and a trial with a file that has a wrong path in its check.
func TestTypoInCheck(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	good := farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2)
	f.StartReady(good)
	f.Write(withTypo(good))
	commandSays(f, "plan -c "+f.Config(), 1, "web -> 192.168.0.102:80: changed check http /ldirectr.html: down", "would lose all")
	commandSays(f, "probe web", 0, "the file on disk differs", "= up")
	commandSays(f, "apply", 1, f.Config()+":", "192.168.0.101:80 and 1 more: status 404", "--force")
	commandSays(f, "status", 2, "would lose all")

	commandSays(f, "apply --force --confirm 1h", 0, "not confirmed yet")
	lab.Within(t, 5*time.Second, "the trial ends by itself", func() bool { return f.Status().Config.Trial == nil })
	commandSays(f, "confirm", 1, "the unconfirmed configuration failed: web: no real server is up")
	f.AwaitState("web", "192.168.0.101:80", "up")
	f.AwaitState("web", "192.168.0.102:80", "up")

	t.Log("a check that hangs, in a file that doesn't change it")
	slow := strings.Replace(good, `timeout = "500ms"`, `timeout = "1m"`, 1)
	f.Write(slow)
	commandSays(f, "plan -c "+f.Config(), 0, "changed check http /ldirector.html: up")
	commandSays(f, "apply", 0)
	for _, w := range webs {
		w.Hang(farm.TestPage)
	}
	f.Write(strings.Replace(slow, `"rr"`, `"wrr"`, 1))
	began := time.Now()
	if commandSays(f, "apply", 0); time.Since(began) > time.Second {
		t.Errorf("an unchanged check delayed the reload by %v", time.Since(began))
	}
	f.Write(strings.Replace(slow, `"1m"`, `"2m"`, 1))
	commandSays(f, "apply", 1, "no result within 15s")

	t.Log("a stop doesn't wait for a rehearsal")
	f.Proc.Signal(syscall.SIGHUP)
	time.Sleep(time.Second)
	f.Proc.Signal(syscall.SIGTERM)
	if err := f.Proc.Wait(2 * time.Second); err != nil {
		t.Error(err)
	}
}

// TestTrialEndsWhenClientsFail has a mistake that no check sees, and a virtual service that was down before.
func TestTrialEndsWhenClientsFail(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	const down = "[[virtual]]\naddress = \"192.168.0.105:81\"\nreal = [{ " + farm.Real1 + " }]\n"
	f.StartReady(farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2) + down)
	load := f.Client.Load("http://192.168.0.105/", lab.Every(100*time.Millisecond))
	f.Write(farm.WebFile(`scheduler = "wrr"`, farm.Real1, farm.Real2) + down)
	commandSays(f, "apply --confirm 1h", 0)
	time.Sleep(time.Minute)
	commandSays(f, "confirm", 0)
	scenario.NoneFailed(t, load.Stop())

	t.Log("a service that the file switches off is no failure")
	f.Write(farm.WebFile("", farm.Real1+"\nweight = 0") + down)
	commandSays(f, "apply --confirm 1h", 0)
	time.Sleep(10 * time.Second)
	commandSays(f, "rollback", 0)
	f.AwaitState("web", "192.168.0.102:80", "up")

	f.Write(farm.WebFile(`forward = "nat"`, farm.Real1, farm.Real2) + down)
	commandSays(f, "apply --confirm 1h", 0)
	f.Proc.Kill()
	f.LaunchReady()
	load = f.Client.Load("http://192.168.0.105/", lab.Every(100*time.Millisecond))
	lab.Within(t, time.Minute, "the trial ends by itself", func() bool { return f.Status().Config.Trial == nil })
	commandSays(f, "confirm", 1, "clients of web fail")
	// One of them may need a new route first, as in TestRouteOfAnotherMethod.
	if !load.WaitFor(func(r lab.Report) bool { return len(r.Servers) == 2 }, 20*time.Second) {
		t.Errorf("not both real servers serve again: %v", load.Stop())
	}
}

func TestRehearsalOnAllDirectors(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll("")
	one, two := c.Directors[0], c.Directors[1]
	apply := func(text string, want int, words string, flags ...string) {
		t.Helper()
		one.Write(text)
		out, code := one.Try(append([]string{"apply", "--all"}, flags...)...)
		if code != want || !strings.Contains(out, words) {
			t.Fatalf("apply --all %v: exit %d, want %d and %q:\n%s", flags, code, want, words, out)
		}
	}
	load := c.Client.Load("http://192.168.0.105/", lab.Every(100*time.Millisecond))
	good := c.File(0, "")
	apply(withTypo(good), 1, "status 404", "--confirm", "5m")
	apply(good+"[http]\nlisten = \":9118\"\n", 0, "not changed on the other directors, because each has its own: [http] listen")
	time.Sleep(5 * time.Second)
	scenario.NoneFailed(t, load.Stop())

	apply(withTypo(good), 0, "not confirmed yet", "--force", "--confirm", "1h")
	lab.Within(t, 8*time.Second, "both end the trial", func() bool { return one.Status().Config.Trial == nil && two.Status().Config.Trial == nil })
	for _, l := range c.Directors {
		if text, _ := os.ReadFile(l.Config()); strings.Contains(string(text), "ldirectr") {
			t.Errorf("%s has kept the file", l.Name)
		}
	}
}
