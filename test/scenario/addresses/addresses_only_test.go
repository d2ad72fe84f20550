package addresses

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// withoutIPVS removes IPVS from the lab's kernel, for hosts that are built
// afterwards. The returned function loads the module again.
func withoutIPVS(t *testing.T) (restore func()) {
	t.Helper()
	loaded := farm.ReadFile(t, "/proc/modules")
	for line := range strings.Lines(loaded) {
		name, _, _ := strings.Cut(line, " ")
		if strings.HasPrefix(name, "ip_vs_") {
			if err := unix.DeleteModule(name, 0); err != nil {
				t.Fatalf("remove %s: %v", name, err)
			}
		}
	}
	if err := unix.DeleteModule("ip_vs", 0); err != nil {
		t.Fatalf("remove ip_vs: %v", err)
	}
	dirs, err := filepath.Glob("/usr/lib/modules/*/kernel/net/netfilter/ipvs")
	if err != nil || len(dirs) != 1 {
		t.Fatalf("the module's directory: %v, %v", dirs, err)
	}
	// Only a mount stays in the lab: the modules are on the disk of the machine that
	// runs it, and a change there would reach every other lab.
	if err := unix.Mount("none", dirs[0], "tmpfs", unix.MS_RDONLY, ""); err != nil {
		t.Fatalf("hide %s: %v", dirs[0], err)
	}
	return func() {
		t.Helper()
		if err := unix.Unmount(dirs[0], 0); err != nil {
			t.Fatalf("show %s: %v", dirs[0], err)
		}
		if out, err := exec.Command("modprobe", "-a", "ip_vs", "ip_vs_wlc").CombinedOutput(); err != nil {
			t.Fatalf("modprobe: %v\n%s", err, out)
		}
	}
}

// addressOnly is the file of director i for an address that its web server
// serves.
func addressOnly(c *farm.Cluster, i int) string {
	tracks := fmt.Sprintf(`
[[cluster.track]]
check = { type = "http", address = "127.0.0.1:80" }

[[cluster.track]]
file = %q
`, scenario.WatchedFile(c.Directors[i]))
	head := c.Head(i, farm.Witnessed+tracks)
	return head + fmt.Sprintf("\n[[vip]]\naddress = \"%s/24\"\ninterface = \"eth0\"\n", farm.VIP4)
}

// TestAddressesOnly moves an address between two directors that run a web server
// themselves, on a kernel without IPVS.
func TestAddressesOnly(t *testing.T) {
	restore := withoutIPVS(t)
	c := farm.NewCluster(t, 2)
	var webs []*lab.Web
	for _, l := range c.Directors {
		webs = append(webs, l.Host.Web(":80", l.Name))
	}
	c.StartWith(func(i int) string { return addressOnly(c, i) })
	one, two := c.Directors[0], c.Directors[1]

	out, code := farm.TryOn(t, one.Host, "config", "check", "-c", one.Config())
	if code != 0 || strings.Contains(out, "warning") {
		t.Errorf("config check: exit %d\n%s", code, out)
	}
	out, code = one.Try("status")
	if code != 0 || strings.Contains(out, "Problems") {
		t.Errorf("status: exit %d\n%s", code, out)
	}
	t.Logf("status:\n%s", out)
	one.WantExit(0, "plan", "-c", one.Config())
	one.WantExit(0, "doctor", "-c", one.Config())
	for _, l := range c.Directors {
		if log := l.Proc.Output(); strings.Contains(log, "level=WARN") || strings.Contains(log, "level=ERROR") {
			t.Errorf("%s logs a problem:\n%s", l.Name, log)
		}
	}

	load := c.Client.Load("http://" + farm.VIP4 + "/")
	time.Sleep(500 * time.Millisecond)
	one.WantExit(0, "failover")
	c.AwaitHolder("loadb2")
	two.PowerOff()
	lab.Within(t, 3500*time.Millisecond, "loadb1 holds the address", one.HoldsVIP)
	time.Sleep(time.Second)
	r := load.Stop()
	t.Logf("%v", r)
	if r.Outage.Open || r.Outage.Duration() > 4500*time.Millisecond || r.Servers["loadb1"].Count == 0 || r.Servers["loadb2"].Count == 0 {
		t.Errorf("the address moved twice: %v", r)
	}

	two.Host.Heal()
	two.Start(addressOnly(c, 1))
	lab.Eventually(t, "loadb2 is back", func() bool { return two.Status().Ready && len(one.Status().Cluster.Members) == 2 })
	c.AwaitHolder("loadb1")
	webs[0].Page("/", 500, "no")
	c.AwaitHolder("loadb2")
	webs[0].Page("/", 200, "loadb1")
	farm.WriteFile(t, scenario.WatchedFile(two), "-50\n", 0o644)
	c.AwaitHolder("loadb1")

	// The first virtual service needs IPVS.
	virtual := addressOnly(c, 0) + "[[virtual]]\naddress = \"" + farm.VIP4 + ":81\"\n[[virtual.real]]\n" + farm.Real1 + "\n"
	one.HangUp(virtual)
	lab.Eventually(t, "the file is refused", func() bool {
		return strings.Contains(one.Status().Config.Error, "the kernel has no IPVS")
	})
	restore()
	one.Reload(virtual)
	lab.Eventually(t, "the virtual service is in the kernel", func() bool {
		s := one.Status()
		return len(s.Virtuals) == 1 && len(s.Virtuals[0].Reals) == 1 && s.Virtuals[0].Reals[0].InKernel
	})
}

// TestDefaultProfile: a short silence moves the VIP only while the file has a virtual service, whose connections survive that.
func TestDefaultProfile(t *testing.T) {
	c := farm.NewCluster(t, 2)
	one, two := c.Directors[0], c.Directors[1]
	onlyVIP := func(i int) string { return withVIPs(c, i, "", farm.VIP4) }
	withService := func(i int) string { return onlyVIP(i) + farm.WebFile("", farm.Real1) }
	c.StartWith(onlyVIP)
	term := one.Group("default").Term
	wantNoMove := func(when string, profiles ...string) {
		t.Helper()
		time.Sleep(6 * time.Second) // longer than any lifetime
		for i, l := range c.Directors {
			s := l.Status().Cluster
			if g := s.Groups[0]; g.Holder != one.Name || g.Term != term || s.Profile != profiles[i] {
				t.Fatalf("%s: %s has the profile %s and sees %+v", when, l.Name, s.Profile, g)
			}
		}
	}
	silence := func() {
		one.Host.LossIn(100)
		one.Host.LossOut(100)
		time.Sleep(500 * time.Millisecond)
		one.Host.LossIn(0)
		one.Host.LossOut(0)
	}
	silence()
	wantNoMove("after a silence", "relaxed", "relaxed")

	one.Reload(withService(0))
	wantNoMove("the active director has a virtual service", "standard", "relaxed")
	two.Reload(withService(1))
	wantNoMove("both have it", "standard", "standard")
	one.Reload(onlyVIP(0))
	wantNoMove("only the standby has it", "relaxed", "standard")
	two.Reload(onlyVIP(1))
	silence()
	wantNoMove("neither has it", "relaxed", "relaxed")

	one.Write(withService(0))
	one.Must("apply", "--all")
	wantNoMove("apply --all has added it", "standard", "standard")
	one.PowerOff()
	lab.Within(t, 400*time.Millisecond, "the standby takes over", two.HoldsVIP)
}
