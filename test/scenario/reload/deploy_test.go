package reload

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// checkedPage has the default interval, and a fall that keeps scheduled checks from finding a short fault.
const checkedPage = "scheduler = \"rr\"\ncheck = { type = \"http\", fall = 3 }\n"

// budgetTime is how long the director and ufw limit remember connections to a real server.
const budgetTime = 32 * time.Second

func breakApp(web *lab.Web) { web.Page("/", http.StatusServiceUnavailable, "loading") }
func mendApp(web *lab.Web)  { web.Page("/", http.StatusOK, web.Name) }

// startApp lets a web server answer 503 for a while.
func startApp(web *lab.Web, takes time.Duration) {
	breakApp(web)
	time.AfterFunc(takes, func() { mendApp(web) })
}

func visit(n *farm.Network) *lab.Load {
	return n.Client.Load("http://"+farm.VIP4+"/", lab.Every(200*time.Millisecond))
}

func TestRollingUpdateUnderLimit(t *testing.T) {
	f := scenario.NewLimitedFarm(t, "dr")
	f.StartReady(scenario.PairFile(checkedPage, false))
	time.Sleep(budgetTime)
	load := visit(f.Network)
	for i, server := range []string{scenario.Web1, scenario.Web2} {
		f.Must("drain", server, "--keep", "1", "--wait")
		startApp(f.WebServers[i], 3*time.Second)
		began := time.Now()
		f.Must("enable", server, "--wait")
		if took := time.Since(began); took > 4*time.Second {
			t.Errorf("%s starts in 3 s, and had its weight after %v; want at most 4 s", server, took)
		}
	}
	time.Sleep(budgetTime)
	for range 2 { // with the three scheduled checks, that is all that the limit allows
		f.Must("drain", scenario.Web2)
		f.Must("enable", scenario.Web2, "--wait", "--timeout", "1s")
	}
	scenario.NoneFailed(t, load.Stop())

	time.Sleep(budgetTime)
	load = visit(f.Network)
	f.Must("drain", scenario.Web1, "--keep", "1", "--wait")
	breakApp(f.WebServers[0])
	scenario.Says(t, f.WantExit(1, "enable", scenario.Web1, "--wait", "--timeout", "1s"), "as soon as a new check succeeds", "status 503")
	scenario.Says(t, f.Must("status"), "waits for a new health check", "status 503")
	scenario.Says(t, f.Must("explain", scenario.Web1), "waits for a new health check", "failed: status 503")
	f.WantExit(1, "drain", scenario.Web2, "--keep", "1")
	scenario.NoneFailed(t, load.Stop())
	f.NeverRejected("deploys")
}

// TestCrashAfterDeploy: the checks of a returning server leave the test connections to the passive check.
func TestCrashAfterDeploy(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	f.StartReady(scenario.PairFile(checkedPage, false))
	time.Sleep(budgetTime)
	f.Must("drain", scenario.Web1, "--wait")
	startApp(webs[0], 2*time.Second)
	f.Must("enable", scenario.Web1, "--wait")
	load := f.Client.Load("http://"+farm.VIP4+"/", lab.Every(50*time.Millisecond))
	defer load.Stop()
	time.Sleep(2 * time.Second)
	webs[0].Close()
	lab.Within(t, 2*time.Second, "web1 is suspended", func() bool { return farm.FindReal(f.Status(), "web", scenario.Web1+":80").Weight == 0 })
}

func TestMaintenanceFileOfLdirectordEnds(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	f.Host.Private("/var/lib/ipvsd")
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	dir := t.TempDir()
	f.Launch("-c", f.Save("web.cf", fmt.Sprintf("quiescent=yes\nmaintenancedir=%s\nvirtual=%s:80\n\trequest=\"/\"\n\treceive=\"web\"\n"+
		"\tscheduler=rr\n\treal=%s gate\n\treal=%s gate\n", dir, farm.VIP4, scenario.Web1, scenario.Web2)))
	lab.Eventually(t, "both serve", func() bool { return scenario.AllServe(f) })
	file := dir + "/" + scenario.Web1
	farm.WriteFile(t, file, "", 0o644)
	f.AwaitTable(scenario.RealLine(scenario.Web1, 0))
	for checks := webs[0].Requests(); webs[0].Requests() == checks; { // so that the old verdict would last
		time.Sleep(200 * time.Millisecond)
	}
	load := visit(f.Network)
	startApp(webs[0], 8*time.Second)
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	lab.Within(t, 20*time.Second, "web1 serves", func() bool { return load.Report().Servers["web1"].Count > 0 })
	scenario.NoneFailed(t, load.Stop())
}

// TestReturnSurvivesDirectors restarts the director, and moves the VIP, while a server that was enabled still starts.
func TestReturnSurvivesDirectors(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartServices(scenario.PairFile("scheduler = \"rr\"\ncheck = { type = \"http\", interval = \"5s\", fall = 3 }", false))
	first, second := c.Directors[0], c.Directors[1]
	first.Must("disable", scenario.Web1)
	breakApp(c.Webs[0])
	load := c.Client.Load("http://"+farm.VIP4+"/", lab.Every(200*time.Millisecond), lab.Deadline(3*time.Second))
	enable := first.Host.Start(first.Argv("enable", scenario.Web1)...)
	second.Await("the standby waits, too", func(s status.Status) bool { return farm.FindReal(s, "web", scenario.Web1+":80").Returning })
	first.StopWith(os.Interrupt, 3*time.Second)
	if err := enable.Wait(time.Second); err != nil {
		t.Errorf("enable: %v\n%s", err, enable.Output())
	}
	first.LaunchReady()
	time.Sleep(2 * time.Second)
	scenario.NoneFailed(t, load.Stop())
	mendApp(c.Webs[0])
	for _, d := range c.Directors {
		d.AwaitTable(scenario.RealLine(scenario.Web1, 1))
	}
}

// TestCanceledDrain: the client keeps its server, and its connection.
func TestCanceledDrain(t *testing.T) {
	for _, keys := range []string{`persistence = "5m"`, `scheduler = "dh"`, `exclusive = true`} {
		t.Run(strings.Fields(keys)[0], func(t *testing.T) {
			f, hold, server := holdOnEchoFarm(t, keys)
			f.Must("drain", server)
			time.Sleep(time.Second)
			f.Must("enable", server)
			if got, want := f.Client.Hold("tcp", farm.VIP4+":7").Stop().Server, hold.Report().Server; got != want {
				t.Errorf("the client reaches %s, want %s", got, want)
			}
			scenario.NoneBroken(t, "after the enable", []*lab.Hold{hold})
		})
	}
}

// holdOnEchoFarm returns a farm whose check uses port 80, a connection to its port 7, and the address of that server.
func holdOnEchoFarm(t *testing.T, keys string) (_ *farm.Farm, _ *lab.Hold, server string) {
	f, _ := farm.NewDR(t, 2)
	for _, node := range f.Nodes {
		node.Echo("tcp", ":7", node.Name)
	}
	f.StartReady(strings.Replace(scenario.PairFile(keys+"\ncheck = { type = \"http\", port = 80 }", false), ":80", ":7", 1))
	hold := f.Client.Hold("tcp", farm.VIP4+":7", time.Second)
	return f, hold, map[string]string{"web1": scenario.Web1, "web2": scenario.Web2}[hold.Report().Server]
}

// TestGracefulStopAfterRemoval closes the checked port of a removed server, whose connection stays open.
func TestGracefulStopAfterRemoval(t *testing.T) {
	for keys, keeps := range map[string]bool{`scheduler = "rr"`: true, `persistence = "5m"`: true, `scheduler = "dh"`: false} {
		t.Run(keys, func(t *testing.T) {
			f, hold, server := holdOnEchoFarm(t, keys)
			f.Must("real", "remove", "web", server)
			f.Webs[map[string]int{scenario.Web1: 0, scenario.Web2: 1}[server]].Close()
			time.Sleep(15 * time.Second)
			if got := f.Client.Hold("tcp", farm.VIP4+":7").Stop().Server; got == hold.Report().Server {
				t.Errorf("a new connection reaches %s, which was removed", got)
			}
			if report := hold.Stop(); (report.Broken == nil) != keeps {
				t.Errorf("the old connection: %v; want it kept: %t", report, keeps)
			}
		})
	}
}

func TestKeepKnowsFailingClients(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	f.StartReady(scenario.PairFile(checkedPage, false))
	failing := func(want int) {
		f.Await(fmt.Sprintf("the clients of %d servers fail", want), func(s status.Status) bool {
			return s.Virtuals[0].ClientsFail != nil && len(s.Virtuals[0].ClientsFail.Reals) == want
		})
	}

	scanner := f.Net.Host("scanner", "192.168.0.2/24")
	scenario.DropInput(scanner, "-p", "tcp", "--sport", "80")
	scan := scanner.Load("http://"+farm.VIP4+"/", lab.Every(time.Second), lab.Deadline(500*time.Millisecond))
	failing(2)
	for _, server := range []string{scenario.Web1, scenario.Web2} {
		f.Must("drain", server, "--keep", "1")
		time.Sleep(5 * time.Second)
		f.Must("enable", server, "--wait", "--timeout", "11s")
	}
	scan.Stop()
	time.Sleep(15 * time.Second) // the problem ends 30 s after the last client
	f.Await("no clients fail", func(s status.Status) bool { return s.Virtuals[0].ClientsFail == nil })

	scenario.DropInput(f.Nodes[1], "-d", farm.VIP4, "-p", "tcp")
	load := visit(f.Network)
	defer load.Stop()
	failing(1)
	scenario.Says(t, f.WantExit(1, "drain", scenario.Web1, "--keep", "1"), "the clients of "+scenario.Web2+":80 fail")

	f.Nodes[1].Run("ip", "address", "flush", "to", farm.VIP4)
	f.Await("the server without the VIP is suspended", func(s status.Status) bool {
		return s.Virtuals[0].ClientsFail == nil && s.Virtuals[0].Reals[1].Suspended
	})
	scenario.Says(t, f.WantExit(1, "drain", scenario.Web1, "--keep", "1"), "fewer than 1")
	scenario.Says(t, f.WantExit(1, "drain", scenario.Web1), "the VIP seems to be missing on "+scenario.Web2)
	f.Must("drain", scenario.Web2, "--keep", "1")
}

// TestKeepOnStandbyAfterSlowStart: the active director has seen the server pass, and the standby only fail.
func TestKeepOnStandbyAfterSlowStart(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartServices(scenario.PairFile("check = { type = \"http\", interval = \"2s\", timeout = \"1s\" }", false))
	standby := c.Directors[1]
	standby.Must("disable", scenario.Web1)
	scenario.DropInput(c.Nodes[0], "-s", standby.Host.Addr("4").String(), "-p", "tcp")
	standby.Must("enable", scenario.Web1, "--wait")
	standby.AwaitState("web", scenario.Web1+":80", status.StateDown)
	standby.Must("drain", scenario.Web2, "--keep", "1")
}
