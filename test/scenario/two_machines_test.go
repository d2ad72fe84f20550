package scenario

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// newTwoMachines builds two machines that are both web server and director, and a
// client. It follows docs/two-servers.md with the example file.
func newTwoMachines(t *testing.T) (*cluster, []*lab.Web) {
	t.Helper()
	f := newFarm(t, 2)
	webs := f.webs()
	f.setup("dr", vip4)
	c := &cluster{farm: f, key: filepath.Join(f.dir, "cluster.key")}
	f.director.Run(os.Getenv(binaryVar), "cluster", "keygen", "-o", c.key)
	for _, h := range f.nodes {
		h.Echo("tcp", ":7", h.Name)
		c.lbs = append(c.lbs, &lb{t: t, host: h, name: h.Name, dir: t.TempDir()})
	}
	c.startWith(c.twoMachinesFile)
	return c, webs
}

// twoMachinesFile is the example file with the lab's addresses and directories,
// and with another virtual service for connections that stay open.
func (c *cluster) twoMachinesFile(i int) string {
	c.t.Helper()
	example, err := os.ReadFile("../../deploy/examples/two-servers.toml")
	if err != nil {
		c.t.Fatal(err)
	}
	file := strings.NewReplacer(
		"192.168.0.103", "192.168.0.101", "192.168.0.104", "192.168.0.102", "/etc/ipvsd/cluster.key", c.key,
		`scheduler = "wlc"`, `scheduler = "rr"`, // so that both answer in a short time, whatever happened before
		"[cluster]\n", fmt.Sprintf("[director]\nstate_dir = %q\n\n[cluster]\nname = %q\nwitnesses = [\"192.168.0.1\"]\n",
			filepath.Join(c.lbs[i].dir, "state"), c.lbs[i].name),
	).Replace(string(example))
	return file + `
[[virtual]]
name = "echo"
address = "192.168.0.105:7"
scheduler = "rr"
check = { type = "connect" }
real = [{ address = "192.168.0.101" }, { address = "192.168.0.102" }]
`
}

// noneFails sends requests for a while. None may fail, and exactly these machines
// answer.
func (c *cluster) noneFails(when string, machines ...string) {
	c.t.Helper()
	load := c.client.Load("http://192.168.0.105/")
	time.Sleep(2 * time.Second)
	r := load.Stop()
	c.t.Logf("%s: %v", when, r)
	noneFailed(c.t, r)
	if len(r.Servers) != len(machines) {
		c.t.Errorf("%s: %d machines answered, want %v", when, len(r.Servers), machines)
	}
	for _, m := range machines {
		if r.Servers[m].Count == 0 {
			c.t.Errorf("%s: %s did not answer", when, m)
		}
	}
}

// TestTwoMachines: no request fails in normal operation, after one machine was cut
// off and after it came back, and a planned failover breaks no connection.
func TestTwoMachines(t *testing.T) {
	c, _ := newTwoMachines(t)
	c.noneFails("normal operation", "web1", "web2")

	var holds []*lab.Hold
	for range 100 {
		holds = append(holds, c.client.Hold("tcp", "192.168.0.105:7"))
	}
	load := c.client.Load("http://192.168.0.105/")
	c.moveTo("web2")
	time.Sleep(time.Second)
	r := load.Stop()
	t.Logf("failover: %v", r)
	noneFailed(t, r)
	held := map[string]int{}
	for _, h := range holds {
		r := h.Stop()
		held[r.Server]++
		if r.Broken != nil {
			t.Errorf("held connection: %v", r)
		}
	}
	if len(held) != 2 {
		t.Errorf("held connections by machine: %v, want both", held)
	}
	c.noneFails("after the failover", "web1", "web2")

	load = c.client.Load("http://192.168.0.105/")
	time.Sleep(500 * time.Millisecond)
	c.lbs[1].host.Cut()
	lab.Eventually(t, "web1 holds the address", c.lbs[0].hasVIP)
	taken := time.Now()
	time.Sleep(2 * time.Second)
	healed := time.Now()
	c.lbs[1].host.Heal()
	c.oneHolder("web1")
	time.Sleep(time.Second)
	t.Logf("cut off and back: %v", load.Stop())
	// A request that was sent before the takeover has failed one second later.
	noneFailed(t, load.Between(taken.Add(1100*time.Millisecond), healed))
	noneFailed(t, load.Between(healed, time.Now()))
	c.noneFails("after it came back", "web1", "web2")

	// The standby explains its weights, and nothing is wrong with either machine.
	standby := c.lbs[1]
	if out, code := tryOn(t, standby.host, "plan", "-c", standby.config(), "--socket", standby.socket()); code != 0 || !strings.Contains(out, "# This director is a standby") {
		t.Errorf("plan on the standby: exit %d\n%s", code, out)
	}
	if r := real(standby.status(), "web", "192.168.0.101:80"); r.Weight != 0 || r.State != "up" || !strings.HasPrefix(r.WeightReason, "standby: ") {
		t.Errorf("status on the standby: %+v", r)
	}
	for _, l := range c.lbs {
		if out, code := tryOn(t, l.host, "realserver", "setup", "--vip", vip4); code != 0 {
			t.Errorf("%s: realserver setup again: exit %d\n%s", l.name, code, out)
		}
		for _, f := range examine(t, l.host, "-c", l.config(), "--socket", l.socket()).Findings {
			if f.Severity != "note" && f.Check != "clock" { // nothing sets the lab's clock
				t.Errorf("%s: doctor: %+v", l.name, f)
			}
		}
	}
}

// TestTwoMachinesWithoutDirector stops the directors in every way while the web
// servers go on. The kernel's table that a director leaves must not balance what
// the other machine sends.
func TestTwoMachinesWithoutDirector(t *testing.T) {
	c, webs := newTwoMachines(t)
	c.lbs[0].proc.Kill()
	lab.Eventually(t, "web2 holds the address", c.lbs[1].hasVIP)
	time.Sleep(time.Second)
	c.noneFails("the active director was killed", "web2")
	c.lbs[0].start(c.twoMachinesFile(0))
	c.oneHolder("web2")
	time.Sleep(3 * time.Second)
	c.noneFails("it runs again", "web1", "web2")

	c.lbs[1].stop()
	lab.Eventually(t, "web1 holds the address", c.lbs[0].hasVIP)
	c.noneFails("the active director was stopped", "web1", "web2")
	c.lbs[1].start(c.twoMachinesFile(1))
	c.oneHolder("web1")
	time.Sleep(6 * time.Second) // it refuses a handover in its first seconds
	c.noneFails("it was started again", "web1", "web2")

	webs[1].Close()
	time.Sleep(8 * time.Second)
	load := c.client.Load("http://192.168.0.105/", lab.Every(2*time.Millisecond))
	time.Sleep(200 * time.Millisecond)
	c.moveTo("web2")
	time.Sleep(200 * time.Millisecond)
	// Until its kernel has the new weights, such a machine refuses connections.
	if r := load.Stop(); r.Outage.Duration() > 100*time.Millisecond {
		t.Errorf("failover to a machine whose web server is down: %v", r)
	}
	c.noneFails("the active machine's web server is down", "web1")
	webs[1].Reopen()
	time.Sleep(8 * time.Second)
	c.noneFails("both web servers are up", "web1", "web2")
}
