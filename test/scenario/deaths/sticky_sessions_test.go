package deaths

import (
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

const expireTemplate = "net.ipv4.vs.expire_quiescent_template"

// stickyFarm has three web servers with default checks. Two users have a session on each.
type stickyFarm struct {
	*farm.Farm
	users *scenario.StickyUsers
	file  string
}

func newStickyFarm(t *testing.T) stickyFarm {
	f, _ := farm.NewDR(t, 2)
	third := f.Net.Host("web3", scenario.Web3+"/24")
	farm.SetUpNodeByHand(third, farm.VIP4)
	f.Nodes, f.Webs = append(f.Nodes, third), append(f.Webs, third.Web(":80", third.Name))
	file := `[[virtual]]
		name = "web"
		address = "192.168.0.105:80"
		scheduler = "rr"
		persistence = "10m"
		real = ["192.168.0.101", "192.168.0.102", "192.168.0.104"]`
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	f.StartReady(file)
	users := scenario.NewStickyUsers(f.Network, 6)
	time.Sleep(35 * time.Second) // a new director has fewer test connections
	users.Settle()
	return stickyFarm{f, users, file}
}

func (f stickyFarm) first() status.Real { return farm.FindReal(f.Status(), "web", scenario.Web1+":80") }

// drainBesideDeath drains the first server, and kills the third.
func (f stickyFarm) drainBesideDeath() {
	f.T.Helper()
	f.WantExit(0, "drain", scenario.Web1)
	f.Webs[2].Close()
	f.users.Browse(defaultInterval + 2*time.Second)
	f.wantShields("after the death", scenario.Web1+":80")
}

func (f stickyFarm) wantShields(when, want string) {
	f.T.Helper()
	if got := scenario.Shielded(f.Host); got != want {
		f.T.Errorf("%s: shields on %q, want %q", when, got, want)
	}
}

func TestDrainKeepsSessions(t *testing.T) {
	f := newStickyFarm(t)
	waiting := f.Host.Start(f.Argv("drain", scenario.Web1, "--wait", "--deadline", "1m")...)
	f.users.Browse(25 * time.Second)
	f.users.WantLeft("in the first half of the deadline")
	for range 3 {
		if got, _ := f.Client.Get("http://"+farm.VIP4+"/", time.Second); got == "" || strings.Contains(got, "web1") {
			t.Errorf("a new user reaches %q", got)
		}
	}
	if r := f.first(); r.State != status.StateDraining || r.Sessions != 2 || r.SessionsUntil == nil {
		t.Errorf("want a drain that waits for two sessions: %+v", r)
	}
	scenario.Says(t, waiting.Output(), "2 sticky sessions until")
	scenario.Says(t, f.WantExit(0, "explain", scenario.Web1), "keeps 2 sticky sessions until")
	scenario.Shows(t, scenario.ScrapeMetrics(f.Director), `ipvsd_real_server_sticky_sessions\{.*192.168.0.101.*\} 2`)

	f.users.Browse(10 * time.Second)
	f.users.WantLeft("in the second half", "web1")
	if err := waiting.Wait(20 * time.Second); err != nil {
		t.Errorf("drain --wait: %v\n%s", err, waiting.Output())
	}
	if got := f.Host.Sysctl(expireTemplate); got != "2" {
		t.Errorf("%s rests at %s, want 2", expireTemplate, got)
	}
}

// CI runs this on the newest kernel, too.
func TestShieldKeepsSessions(t *testing.T) {
	f := newStickyFarm(t)
	f.drainBesideDeath()
	f.users.WantLeft("after the death", "web3")
	if r := f.first(); r.Weight != 0 {
		t.Errorf("the status has weight %d, want 0", r.Weight)
	}
	scenario.Shows(t, scenario.ScrapeMetrics(f.Director), `ipvsd_real_server_weight\{.*192.168.0.101.*\} 0`)
	if out := f.WantExit(0, "plan", "-c", f.Config()); strings.Contains(out, scenario.Web1) {
		t.Errorf("plan wants to change the shielded server:\n%s", out)
	}
	for i := range 4 {
		newcomer := f.Net.Host(fmt.Sprint("newcomer", i), fmt.Sprintf("192.168.0.%d/24", 40+i))
		if got, _ := newcomer.Get("http://"+farm.VIP4+"/", time.Second); strings.TrimSpace(got) != "web2" {
			t.Errorf("new user %d reaches %q, want web2", i, got)
		}
	}
	f.WantExit(0, "enable", scenario.Web1, "--wait")
	f.users.WantLeft("after enable", "web3")
	f.wantShields("after enable", "")
}

func TestNoShieldOutlivesTheDirector(t *testing.T) {
	f := newStickyFarm(t)
	f.drainBesideDeath()
	f.Stop()
	scenario.Says(t, f.Table(), scenario.RealLine(scenario.Web1, 0))
	f.users.WantLeft("after a stop", "web3")

	f.StartReady(f.file)
	lab.Eventually(t, "the shield is back", func() bool { return scenario.Shielded(f.Host) != "" })
	f.users.WantLeft("after a restart", "web3")

	f.Proc.Kill()
	scenario.StartNamed(t, f.Host, "ldirectord") // so clean leaves the table
	f.WantExit(0, "clean", "--state-dir", f.StateDir())
	scenario.Says(t, f.Table(), scenario.RealLine(scenario.Web1, 0))
}

// The dead server's users have not clicked yet when the daemon ends. Without a shield, they can only move with the drained server's.
func TestStopStrandsNobody(t *testing.T) {
	f := newStickyFarm(t)
	f.WantExit(0, "drain", scenario.Web1)
	f.Webs[2].Close()
	awaitShield := func() {
		lab.Eventually(t, "the drained server has a shield", func() bool { return scenario.Shielded(f.Host) != "" })
	}
	awaitShield()

	f.StopWith(syscall.SIGUSR2, 10*time.Second)
	for i, home := range f.users.Homes {
		if home != "web1" {
			continue
		}
		if got, _ := f.users.Hosts[i].Get("http://"+farm.VIP4+"/", time.Second); strings.TrimSpace(got) != home {
			t.Errorf("during a restart, a user of the drained server reaches %q", got)
		}
	}
	f.StartReady(f.file)
	awaitShield()

	f.Stop()
	f.wantShields("after a stop", "")
	f.users.WantLeft("after a stop", "web1", "web3")
}

func TestSessionsLeaveOnlyAfterALongerFailure(t *testing.T) {
	f := newStickyFarm(t)
	afterCheck := func() {
		checks := f.first().Check.Good
		lab.Within(t, 2*defaultInterval, "the next check passes", func() bool { return f.first().Check.Good > checks })
		f.users.Browse(time.Second)
	}
	afterCheck()
	f.Webs[0].Close()
	f.users.Browse(1500 * time.Millisecond)
	f.Webs[0].Reopen()
	f.users.Browse(35 * time.Second)
	f.users.WantLeft("after a short restart")

	afterCheck()
	f.Webs[0].Close()
	f.users.Browse(5 * time.Second)
	f.users.WantLeft("before the next scheduled check", "web1")
}

// Without the fallback flag, mh would refuse the new users of a server with weight 0.
func TestStickyDrainRefusesNobody(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	f.StartReady(scenario.PairFile("scheduler = \"mh\"\npersistence = \"10m\"", false))
	users := scenario.NewStickyUsers(f.Network, 16)
	newcomers := users.Hosts[8:]
	users.Hosts = users.Hosts[:8]
	users.Settle()
	f.WantExit(0, "drain", scenario.Web1)
	users.WantLeft("during the drain")
	f.WantExit(0, "plan", "-c", f.Config())
	for _, h := range newcomers {
		if got, err := h.Get("http://"+farm.VIP4+"/", time.Second); strings.TrimSpace(got) != "web2" {
			t.Errorf("%s reaches %q, want web2; error: %v", h.Name, got, err)
		}
	}
}

// lblc would send all new users through a shield.
func TestDrainBesideDeathWithLBLC(t *testing.T) {
	f := newStickyFarm(t)
	f.WantExit(0, "drain", scenario.Web1)
	f.Reload(strings.Replace(f.file, `"rr"`, `"lblc"`, 1))
	f.users.WantLeft("during the drain")
	f.Webs[2].Close()
	f.users.Browse(defaultInterval + 2*time.Second)
	f.wantShields("after the death", "")
	f.users.WantLeft("after the death", "web1", "web3")
}

func TestSysctlRestsWhenItIsNoLongerManaged(t *testing.T) {
	f := newStickyFarm(t)
	f.WantExit(0, "drain", scenario.Web1)
	f.Reload(f.file + "\n[sysctl]\nmanage = false\n")
	f.Webs[2].Close()
	f.users.Browse(defaultInterval + 2*time.Second)
	f.users.WantLeft("after a death", "web1", "web3")
}
