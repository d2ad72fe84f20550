package checks

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// poolFarm is a farm with three web servers behind direct routing, and the
// director itself as the fallback.
func poolFarm(t *testing.T) (*farm.Farm, []*lab.Web) {
	t.Helper()
	f, webs := farm.NewDR(t, 3)
	f.Nodes[2].DelAddr("eth0", "192.168.0.103/24") // the director's own
	f.Nodes[2].AddAddr("eth0", "192.168.0.104/24")
	f.Host.Web(":80", "sorry")
	return f, webs
}

const rs3 = `address = "192.168.0.104"`

// TestFallbackIsARealServer: as with keepalived's sorry_server, it serves although its check fails.
func TestFallbackIsARealServer(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	f.StartReady(farm.WebFile("scheduler = \"rr\"\nfallback = { "+farm.Real2+" }", farm.Real1, farm.Real2))
	load := f.Client.Load("http://192.168.0.105/", lab.Every(100*time.Millisecond))
	only := func(server string, fallback bool) {
		t.Helper()
		time.Sleep(5 * time.Second)
		from := time.Now()
		time.Sleep(2 * time.Second)
		r, v := load.Between(from, time.Now()), f.Status().Virtuals[0]
		if len(r.Servers) != 1 || r.Servers[server].Count == 0 || v.Fallback != fallback || v.Up == fallback || len(v.Reals) != 2 {
			t.Fatalf("want only %s, and fallback %v: %v%+v", server, fallback, r, v)
		}
	}
	scenario.FailChecks(webs...)
	only("web2", true)
	commandSays(f, "status", 2, "fallback")
	scenario.PassChecks(webs[0])
	only("web1", false)
	scenario.FailChecks(webs[0])
	only("web2", true)
	scenario.NoneFailed(t, load.Stop())
	commandSays(f, "disable 192.168.0.102", 0, "new clients are refused")
}

// share says how many of the answers since a moment came from a server.
func share(l *lab.Load, since time.Time, server string) float64 {
	r := l.Between(since, time.Now())
	return float64(r.Servers[server].Count) / float64(max(r.OK, 1))
}

// only waits until for half a second all answers came from these servers.
func only(t *testing.T, l *lab.Load, servers ...string) {
	t.Helper()
	lab.Eventually(t, "only "+strings.Join(servers, " and ")+" answer", func() bool {
		time.Sleep(500 * time.Millisecond)
		r := l.Between(time.Now().Add(-500*time.Millisecond), time.Now())
		n := 0
		for _, s := range servers {
			if r.Servers[s].Count == 0 {
				return false
			}
			n += r.Servers[s].Count
		}
		return n == r.OK
	})
}

// TestPoolTiers takes the first tier away one by one: the backup comes in when
// nobody else is left, and leaves when one is back.
func TestPoolTiers(t *testing.T) {
	f, webs := poolFarm(t)
	f.StartReady(farm.WebFile("scheduler = \"wrr\"\n"+scenario.SorryKey, farm.Real1, farm.Real2, rs3+"\ntier = 2"))
	load := f.Client.Load("http://192.168.0.105/")
	only(t, load, "web1", "web2")
	scenario.FailChecks(webs[0])
	only(t, load, "web2")
	scenario.FailChecks(webs[1])
	only(t, load, "web3")
	scenario.PassChecks(webs[0])
	only(t, load, "web1")
	f.AwaitTable(scenario.RealLine(scenario.Web3, 0))
	if why := farm.FindReal(f.Status(), "web", scenario.Web3+":80").WeightReason; why != "backup, not needed: earlier tiers have 1 up" {
		t.Errorf("why: %q", why)
	}
	scenario.NoneFailed(t, load.Stop())
}

// TestPoolMinUp leaves fewer up than min_up asks for: the fallback takes over
// from them, and gives the traffic back.
func TestPoolMinUp(t *testing.T) {
	f, webs := poolFarm(t)
	f.StartReady(farm.WebFile("scheduler = \"wrr\"\nmin_up = 2\n"+scenario.SorryKey, farm.Real1, farm.Real2, rs3))
	load := f.Client.Load("http://192.168.0.105/")
	only(t, load, "web1", "web2", "web3")
	scenario.FailChecks(webs[0])
	only(t, load, "web2", "web3")
	scenario.FailChecks(webs[1])
	only(t, load, "sorry")
	f.AwaitTable(scenario.SorryLine, scenario.RealLine(scenario.Web3, 0))
	scenario.PassChecks(webs[0])
	only(t, load, "web1", "web3")
	f.AwaitTable("!" + scenario.SorryLine)
	scenario.NoneFailed(t, load.Stop())
}

// TestPoolFailOpen overloads all web servers, as far as their checks can tell:
// nobody is taken out, until one refuses connections and until hold is over.
func TestPoolFailOpen(t *testing.T) {
	f, webs := poolFarm(t)
	f.StartReady(farm.WebFile("scheduler = \"wrr\"\nfail_open = { percent = 50, within = \"5s\", hold = \"12s\" }\n"+scenario.SorryKey, farm.Real1, farm.Real2, rs3))
	load := f.Client.Load("http://192.168.0.105/")
	only(t, load, "web1", "web2", "web3")
	scenario.FailChecks(webs...)
	f.Await("fail-open", func(s status.Status) bool { return strings.Contains(s.Virtuals[0].FailOpen, "3 of 3") })
	only(t, load, "web1", "web2", "web3")
	f.AwaitTable(scenario.RealLine(scenario.Web1, 1), scenario.RealLine(scenario.Web2, 1), scenario.RealLine(scenario.Web3, 1), "!"+scenario.SorryLine)
	if m := f.Host.Run("curl", "-s", "http://127.0.0.1:9117/metrics"); !strings.Contains(m, "ipvsd_virtual_fail_open{virtual=\"web\"} 1") {
		t.Error("no metric says so")
	}
	scenario.PassChecks(webs[:2]...)
	f.Await("fail-open is over", func(s status.Status) bool { return s.Virtuals[0].FailOpen == "" })
	f.AwaitTable(scenario.RealLine(scenario.Web1, 1), scenario.RealLine(scenario.Web2, 1), scenario.RealLine(scenario.Web3, 0))
	scenario.NoneFailed(t, load.Report())

	// Again, and for good: at last the fallback has the traffic.
	scenario.PassChecks(webs...)
	f.AwaitTable(scenario.RealLine(scenario.Web3, 1))
	scenario.FailChecks(webs...)
	f.Await("fail-open again", func(s status.Status) bool { return s.Virtuals[0].FailOpen != "" })
	before := load.Report()
	webs[2].Close()
	f.AwaitTable(scenario.RealLine(scenario.Web1, 1), scenario.RealLine(scenario.Web2, 1), scenario.RealLine(scenario.Web3, 0))
	webs[2].Reopen()
	f.AwaitTable(scenario.RealLine(scenario.Web1, 0), scenario.RealLine(scenario.Web2, 0), scenario.RealLine(scenario.Web3, 0), scenario.SorryLine)
	only(t, load, "sorry")
	r := load.Stop()
	if len(r.Failed) > 0 {
		t.Logf("while web3 refused connections and wasn't out yet: %d requests failed, %d before", len(r.Failed), len(before.Failed))
	}
	for _, x := range r.Failed {
		if !strings.Contains(x.Err.Error(), "refused") && !strings.Contains(x.Err.Error(), "reset") && !strings.Contains(x.Err.Error(), "EOF") {
			t.Errorf("failed: %+v", x)
		}
	}
}

// TestPoolSlowStart brings a web server back: its part of the traffic grows.
func TestPoolSlowStart(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	f.StartReady(farm.WebFile("scheduler = \"wrr\"\nslow_start = \"10s\"\n", farm.Real1, farm.Real2))
	f.AwaitTable(scenario.RealLine(scenario.Web1, 100), scenario.RealLine(scenario.Web2, 100))
	load := f.Client.Load("http://192.168.0.105/")
	only(t, load, "web1", "web2")
	scenario.FailChecks(webs[1])
	only(t, load, "web1")
	scenario.PassChecks(webs[1])
	f.AwaitTable(scenario.RealLine(scenario.Web1, 100), scenario.RealLine(scenario.Web2, 20))
	begun := time.Now()
	f.Await("the status says so", func(s status.Status) bool {
		return strings.HasPrefix(farm.FindReal(s, "web", scenario.Web2+":80").WeightReason, "slow start: ")
	})
	f.Reload(farm.WebFile("scheduler = \"wrr\"\nslow_start = \"10s\"\nfallback = { address = \"127.0.0.1\" }\n", farm.Real1, farm.Real2))
	f.AwaitTable(scenario.RealLine(scenario.Web1, 100), scenario.RealLine(scenario.Web2, 60))
	if s := share(load, begun, "web2"); s < 0.05 || s > 0.4 {
		t.Errorf("while it began web2 had %.0f %% of the traffic", 100*s)
	}
	f.AwaitTable(scenario.RealLine(scenario.Web1, 100), scenario.RealLine(scenario.Web2, 100))
	if took := time.Since(begun); took < 5*time.Second {
		t.Errorf("it took %s only, the reload has cut it short", took)
	}
	whole := time.Now()
	time.Sleep(3 * time.Second)
	if s := share(load, whole, "web2"); s < 0.4 || s > 0.6 {
		t.Errorf("in the end web2 had %.0f %% of the traffic", 100*s)
	}
	scenario.NoneFailed(t, load.Stop())
}

// TestPoolPercent shares the traffic as the file says in percent.
func TestPoolPercent(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	f.StartReady(farm.WebFile("scheduler = \"wrr\"\n", farm.Real1+"\nweight = \"75%\"", farm.Real2+"\nweight = \"25%\""))
	f.AwaitTable(scenario.RealLine(scenario.Web1, 75), scenario.RealLine(scenario.Web2, 25))
	load := f.Client.Load("http://192.168.0.105/")
	begun := time.Now()
	time.Sleep(6 * time.Second)
	if s := share(load, begun, "web1"); s < 0.68 || s > 0.82 {
		t.Errorf("web1 had %.0f %% of the traffic", 100*s)
	}
	scenario.NoneFailed(t, load.Stop())
}

// TestPoolAgent lets an agent on a web server set its part of the traffic.
func TestPoolAgent(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	var says atomic.Value
	says.Store("ready")
	scenario.StartAgent(t, f.Nodes[0], func() string { return says.Load().(string) })
	scenario.StartAgent(t, f.Nodes[1], func() string { return "up" })
	f.StartReady(`
[[virtual]]
name = "web"
address = "192.168.0.105:80"
scheduler = "wrr"
[virtual.check]
type = "agent"
port = 9000
interval = "500ms"
timeout = "2s"
[[virtual.real]]
` + farm.Real1 + "\n[[virtual.real]]\n" + farm.Real2 + "\n")
	load := f.Client.Load("http://192.168.0.105/")
	f.AwaitTable(scenario.RealLine(scenario.Web1, 100), scenario.RealLine(scenario.Web2, 100))
	says.Store("up 25%")
	f.AwaitTable(scenario.RealLine(scenario.Web1, 25), scenario.RealLine(scenario.Web2, 100))
	begun := time.Now()
	time.Sleep(5 * time.Second)
	if s := share(load, begun, "web1"); s < 0.13 || s > 0.27 {
		t.Errorf("web1 had %.0f %% of the traffic", 100*s)
	}
	says.Store("drain")
	only(t, load, "web2")
	if r := farm.FindReal(f.Status(), "web", scenario.Web1+":80"); r.State != status.StateUp || r.WeightReason != "from the check: 0 %, of weight 100" {
		t.Errorf("status: %s, %q", r.State, r.WeightReason)
	}
	says.Store("100%")
	only(t, load, "web1", "web2")
	scenario.NoneFailed(t, load.Stop())
}

// TestPoolDamping lets a web server flap: it stays out while its check is good,
// over a reload, too, until it is calm.
func TestPoolDamping(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	file := "scheduler = \"wrr\"\ndamping = { falls = 2, within = \"60s\", calm = \"8s\" }\n"
	f.StartReady(farm.WebFile(file, farm.Real1, farm.Real2))
	load := f.Client.Load("http://192.168.0.105/")
	only(t, load, "web1", "web2")
	for range 3 {
		scenario.FailChecks(webs[0])
		f.AwaitState("web", scenario.Web1+":80", status.StateDown)
		scenario.PassChecks(webs[0])
		f.AwaitState("web", scenario.Web1+":80", status.StateUp)
	}
	calm := time.Now()
	only(t, load, "web2")
	f.Reload(farm.WebFile(file+scenario.SorryKey, farm.Real1, farm.Real2))
	if r := farm.FindReal(f.Status(), "web", scenario.Web1+":80"); !r.Damped || r.State != status.StateUp || r.Weight != 0 {
		t.Errorf("after the reload: %+v", r)
	}
	only(t, load, "web2")
	f.AwaitTable(scenario.RealLine(scenario.Web1, 1))
	if took := time.Since(calm); took < 7*time.Second {
		t.Errorf("back in after %s", took)
	}
	only(t, load, "web1", "web2")
	scenario.NoneFailed(t, load.Stop())
}
