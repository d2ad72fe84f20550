package reload

import (
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestBadFile refuses a wrong file at the start and at a reload, names every
// error, and goes on with the running one.
func TestBadFile(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	good := farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2)
	bad := farm.WebFile("sheduler = \"rr\"", farm.Real1+"\n wieght = 1", farm.Real2)

	f.Write(bad)
	out, code := f.Try("director", "-c", f.Config())
	for _, want := range []string{
		`unknown key "sheduler"; did you mean "scheduler"?`, `unknown key "wieght"; did you mean "weight"?`, f.Config() + ":",
	} {
		if code != 1 || !strings.Contains(out, want) {
			t.Errorf("start with a bad file: exit %d, output lacks %q:\n%s", code, want, out)
		}
	}
	if f.Table() != "" {
		t.Errorf("a bad file programmed the kernel:\n%s", f.Table())
	}

	f.StartReady(good)
	f.AwaitTable(scenario.RealLine(scenario.Web1, 1), scenario.RealLine(scenario.Web2, 1))
	load := f.Client.Load("http://192.168.0.105/")
	before := f.Table()
	f.HangUp(bad)
	f.Await("the reload is refused", func(s status.Status) bool {
		return s.Config.Reloads["refused"] == 1 && strings.Contains(s.Config.Error, "sheduler")
	})
	if f.Table() != before {
		t.Error("a refused reload changed the table")
	}
	metrics := f.Host.Run("curl", "-sf", "http://127.0.0.1:9117/metrics")
	if !strings.Contains(metrics, "ipvsd_reload_total{result=\"refused\"} 1\n") {
		t.Error("no metric of the refused reload")
	}
	f.Reload(good)
	if s := f.Status(); s.Config.Error != "" {
		t.Errorf("after a good reload the error stays: %s", s.Config.Error)
	}
	scenario.NoneFailed(t, load.Stop())
}

// TestCommands runs what tells and changes nothing: plan, status, probe and the
// HTTP end points, with their exit statuses.
func TestCommands(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	file := farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2)
	f.Write(file)
	plan := func() (string, int) { return f.Try("plan", "-c", f.Config()) }

	if out, code := farm.TryOn(t, f.Host, "config", "check", "-c", f.Config()); code != 0 {
		t.Errorf("config check: exit %d\n%s", code, out)
	}
	out, code := plan()
	if want := "-A -t 192.168.0.105:80 -s rr\n-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 0\n"; code != 2 || !strings.HasPrefix(out, want) {
		t.Errorf("plan before the start: exit %d\n%s", code, out)
	}
	if f.Table() != "" {
		t.Error("plan changed the kernel")
	}
	scenario.Says(t, f.WantExit(1, "status"), "no director is running")

	f.LaunchReady()
	if out, code := plan(); code != 0 {
		t.Errorf("plan with nothing to do: exit %d\n%s", code, out)
	}
	f.Host.Run("ipvsadm", "-e", "-t", "192.168.0.105:80", "-r", "192.168.0.101:80", "-g", "-w", "1")
	f.AwaitTable(scenario.RealLine(scenario.Web1, 1), scenario.RealLine(scenario.Web2, 1))
	scenario.Says(t, f.WantExit(0, "status"), "192.168.0.101:80")
	if out, code := farm.TryOn(t, f.Host, "probe", "web", "-c", f.Config()); code != 0 || !strings.Contains(out, "GET /ldirector.html HTTP/1.1") || !strings.Contains(out, "Test Page") {
		t.Errorf("probe, all healthy: exit %d\n%s", code, out)
	}

	webs[0].Page(farm.TestPage, 200, "broken")
	f.AwaitState("web", "192.168.0.101:80", status.StateDown)
	scenario.Says(t, f.WantExit(2, "status"), `body lacks "Test Page"`)
	if out, code := farm.TryOn(t, f.Host, "probe", "web", "192.168.0.101", "-c", f.Config()); code != 2 || !strings.Contains(out, "broken") {
		t.Errorf("probe of a broken page: exit %d\n%s", code, out)
	}

	// The same by the running director, which says what it doesn't have.
	scenario.Says(t, f.WantExit(2, "probe", "web", "192.168.0.101"), "broken")
	scenario.Says(t, f.WantExit(0, "probe", "web", "192.168.0.102"), "Test Page")
	scenario.Says(t, f.WantExit(1, "probe", "web", "192.168.0.99"), "there are 192.168.0.101:80 (web)")

	// What a changed file would do, with the connections that it disturbs.
	f.Nodes[1].Echo("tcp", ":7", "web2")
	echo := "\n[[virtual]]\nname = \"echo\"\naddress = \"192.168.0.105:7\"\n[virtual.check]\ntype = \"connect\"\n[[virtual.real]]\n" + farm.Real2 + "\n"
	f.Reload(file + echo)
	f.AwaitState("echo", "192.168.0.102:7", status.StateUp)
	hold := f.Client.Hold("tcp", "192.168.0.105:7")
	f.DirectorKeys = `removal_grace = "0s"`
	f.Write(file)
	out, code = f.Try("plan", "-c", f.Config(), "--json")
	var p struct {
		Steps []struct {
			Step string
			Cuts int
		}
	}
	if err := json.Unmarshal([]byte(out), &p); err != nil || code != 2 || len(p.Steps) != 1 || p.Steps[0].Step != "-D -t 192.168.0.105:7" || p.Steps[0].Cuts != 1 {
		t.Errorf("plan --json of a removal: exit %d, %v\n%s", code, err, out)
	}
	if r := hold.Stop(); r.Broken != nil {
		t.Errorf("plan broke a connection: %v", r)
	}

	for path, want := range map[string]string{
		"/healthz": "ok", "/readyz": "", "/active": "", "/api/v1/status": `"name":"web"`,
		"/metrics": `ipvsd_real_server_up{virtual="web",real="192.168.0.101:80"} 0`,
	} {
		if got, err := f.Host.Try("curl", "-sf", "http://127.0.0.1:9117"+path); err != nil || !strings.Contains(got, want) {
			t.Errorf("%s: %v, want %q in\n%.300s", path, err, want, got)
		}
	}
}

// TestSecondDirector refuses to run two directors on one machine.
func TestSecondDirector(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.StartReady(farm.WebFile(`scheduler = "rr"`, farm.Real1))
	out, code := f.Try("director", "-c", f.Config())
	if code != 1 || !strings.Contains(out, "another ipvsd director is running") {
		t.Errorf("exit %d\n%s", code, out)
	}
}

// TestPermission runs the director without the right to change the table.
func TestPermission(t *testing.T) {
	f := farm.New(t, 1)
	f.Write(farm.WebFile(`scheduler = "rr"`, farm.Real1))
	out, err := f.Host.Try("setpriv", "--bounding-set", "-net_admin", "--inh-caps", "-net_admin",
		farm.Binary(), "director", "-c", f.Config(), "--socket", f.Socket())
	if code := farm.ExitStatus(t, err); code != 1 || !strings.Contains(out, "CAP_NET_ADMIN") {
		t.Errorf("exit %d\n%s", code, out)
	}
}

// TestSysctl leaves the kernel's settings alone where the file says so, and
// tells what it would have set.
func TestSysctl(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.Host.SetSysctl("net.ipv4.vs.expire_nodest_conn", "0")
	f.StartReady("[sysctl]\nmanage = false\n" + farm.WebFile(`scheduler = "rr"`, farm.Real1))
	if got := f.Host.Sysctl("net.ipv4.vs.expire_nodest_conn"); got != "0" {
		t.Errorf("expire_nodest_conn is %s", got)
	}
	if !strings.Contains(f.Proc.Output(), "key=net.ipv4.vs.expire_nodest_conn old=0 new=1") {
		t.Error("the log doesn't say what is missing")
	}
	f.Reload(farm.WebFile(`scheduler = "rr"`, farm.Real1))
	lab.Eventually(t, "set after the reload", func() bool {
		return f.Host.Sysctl("net.ipv4.vs.expire_nodest_conn") == "1"
	})
}

// TestStuckTarget has one real server that accepts and never answers: the others
// are checked in time, and it is out with its reason.
func TestStuckTarget(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	f.StartReady(farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2))
	webs[0].Hang(farm.TestPage)
	f.AwaitState("web", "192.168.0.101:80", status.StateDown)
	if r := farm.FindReal(f.Status(), "web", "192.168.0.101:80"); !strings.Contains(r.Reason, "timeout after 500ms") {
		t.Errorf("reason %q", r.Reason)
	}
	before := webs[1].Count(farm.TestPage)
	time.Sleep(3 * time.Second)
	if n := webs[1].Count(farm.TestPage) - before; n < 5 || n > 8 {
		t.Errorf("the other server was checked %d times in 3 s, want 6", n)
	}
}

// TestSchedulerMissing asks for a scheduler that this kernel lacks: that virtual
// service fails loudly, and the others are programmed.
func TestSchedulerMissing(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.Start(farm.WebFile(`scheduler = "rr"`, farm.Real1) + "\n[[virtual]]\nname = \"odd\"\naddress = \"192.168.0.105:81\"\nscheduler = \"twos\"\n[[virtual.real]]\n" + farm.Real1 + "\n")
	f.AwaitTable("-A -t 192.168.0.105:80 -s rr", "-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 1")
	s := f.Status()
	if s.Ready || !strings.Contains(s.Kernel.Error, "-A -t 192.168.0.105:81 -s twos") || !strings.Contains(s.Kernel.Error, "no such scheduler") {
		t.Errorf("ready %v, kernel error %q", s.Ready, s.Kernel.Error)
	}
	scenario.Says(t, f.WantExit(2, "status"), "twos")
}

// TestMissingFiles starts a director after a "reboot" without the program of its checks
// and hooks: clients are served, and the fault is visible. A reload is refused until the
// program is back.
func TestMissingFiles(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	program := f.Path("program")
	f.Write(fmt.Sprintf(`
[hooks]
virtual_down = %q
[[virtual]]
name = "web"
address = "192.168.0.105:80"
check = { type = "external", command = %q, interval = "500ms", timeout = "500ms" }
real = [{ address = "192.168.0.101" }, { address = "192.168.0.102" }]
`, program, program))
	f.Launch()
	f.AwaitTable(scenario.RealLine(scenario.Web1, 1), scenario.RealLine(scenario.Web2, 1))
	lab.Eventually(t, "a client is served", func() bool {
		_, err := f.Client.Get("http://192.168.0.105/", time.Second)
		return err == nil
	})
	load := f.Client.Load("http://192.168.0.105/")
	if s := f.Status(); strings.Count(s.Config.Error, "no file "+program) != 2 || !s.Virtuals[0].Up {
		t.Errorf("errors %q, up %v", s.Config.Error, s.Virtuals[0].Up)
	}
	if out, code := farm.TryOn(t, f.Host, "doctor", "-c", f.Config()); code != 2 || !strings.Contains(out, "no file "+program) {
		t.Errorf("doctor: exit %d\n%s", code, out)
	}
	f.Proc.Signal(syscall.SIGHUP)
	f.Await("a reload is refused", func(s status.Status) bool { return s.Config.Reloads["refused"] == 1 })

	farm.WriteFile(t, program, "#!/bin/sh\n", 0o755)
	f.Await("the checks run", func(s status.Status) bool { return s.Ready })
	f.Proc.Signal(syscall.SIGHUP)
	f.Await("a reload works", func(s status.Status) bool { return s.Config.Error == "" })
	scenario.NoneFailed(t, load.Stop())
}
