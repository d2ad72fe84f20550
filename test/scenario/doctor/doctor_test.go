package doctor

import (
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestDoctor sets a director up wrongly in one way after the other. Each is
// found, the far client that a strict filter locks out gets in after --fix, and
// nothing is left then.
func TestDoctor(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	// Far clients come in by a router on the lan, and the director's way to them
	// leads through another of its interfaces.
	router := f.Net.Host("router", "192.168.0.254/24")
	router.Attach("inside", "eth1", "10.0.0.254/24").Attach("far", "eth2", "203.0.113.254/24")
	router.SetSysctl("net.ipv4.ip_forward", "1")
	f.Net.Bridge("far")
	far := f.Net.Bare("far").Attach("far", "eth0", "203.0.113.5/24")
	far.Route("default", "203.0.113.254")
	f.Host.Attach("inside", "eth1", "10.0.0.1/24")
	f.Host.Route("default", "10.0.0.254")
	for _, h := range f.Nodes {
		h.Route("default", "192.168.0.254")
	}
	file := farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2)
	args := []string{"-c", f.Config(), "--socket", f.Socket()}
	look := func(more ...string) scenario.Diagnosis { return scenario.Examine(t, f.Host, append(args, more...)...) }
	f.Write(file)
	for _, key := range []string{"net.ipv4.conf.all.rp_filter", "net.ipv4.conf.eth0.rp_filter"} {
		f.Host.SetSysctl(key, "0")
	}
	f.Host.SetSysctl("net.ipv4.vs.expire_nodest_conn", "0")

	// Before the director runs: it would set this one itself.
	look().Has("not started", "expire net.ipv4.vs.expire_nodest_conn")
	f.LaunchReady()
	look().Has("started")
	if out, code := farm.TryOn(t, f.Host, append([]string{"doctor"}, args...)...); code != 0 || !strings.Contains(out, "a director with the file "+f.Config()) || !strings.Contains(out, "nothing found") {
		t.Errorf("doctor as text: exit %d\n%s", code, out)
	}

	// A strict filter.
	f.Host.SetSysctl("net.ipv4.conf.all.rp_filter", "1")
	get := func() error { _, err := far.Get("http://192.168.0.105/", 2*time.Second); return err }
	if err := get(); err == nil {
		t.Error("rp_filter lets the far client in, so that there is nothing to find")
	}
	look().Has("rp_filter", "rp-filter eth0")
	fixed := look("--fix")
	fixed.Has("rp_filter mended")
	if !slices.Equal(fixed.Fixed, []string{"net.ipv4.conf.eth0.rp_filter: 0 -> 2"}) ||
		!slices.Equal(fixed.Lasting, []string{"echo 'net.ipv4.conf.eth0.rp_filter = 2' >> /etc/sysctl.d/60-ipvsd.conf"}) {
		t.Errorf("--fix: %q, to last %q", fixed.Fixed, fixed.Lasting)
	}
	lab.Eventually(t, "the far client gets an answer", func() bool { return get() == nil })
	look("--fix").Has("mended twice")

	// nat on one arm, without forwarding, and what the running director sets.
	f.Reload("[sysctl]\nmanage = false\n" + file) // or it would repair the settings before the doctor sees them
	f.Write(farm.WebFile(`scheduler = "rr"`, farm.Real1+"\n  forward = \"nat\"", farm.Real2))
	f.Host.SetSysctl("net.ipv4.ip_forward", "0")
	f.Host.SetSysctl("net.ipv4.conf.all.send_redirects", "1")
	f.Host.SetSysctl("net.ipv4.vs.conn_reuse_mode", "0")
	look().Has("nat", "forwarding net.ipv4.ip_forward", "redirects net.ipv4.conf.all.send_redirects",
		"redirects net.ipv4.conf.eth0.send_redirects", "conn-reuse net.ipv4.vs.conn_reuse_mode")
	look("--fix").Has("nat mended")
	if got := f.Host.Sysctl("net.ipv4.ip_forward") + f.Host.Sysctl("net.ipv4.conf.all.send_redirects") + f.Host.Sysctl("net.ipv4.conf.eth0.send_redirects"); got != "100" {
		t.Errorf("ip_forward and send_redirects are %s", got)
	}

	// A scheduler that this kernel lacks, and a file with a mistake.
	f.Write(farm.WebFile(`scheduler = "twos"`, farm.Real1))
	look().Has("scheduler", "scheduler ip_vs_twos")
	f.Write(farm.WebFile(`sheduler = "rr"`, farm.Real1))
	d := look()
	if len(d.Findings) != 1 || d.Findings[0].Check != "file" || d.Code != 2 {
		t.Errorf("a wrong file: exit %d, %+v", d.Code, d.Findings)
	}

	// An interface that is down.
	f.Write(file + "\n[[vip]]\naddress = \"192.168.0.105\"\ninterface = \"eth7\"\n")
	look().Has("interface", "interface eth7")

	// Exit status 1: a file that isn't there, but was asked for.
	if out, code := farm.TryOn(t, f.Host, "doctor", "-c", f.Config()+".not"); code != 1 || !strings.Contains(out, "no such file") {
		t.Errorf("doctor without its file: exit %d\n%s", code, out)
	}
}

// TestDoctorAnswers has a web node answer ARP and neighbour solicitations for
// the addresses: the finding names the node and the command that mends it there.
func TestDoctorAnswers(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	file := farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2) +
		"[[virtual]]\nname = \"six\"\naddress = \"[fd00::105]:80\"\n[virtual.check]\ntype = \"off\"\n[[virtual.real]]\naddress = \"fd00::102\"\n"
	f.StartReady(file)
	look := func() scenario.Diagnosis { return scenario.ExamineDirector(f.Director) }
	lab.Eventually(t, "the director holds both addresses", func() bool {
		n := 0
		for _, a := range f.Status().Addresses {
			if a.State == status.AddressAdded {
				n++
			}
		}
		return n == 2
	})
	look().Has("set up well")

	f.Nodes[0].SetSysctl("net.ipv4.conf.all.arp_ignore", "0")
	f.Nodes[1].AddAddr("eth0", farm.VIP6+"/128")
	d := look()
	d.Has("both answer", "arp-answer 192.168.0.105 on eth0", "arp-answer fd00::105 on eth0")
	reason, cure := d.Finding("arp-answer")
	if !strings.Contains(reason, "real server 192.168.0.101 answers ARP for this VIP from "+f.Nodes[0].MAC().String()) ||
		cure != "on 192.168.0.101: ipvsd realserver setup --vip 192.168.0.105" {
		t.Errorf("reason %q, cure %q", reason, cure)
	}
	f.Nodes[1].DelAddr("eth0", farm.VIP6+"/128")
	f.Nodes[0].Run(farm.Binary(), "realserver", "setup", "--vip", farm.VIP4)
	look().Has("mended on the node")
}

// TestDoctorNeighbours finds other programs: one on the director's port, and the
// real ldirectord, in this network namespace only.
func TestDoctorNeighbours(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.Write(farm.WebFile(`scheduler = "rr"`, farm.Real1))
	look := func(more ...string) scenario.Diagnosis {
		return scenario.ExamineDirector(f.Director, more...)
	}
	look("--fix").Has("alone")

	server := f.Host.Web("127.0.0.1:9117", "other")
	d := look()
	d.Has("port", "port tcp 127.0.0.1:9117")
	if reason, _ := d.Finding("port"); !strings.Contains(reason, fmt.Sprintf("(pid %d) listens on 127.0.0.1:9117", os.Getpid())) {
		t.Errorf("reason %q", reason)
	}
	server.Close()

	cf := f.Path("ldirectord.cf")
	farm.WriteFile(t, cf, "checkinterval=60\nvirtual=192.168.0.106:80\n\treal=192.168.0.101:80 gate\n\tservice=http\n\tprotocol=tcp\n", 0o644)
	elsewhere := f.Nodes[0]
	for _, h := range []*lab.Host{elsewhere, f.Host} {
		cmd := h.Command(context.Background(), "ldirectord", "-d", cf, "start")
		cmd.Env = append(os.Environ(), "PERLIO=perlio") // else it starts itself again
		p := h.StartCmd(cmd)
		lab.Eventually(t, "ldirectord has its virtual service", func() bool {
			return strings.Contains(h.Run("ipvsadm", "-Sn"), "192.168.0.106:80") || !p.Running()
		})
		if !p.Running() {
			t.Fatalf("ldirectord ended:\n%s", p.Output())
		}
		if h == elsewhere {
			look().Has("ldirectord on another host")
		} else {
			look().Has("only ldirectord runs")
			f.LaunchReady()
			look().Has("ldirectord", "owner ldirectord")
			look("--fix").Has("ldirectord is left alone", "owner ldirectord")
			if !p.Running() {
				t.Error("--fix stopped ldirectord")
			}
		}
		p.Kill()
	}
	look().Has("ldirectord is gone")

	farm.WriteFile(t, f.Path("more.conf"), "virtual_server 192.168.0.107 80 {\nlb_kind DR\nreal_server 192.168.0.101 80 {\n}\n}\n", 0o600)
	scenario.StartKeepalived(farm.NewDirector(t, f.Host), "include "+f.Path("more.conf")+"\n")
	lab.Eventually(t, "keepalived has written the table", func() bool { return strings.Contains(f.Table(), "192.168.0.107") })
	look().Has("keepalived with an include", "owner keepalived")
}

// TestDoctorCluster is what only clusters have: the key's mode, backup_only, the
// synchronisation, a director that is a real server, the clock.
func TestDoctorCluster(t *testing.T) {
	c := farm.NewCluster(t, 2)
	l := c.Directors[0]
	look := func(more ...string) scenario.Diagnosis {
		return scenario.ExamineDirector(l, more...)
	}
	// The lab's kernel is a machine whose clock nobody disciplines.
	var left []string
	var tx unix.Timex
	if _, err := unix.Adjtimex(&tx); err != nil {
		t.Fatal(err)
	}
	if tx.Status&unix.STA_UNSYNC != 0 {
		left = append(left, "clock this machine")
	}
	l.Write(c.File(0, farm.Witnessed))
	look("--fix").Has("mended", left...)

	l.Host.SetSysctl("net.ipv4.vs.backup_only", "1")
	l.Host.SetSysctl("net.ipv4.vs.sync_threshold", "3 50")
	if err := os.Chmod(c.Key, 0o644); err != nil {
		t.Fatal(err)
	}
	want := append([]string{"backup-only net.ipv4.vs.backup_only", "sync net.ipv4.vs.sync_threshold", "key-mode " + c.Key}, left...)
	look().Has("wrong in three ways", want...)
	fixed := look("--fix")
	fixed.Has("mended again", left...)
	if !slices.Contains(fixed.Fixed, "mode of "+c.Key+": 0644 -> 600") || len(fixed.Fixed) != 3 || len(fixed.Lasting) != 0 {
		t.Errorf("--fix: %q, to last %q", fixed.Fixed, fixed.Lasting)
	}
	if info, err := os.Stat(c.Key); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key's mode: %v, %v", info, err)
	}

	l.Write(c.File(0, farm.Witnessed) + "[[virtual.real]]\naddress = \"192.168.0.111\"\n")
	look().Has("the director is a real server without the address on lo", append([]string{"director-is-real 192.168.0.105"}, left...)...)

	// A standby takes the active director's answers for what they are.
	for i := range c.Directors {
		c.Directors[i].Start(c.File(i, farm.Witnessed))
	}
	lab.Eventually(t, "one holds the address", func() bool { return c.Directors[0].HoldsVIP() != c.Directors[1].HoldsVIP() })
	for i, l := range c.Directors {
		d := scenario.ExamineDirector(l)
		d.Has(l.Name, left...)
		other := fmt.Sprintf("192.168.0.%d", 112-i)
		if ahead, told := d.Clocks[other]; !told || math.Abs(ahead) > 1 {
			t.Errorf("%s: the clocks of the others are %v; both are the lab's", l.Name, d.Clocks)
		}
	}
}

// TestDoctorNode looks after a web node, and after a machine that is nothing.
func TestDoctorNode(t *testing.T) {
	f := farm.New(t, 1)
	h := f.Nodes[0]
	h.Private("/etc/ipvsd")
	farm.IsolateRecord(h)
	d := scenario.Examine(t, h)
	d.Has("fresh")
	if !strings.HasPrefix(d.Machine, "neither a director (there is no /etc/ipvsd/ipvsd.toml) nor a real server") {
		t.Errorf("a fresh machine is %q", d.Machine)
	}
	h.Run(farm.Binary(), "realserver", "setup", "--vip", farm.VIP4)
	scenario.Examine(t, h).Has("set up")
	h.SetSysctl("net.ipv4.conf.all.arp_ignore", "0")
	h.DelAddr("lo", farm.VIP4+"/32")
	scenario.Examine(t, h).Has("two pieces are missing", "node net.ipv4.conf.all.arp_ignore is 0", "node 192.168.0.105/32 is not on lo")
	fixed := scenario.Examine(t, h, "--fix")
	fixed.Has("mended")
	if want := []string{"net.ipv4.conf.all.arp_ignore: 0 -> 1; added 192.168.0.105/32 to lo (label lo:0)"}; !slices.Equal(fixed.Fixed, want) {
		t.Errorf("--fix: %q, want %q", fixed.Fixed, want)
	}
	if macs := f.Client.ARP(scenario.NodeVIP4, 3); len(macs) != 0 {
		t.Errorf("after --fix %v answers ARP", macs)
	}
}

// TestDoctorRounds: the running director counts what is wrong, in the gauge and
// in the status.
func TestDoctorRounds(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.Host.Attach("inside", "eth1", "10.0.0.1/24")
	f.Host.Route("default", "10.0.0.254")
	f.Host.SetSysctl("net.ipv4.conf.all.rp_filter", "1")
	f.StartReady(farm.WebFile(`scheduler = "rr"`, farm.Real1))
	f.Await("the first round is over", func(s status.Status) bool { return s.Doctor != nil && s.Doctor.Findings == 1 })
	metrics := f.Host.Run("curl", "-sf", "http://127.0.0.1:9117/metrics")
	for _, line := range []string{`ipvsd_doctor_findings{check="rp-filter",severity="warning"} 1`, `ipvsd_doctor_findings{check="module",severity="error"} 0`} {
		if !strings.Contains(metrics, line+"\n") {
			t.Errorf("no %s in the metrics", line)
		}
	}
	out, _ := f.Try("status")
	if !strings.Contains(out, "1 finding; run \"ipvsd doctor\"") {
		t.Errorf("status:\n%s", out)
	}
	if !strings.Contains(f.Proc.Output(), "cure=\"sysctl -w net.ipv4.conf.eth0.rp_filter=2\"") {
		t.Error("the log doesn't have the finding with its cure")
	}
	f.Try("doctor", "--fix")
	if n := f.Status().Doctor.Findings; n != 0 {
		t.Errorf("after the repair, the status has %d findings", n)
	}
}
