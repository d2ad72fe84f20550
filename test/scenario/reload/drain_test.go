package reload

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestDrain drains, disables and enables real servers under load: no request
// fails, a held connection lives until it ends or the deadline comes, and a
// killed daemon forgets nothing.
func TestDrain(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	for _, h := range f.Nodes {
		h.Echo("tcp", ":7", h.Name)
	}
	maintenance := f.Path("maintenance")
	if err := os.Mkdir(maintenance, 0o755); err != nil {
		t.Fatal(err)
	}
	f.DirectorKeys = `maintenance_dir = "` + maintenance + `"`
	f.StartReady(farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2) + scenario.Echoes)
	f.AwaitTable("-a -t 192.168.0.105:7 -r 192.168.0.101:7 -g -w 1", "-a -t 192.168.0.105:7 -r 192.168.0.102:7 -g -w 1")
	load := f.Client.Load("http://192.168.0.105/", lab.Every(40*time.Millisecond))
	hold := f.Client.Hold("tcp", "192.168.0.105:7")
	n, other := 0, 1
	if hold.Report().Server == "web2" {
		n, other = 1, 0
	}
	machine := []string{"192.168.0.101", "192.168.0.102"}[n]
	const on, off = "-g -w 1", "-g -w 0"
	row := func(port, settings string) string {
		return "-a -t 192.168.0.105:" + port + " -r " + machine + ":" + port + " " + settings
	}
	time.Sleep(500 * time.Millisecond)

	out := f.WantExit(0, "drain", machine, "--reason", "kernel update")
	scenario.Says(t, out, machine+":7 of echo: weight 0, 1 connection left; the drain ends when they have closed",
		machine+":80 of web: weight 0, ", "kernel: -e -t 192.168.0.105:7 -r "+machine+":7 -g -w 0")
	f.AwaitTable(row("7", off))
	f.AwaitState("web", machine+":80", status.StateDrained) // nobody holds that one
	f.AwaitTable(row("7", off), "!"+row("80", off), "!"+row("80", on))
	before := webs[n].Count("/")
	time.Sleep(time.Second)
	if now := webs[n].Count("/"); now != before || webs[other].Count("/") == 0 {
		t.Errorf("the drained server got %d requests", now-before)
	}

	f.Proc.Kill()
	time.Sleep(500 * time.Millisecond)
	f.LaunchReady()
	f.AwaitTable(row("7", off), "!"+row("80", off), "!"+row("80", on))
	s := farm.FindReal(f.Status(), "echo", machine+":7")
	if s.State != status.StateDraining || s.Active != 1 || s.Hold == nil || s.Hold.Reason != "kernel update" {
		t.Errorf("after kill -9: %+v %+v", s, s.Hold)
	}
	metrics := f.Host.Run("curl", "-sf", "http://127.0.0.1:9117/metrics")
	scenario.Says(t, metrics, `ipvsd_real_server_draining{virtual="echo",real="`+machine+`:7"} 1`+"\n", `ipvsd_real_server_disabled{virtual="web",real="`+machine+`:80"} 1`+"\n")
	scenario.Says(t, f.WantExit(0, "status"), "draining", "kernel update")
	if r := hold.Stop(); r.Broken != nil {
		t.Errorf("held connection: %v", r)
	}
	f.AwaitState("echo", machine+":7", status.StateDrained)
	f.AwaitTable("!"+row("7", off), "!"+row("7", on))

	scenario.Says(t, f.WantExit(0, "enable", machine), machine+":80 of web: in service, with weight 1", "kernel: -a -t 192.168.0.105:80 -r "+machine+":80 -g -w 1")
	f.AwaitTable(row("7", on), row("80", on))
	lab.Eventually(t, "it has traffic again", func() bool { return webs[n].Count("/") > before })

	// A deadline cuts what is left.
	hold = f.Client.Hold("tcp", "192.168.0.105:7")
	machine = map[string]string{"web1": "192.168.0.101", "web2": "192.168.0.102"}[hold.Report().Server]
	scenario.Says(t, f.WantExit(0, "drain", machine+":7", "--deadline", "3s", "--wait"), "at the latest",
		"0 of 1 real server drained, 1 active connection left, cut in ", "drained after ")
	f.AwaitState("echo", machine+":7", status.StateDrained)
	f.AwaitTable("!"+row("7", off), row("80", on))
	if s := farm.FindReal(f.Status(), "echo", machine+":7"); s.Hold == nil || s.Hold.Cut != 1 {
		t.Errorf("at the deadline: %+v %+v", s, s.Hold)
	}
	lab.Within(t, 10*time.Second, "the deadline cuts the held connection", func() bool {
		r := hold.Report()
		return r.Broken != nil || r.Silence > time.Second
	})
	f.WantExit(0, "enable", machine+":7")
	f.AwaitTable(row("7", on))

	// --wait only watches a running drain, which would never end without its deadline.
	hold = f.Client.Hold("tcp", "192.168.0.105:7")
	machine = map[string]string{"web1": "192.168.0.101", "web2": "192.168.0.102"}[hold.Report().Server]
	f.WantExit(0, "drain", machine, "--virtual", "echo", "--deadline", "5s", "--reason", "new disk")
	scenario.Says(t, f.WantExit(0, "drain", machine, "--virtual", "echo", "--wait"), "deadline and reason stay", "cut in ", "drained after ")
	if s := farm.FindReal(f.Status(), "echo", machine+":7"); s.Hold == nil || s.Hold.Reason != "new disk" {
		t.Errorf("after --wait: %+v %+v", s, s.Hold)
	}
	f.WantExit(0, "enable", machine+":7")

	// Out at once; the last one is told.
	f.WantExit(0, "disable", "192.168.0.101:7")
	out = f.WantExit(0, "disable", "192.168.0.102:7", "--virtual", "echo")
	scenario.Says(t, out, "warning: echo has no other real server that is up, and no fallback: new clients are refused")
	f.AwaitTable("!-a -t 192.168.0.105:7 -r 192.168.0.101:7 -g -w 1", "!-a -t 192.168.0.105:7 -r 192.168.0.102:7 -g -w 1")
	f.WantExit(0, "enable", "192.168.0.101:7")
	f.WantExit(0, "enable", "192.168.0.102:7")
	scenario.Says(t, f.WantExit(1, "drain", "192.168.0.199"), `no real server "192.168.0.199"; there are 192.168.0.101:80 (web)`)

	// ldirectord's way.
	file := filepath.Join(maintenance, "192.168.0.101:80")
	farm.WriteFile(t, file, "", 0o644)
	f.AwaitTable("-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 0", "-a -t 192.168.0.105:7 -r 192.168.0.101:7 -g -w 1")
	f.AwaitState("web", "192.168.0.101:80", status.StateMaintenance)
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	f.AwaitTable("-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 1")
	scenario.NoneFailed(t, load.Stop())
}

// TestClusterDrain drains on the standby while the active director holds a
// connection to the real server, and kills that director: the other one knows,
// and brings the drain to its end.
func TestClusterDrain(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll(farm.Witnessed)
	const echo1 = "192.168.0.101:7"
	hold := c.Client.Hold("tcp", "192.168.0.105:7")
	time.Sleep(scenario.SyncDelay)
	load := c.Client.Load("http://192.168.0.105/", lab.Every(40*time.Millisecond))
	time.Sleep(300 * time.Millisecond)

	out, code := c.Directors[1].Try("drain", echo1)
	if code != 0 {
		t.Fatalf("drain: exit %d\n%s", code, out)
	}
	scenario.Says(t, out, "director loadb1: has received it", "warning: echo has no other real server that is up")
	awaitHold := func(l *farm.Director, state string, limit time.Duration) {
		t.Helper()
		lab.Within(t, limit, l.Name+": "+echo1+" is "+state, func() bool { return farm.FindReal(l.Status(), "echo", echo1).State == state })
	}
	for _, l := range c.Directors {
		awaitHold(l, status.StateDraining, 2*time.Second)
	}
	if _, err := c.Client.Get("tcp://192.168.0.105:7", 300*time.Millisecond); err == nil {
		t.Error("the draining server gets a new connection")
	}
	scenario.NoneFailed(t, load.Stop())

	c.Directors[0].Proc.Kill()
	lab.Eventually(t, "loadb2 holds the address", c.Directors[1].HoldsVIP)
	time.Sleep(6 * time.Second)
	awaitHold(c.Directors[1], status.StateDraining, time.Second)
	if r := hold.Stop(); r.Broken != nil {
		t.Errorf("held connection: %v", r)
	}
	awaitHold(c.Directors[1], status.StateDrained, 15*time.Second)

	c.Directors[0].Start(c.File(0, farm.Witnessed))
	awaitHold(c.Directors[0], status.StateDrained, 15*time.Second)
	out, code = c.Directors[0].Try("enable", "192.168.0.101")
	if code != 0 {
		t.Errorf("enable: exit %d\n%s", code, out)
	}
	for _, l := range c.Directors {
		awaitHold(l, status.StateUp, 10*time.Second)
	}
	lab.Eventually(t, "the server answers again", func() bool {
		name, err := c.Client.Get("tcp://192.168.0.105:7", time.Second)
		return err == nil && name == "web1"
	})
}
