package migration

import (
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// shadowAgrees checks that the shadow has seen no difference.
func shadowAgrees(f *farm.Farm) {
	f.T.Helper()
	time.Sleep(10 * time.Second)
	if out, code := f.Try("status"); code != 0 || !strings.Contains(out, ": 0 differences") {
		f.T.Fatalf("status: exit %d\n%s", code, out)
	}
}

// reportsDeath ends a web server while the other program is paused, and checks what the shadow says about that time.
func reportsDeath(f *farm.Farm, web *lab.Web, pause func(syscall.Signal)) {
	f.T.Helper()
	pause(syscall.SIGSTOP)
	before := f.Table()
	web.Close()
	f.Await("a difference", func(s status.Status) bool { return s.Shadow.Differing == 1 })
	time.Sleep(5 * time.Second)
	if d := f.Status().Shadow.Open[0]; d.Kind != status.DiffersOut || d.Real != f.Node(0, false) || !strings.Contains(d.Why, "refused") {
		f.T.Errorf("%+v", d)
	}
	if after := f.Table(); after != before {
		f.T.Errorf("the table was\n%s\nand is\n%s", before, after)
	}
	pause(syscall.SIGCONT)
	f.Await("the tables agree", func(s status.Status) bool { return s.Shadow.Differing == 0 })
	if got := f.Status().Shadow.Totals; len(got) != 1 || got[status.OutSooner].Count != 1 || got[status.OutSooner].Seconds < 5 {
		f.T.Errorf("%+v", got)
	}
	if out := f.Host.Run("curl", "-s", "127.0.0.1:9117/metrics"); !strings.Contains(out, `ipvsd_shadow_differences_total{kind="out_sooner"} 1`) {
		f.T.Errorf("metrics:\n%s", out)
	}
	scenario.EndDirector(f, syscall.SIGTERM)
	for _, want := range []string{`msg="difference began"`, `msg="difference ended"`, "1 difference, 0 of them open", "sooner on average"} {
		if !strings.Contains(f.Proc.Output(), want) {
			f.T.Errorf("the output lacks %q", want)
		}
	}
}

func TestShadowBesideLdirectord(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	file := f.Path("ldirectord.cf")
	farm.WriteFile(t, file, "checkinterval=2\nchecktimeout=1\nquiescent=yes\nsupervised=yes\nvirtual="+farm.VIP4+":80\n"+
		"\treal=192.168.0.101:80 gate 3\n\treal=192.168.0.102:80 gate\n\tscheduler=wrr\n\tprotocol=tcp\n\tchecktype=connect\n", 0o644)
	cmd := f.Host.Command(context.Background(), "ldirectord", file, "start")
	cmd.Env = append(os.Environ(), "PERLIO=perlio") // else it starts itself again
	ldirectord := f.Host.StartCmd(cmd)
	lab.Within(t, time.Minute, "ldirectord's table", func() bool { return strings.Contains(farm.ReadTable(t, f.Host), "192.168.0.102") })
	time.Sleep(5 * time.Second)
	scenario.StartShadow(f, file)
	shadowAgrees(f)
	reportsDeath(f, webs[0], func(s syscall.Signal) { ldirectord.Signal(s) })
	if _, err := f.Client.Get("http://"+farm.VIP4+"/", time.Second); err != nil {
		t.Errorf("after the shadow's stop: %v", err)
	}
}

func TestShadowBesideKeepalived(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	l := farm.NewDirector(t, f.Net.Host("loadb1", "192.168.0.111/24"))
	f.Director = l
	f.Nodes[0].Echo("tcp", ":7", "echo")
	scenario.StartKeepalived(l, keepalivedFile(0))
	time.Sleep(10 * time.Second)
	scenario.StartShadow(f, f.Path("keepalived.conf"))
	shadowAgrees(f)
	checker := strings.TrimSpace(l.Host.Run("cat", l.Path("checkers.pid")))
	reportsDeath(f, webs[0], func(s syscall.Signal) { l.Host.Run("kill", fmt.Sprintf("-%d", s), checker) })
	if !l.HoldsVIP() {
		t.Error("keepalived has lost the address")
	}
}

// TestShadowChangesNothing: with a file that asks for everything, also at a reload and a stop.
func TestShadowChangesNothing(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	f.Host.Run("ipvsadm", "-A", "-t", "192.168.0.200:80")
	machine := func() string {
		return f.Host.Run("sh", "-c", "ipvsadm -Sn; ipvsadm -L --timeout; ipvsadm -L --daemon; ip -4 addr; ip route; "+
			"cat /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv4/vs/expire*; ls "+f.Dir+" | grep -v sock")
	}
	touch := fmt.Sprintf("[\"/bin/touch\", %q]", f.Path("hook"))
	f.DirectorKeys = "clean_stop = true"
	head := fmt.Sprintf("[ipvs]\ntcp_timeout = \"77s\"\n[hooks]\nreal_down = %s\nreload = %[1]s\n"+
		"[cluster]\njoin = [\"192.168.0.103\", \"192.168.0.104\"]\n[cluster.hooks]\nactive = %[1]s\n", touch)
	f.Write(head + farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2))
	before := machine()
	scenario.StartShadow(f, f.Config())
	if s := f.Status().Shadow; s.Differing != 1 || s.Open[0].Kernel != "missing" || len(s.NotInFile) != 1 {
		t.Errorf("%+v", s)
	}
	webs[0].Close()
	f.Reload(head + farm.WebFile(`scheduler = "mh"`, farm.Real1, farm.Real2))
	time.Sleep(10 * time.Second)
	if s := f.Status(); s.Kernel.Error != "" || s.Kernel.Drifts["real_changed"] > 0 || !strings.Contains(s.Shadow.Open[0].Ipvsd, "mh") {
		t.Errorf("%+v\n%+v", s.Kernel, s.Shadow)
	}
	if out, code := f.Try("drain", "192.168.0.102"); code == 0 || !strings.Contains(out, "--shadow") {
		t.Errorf("drain: exit %d\n%s", code, out)
	}
	scenario.EndDirector(f, syscall.SIGTERM)
	if after := machine(); after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
}
