package scenario

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

// shadow starts a director with --shadow, and waits until it compares.
func (f *farm) shadow(file string) {
	f.t.Helper()
	f.proc = f.director.Start(os.Getenv(binaryVar), "director", "--shadow", "-c", file, "--socket", f.socket())
	proc := f.proc
	f.t.Cleanup(func() {
		if f.t.Failed() {
			f.t.Logf("shadow:\n%s", proc.Output())
		}
	})
	f.eventually("the shadow compares", func(s status.Status) bool { return s.Shadow != nil && !s.Shadow.Since.IsZero() })
}

// agrees checks that the shadow has seen no difference.
func (f *farm) agrees() {
	f.t.Helper()
	time.Sleep(10 * time.Second)
	if out, code := f.try("status", "--socket", f.socket()); code != 0 || !strings.Contains(out, ": 0 differences") {
		f.t.Fatalf("status: exit %d\n%s", code, out)
	}
}

// reportsDeath ends a web server while the other program is paused, and checks what the shadow says about that time.
func (f *farm) reportsDeath(web *lab.Web, pause func(syscall.Signal)) {
	f.t.Helper()
	pause(syscall.SIGSTOP)
	before := f.table()
	web.Close()
	f.eventually("a difference", func(s status.Status) bool { return s.Shadow.Differing == 1 })
	time.Sleep(5 * time.Second)
	if d := f.status().Shadow.Open[0]; d.Kind != status.DiffersOut || d.Real != f.node(0, false) || !strings.Contains(d.Why, "refused") {
		f.t.Errorf("%+v", d)
	}
	if after := f.table(); after != before {
		f.t.Errorf("the table was\n%s\nand is\n%s", before, after)
	}
	pause(syscall.SIGCONT)
	f.eventually("the tables agree", func(s status.Status) bool { return s.Shadow.Differing == 0 })
	if got := f.status().Shadow.Totals; len(got) != 1 || got[status.OutSooner].Count != 1 || got[status.OutSooner].Seconds < 5 {
		f.t.Errorf("%+v", got)
	}
	if out := f.director.Run("curl", "-s", "127.0.0.1:9117/metrics"); !strings.Contains(out, `ipvsd_shadow_differences_total{kind="out_sooner"} 1`) {
		f.t.Errorf("metrics:\n%s", out)
	}
	f.end(syscall.SIGTERM)
	for _, want := range []string{`msg="difference began"`, `msg="difference ended"`, "1 difference, 0 of them open", "sooner on average"} {
		if !strings.Contains(f.proc.Output(), want) {
			f.t.Errorf("the output lacks %q", want)
		}
	}
}

func TestShadowBesideLdirectord(t *testing.T) {
	f, webs := drFarm(t, 2)
	f.director.AddAddr("eth0", vip4+"/32")
	file := filepath.Join(f.dir, "ldirectord.cf")
	mustWrite(t, file, "checkinterval=2\nchecktimeout=1\nquiescent=yes\nsupervised=yes\nvirtual="+vip4+":80\n"+
		"\treal=192.168.0.101:80 gate 3\n\treal=192.168.0.102:80 gate\n\tscheduler=wrr\n\tprotocol=tcp\n\tchecktype=connect\n")
	cmd := f.director.Command(context.Background(), "ldirectord", file, "start")
	cmd.Env = append(os.Environ(), "PERLIO=perlio") // else it starts itself again
	ldirectord := f.director.StartCmd(cmd)
	lab.Within(t, time.Minute, "ldirectord's table", func() bool { return strings.Contains(readTable(t, f.director), "192.168.0.102") })
	time.Sleep(5 * time.Second)
	f.shadow(file)
	f.agrees()
	f.reportsDeath(webs[0], func(s syscall.Signal) { ldirectord.Signal(s) })
	if _, err := f.client.Get("http://"+vip4+"/", time.Second); err != nil {
		t.Errorf("after the shadow's stop: %v", err)
	}
}

func TestShadowBesideKeepalived(t *testing.T) {
	f, webs := drFarm(t, 2)
	l := &lb{t: t, name: "director", dir: f.dir, host: f.net.Host("loadb1", "192.168.0.111/24")}
	f.director = l.host
	f.nodes[0].Echo("tcp", ":7", "echo")
	l.keepalived(keepalivedFile(0))
	time.Sleep(10 * time.Second)
	f.shadow(filepath.Join(f.dir, "keepalived.conf"))
	f.agrees()
	checker := strings.TrimSpace(l.host.Run("cat", filepath.Join(l.dir, "checkers.pid")))
	f.reportsDeath(webs[0], func(s syscall.Signal) { l.host.Run("kill", fmt.Sprintf("-%d", s), checker) })
	if !l.hasVIP() {
		t.Error("keepalived has lost the address")
	}
}

// TestShadowChangesNothing: with a file that asks for everything, also at a reload and a stop.
func TestShadowChangesNothing(t *testing.T) {
	f, webs := drFarm(t, 2)
	f.director.Run("ipvsadm", "-A", "-t", "192.168.0.200:80")
	machine := func() string {
		return f.director.Run("sh", "-c", "ipvsadm -Sn; ipvsadm -L --timeout; ipvsadm -L --daemon; ip -4 addr; ip route; "+
			"cat /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv4/vs/expire*; ls "+f.dir+" | grep -v sock")
	}
	touch := fmt.Sprintf("[\"/bin/touch\", %q]", filepath.Join(f.dir, "hook"))
	f.directorKeys = "clean_stop = true"
	head := fmt.Sprintf("[ipvs]\ntcp_timeout = \"77s\"\n[hooks]\nreal_down = %s\nreload = %[1]s\n"+
		"[cluster]\njoin = [\"192.168.0.103\", \"192.168.0.104\"]\n[cluster.hooks]\nactive = %[1]s\n", touch)
	f.write(head + quick(`scheduler = "rr"`, rs1, rs2))
	before := machine()
	f.shadow(f.file())
	if s := f.status().Shadow; s.Differing != 1 || s.Open[0].Kernel != "missing" || len(s.NotInFile) != 1 {
		t.Errorf("%+v", s)
	}
	webs[0].Close()
	f.reload(head + quick(`scheduler = "mh"`, rs1, rs2))
	time.Sleep(10 * time.Second)
	if s := f.status(); s.Kernel.Error != "" || s.Kernel.Drifts["real_changed"] > 0 || !strings.Contains(s.Shadow.Open[0].Ipvsd, "mh") {
		t.Errorf("%+v\n%+v", s.Kernel, s.Shadow)
	}
	if out, code := f.try("drain", "192.168.0.102", "--socket", f.socket()); code == 0 || !strings.Contains(out, "--shadow") {
		t.Errorf("drain: exit %d\n%s", code, out)
	}
	f.end(syscall.SIGTERM)
	if after := machine(); after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
}
