package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestDoctorTwoInterfaces: an active director with two interfaces in the LAN answers ARP twice, and is one machine.
func TestDoctorTwoInterfaces(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.Directors[0].Host.Attach("lan", "eth1", "192.168.1.111/24")
	c.StartAll(farm.Witnessed)
	if macs := c.Client.ARP(scenario.NodeVIP4, 3); len(macs) != 2 {
		t.Fatalf("%v answer ARP, want both interfaces", macs)
	}
	look := func(l *farm.Director) scenario.Diagnosis { return scenario.ExamineDirector(l) }
	for _, l := range c.Directors {
		if d := look(l); d.Reports("arp-answer") {
			t.Errorf("%s: %+v", l.Name, d.Findings)
		}
	}
	c.Net.Host("stranger", "192.168.0.50/24", farm.VIP4+"/32")
	reason, _ := look(c.Directors[1]).Finding("arp-answer")
	if !strings.Contains(reason, "several machines") || strings.Count(reason, "192.168.0.111") != 1 {
		t.Errorf("with a second machine: %q", reason)
	}
}

func TestDoctorDummyThatIsDown(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.Host.Run("ip", "link", "add", "vip0", "type", "dummy")
	f.Host.Run("ip", "address", "add", farm.VIP4+"/32", "dev", "vip0")
	f.StartReady(farm.WebFile("", farm.Real1))
	lab.Eventually(t, "the client is served", func() bool {
		_, err := f.Client.Get("http://"+farm.VIP4+"/", time.Second)
		return err == nil
	})
	scenario.ExamineDirector(f.Director).Has("healthy")
}

// TestDoctorRoutes takes routes and counters away from a director with nat, and follows the doctor's advice.
func TestDoctorRoutes(t *testing.T) {
	f := farm.New(t, 0)
	f.Host.Attach("inside", "eth1", "10.0.0.1/24")
	web := f.Net.Bare("web").Attach("inside", "eth0", "10.0.0.11/24")
	web.Route("default", "10.0.0.1")
	web.Web(":80", "web").Page(farm.TestPage, 200, farm.TestBody)
	file := func(address string) string {
		return farm.WebFile(`forward = "nat"`, `address = "10.0.0.11"`) + fmt.Sprintf("[[vip]]\naddress = %q\ninterface = \"eth0\"\n", address)
	}
	f.StartReady(file(farm.VIP4))
	f.AwaitState("web", "10.0.0.11:80", "up")
	look := func(more ...string) scenario.Diagnosis {
		return scenario.ExamineDirector(f.Director, more...)
	}
	served := func() bool { _, err := f.Client.Get("http://"+farm.VIP4+"/", time.Second); return err == nil }
	look().Has("healthy")

	f.Host.SetSysctl("net.ipv4.vs.run_estimation", "0")
	look().Has("no estimator", "counters net.ipv4.vs.run_estimation")
	look("--fix").Has("the estimator runs")
	lab.Eventually(t, "the client is served", served)
	f.Await("the counters move", func(s status.Status) bool { return s.Virtuals[0].Counters.Connections > 0 })

	f.Host.Run("ip", "route", "del", "192.168.0.0/24")
	f.Host.Run("ip", "route", "del", "fd00::/64")
	if served() {
		t.Error("served without the subnet's route")
	}
	d := look()
	d.Has("no routes to the subnets", "subnet-route 192.168.0.103/24 on eth0", "subnet-route fd00::103/64 on eth0")
	d.Follow("subnet-route", f.Host)
	look().Follow("subnet-route", f.Host)
	look().Has("the routes are back")
	lab.Eventually(t, "the client is served", served)

	f.Host.DelAddr("eth0", "192.168.0.103/24")
	if served() {
		t.Error("served without any route")
	}
	look().Has("only the VIP", "client-route 192.168.0.105 on eth0")
	f.Reload(file(farm.VIP4 + "/24"))
	look().Has("the VIP has a subnet")
}

// TestDoctorNATBypass: real servers with nat answer the client directly. Turning redirects off
// doesn't help, and the doctor goes on saying what does until the client is served.
func TestDoctorNATBypass(t *testing.T) {
	f := farm.New(t, 1)
	f.StartWebs()
	f.StartReady(farm.WebFile(`forward = "nat"`, farm.Real1))
	look := func(more ...string) scenario.Diagnosis {
		return scenario.ExamineDirector(f.Director, more...)
	}
	if _, cure := look("--fix").Finding("nat-bypass"); !strings.Contains(cure, "snat = true") {
		t.Errorf("before the first client: cure %q", cure)
	}
	f.Client.Load("http://"+farm.VIP4+"/", lab.Every(500*time.Millisecond))
	f.Await("clients fail", func(s status.Status) bool { return s.Virtuals[0].ClientsFail != nil })
	d := look("--fix")
	d.Has("answers bypass the director", "clients web")
	if reason, cure := d.Finding("clients"); !strings.Contains(reason, "no replies") || !strings.Contains(cure, "gateway") {
		t.Errorf("reason %q, cure %q", reason, cure)
	}
	f.RouteForNAT()
	f.Await("clients are served", func(s status.Status) bool { return s.Virtuals[0].ClientsFail == nil })
	look().Has("answers pass the director")
}
