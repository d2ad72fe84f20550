package scenario

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/test/lab"
)

// withoutIPVS removes IPVS from the lab's kernel, for hosts that are built
// afterwards. The returned function loads the module again.
func withoutIPVS(t *testing.T) (restore func()) {
	t.Helper()
	loaded, err := os.ReadFile("/proc/modules")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(loaded)) {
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
func (c *cluster) addressOnly(i int) string {
	tracks := fmt.Sprintf(`
[[cluster.track]]
check = { type = "http", address = "127.0.0.1:80" }

[[cluster.track]]
file = %q
`, c.lbs[i].watched())
	head, _, _ := strings.Cut(c.file(i, witnessed+tracks), "[check]")
	return head + fmt.Sprintf("\n[[vip]]\naddress = \"%s/24\"\ninterface = \"eth0\"\n", vip4)
}

// TestAddressesOnly moves an address between two directors that run a web server
// themselves, on a kernel without IPVS.
func TestAddressesOnly(t *testing.T) {
	restore := withoutIPVS(t)
	c := newCluster(t, 2)
	var webs []*lab.Web
	for _, l := range c.lbs {
		webs = append(webs, l.host.Web(":80", l.name))
	}
	c.startWith(c.addressOnly)
	one, two := c.lbs[0], c.lbs[1]

	out, code := tryOn(t, one.host, "config", "check", "-c", one.config())
	if code != 0 || strings.Contains(out, "warning") {
		t.Errorf("config check: exit %d\n%s", code, out)
	}
	out, code = tryOn(t, one.host, "status", "--socket", one.socket())
	if code != 0 || strings.Contains(out, "Problems") {
		t.Errorf("status: exit %d\n%s", code, out)
	}
	t.Logf("status:\n%s", out)
	if out, code := tryOn(t, one.host, "plan", "-c", one.config(), "--socket", one.socket()); code != 0 {
		t.Errorf("plan: exit %d\n%s", code, out)
	}
	if out, code := tryOn(t, one.host, "doctor", "-c", one.config(), "--socket", one.socket()); code != 0 {
		t.Errorf("doctor: exit %d\n%s", code, out)
	}
	for _, l := range c.lbs {
		if log := l.proc.Output(); strings.Contains(log, "level=WARN") || strings.Contains(log, "level=ERROR") {
			t.Errorf("%s logs a problem:\n%s", l.name, log)
		}
	}

	load := c.client.Load("http://" + vip4 + "/")
	time.Sleep(500 * time.Millisecond)
	if out, code := tryOn(t, one.host, "failover", "--socket", one.socket()); code != 0 {
		t.Errorf("failover: exit %d\n%s", code, out)
	}
	c.oneHolder("loadb2")
	two.host.Cut()
	two.proc.Kill()
	lab.Within(t, 3*time.Second, "loadb1 holds the address", one.hasVIP)
	time.Sleep(time.Second)
	r := load.Stop()
	t.Logf("%v", r)
	if r.Outage.Open || r.Outage.Duration() > 1500*time.Millisecond || r.Servers["loadb1"].Count == 0 || r.Servers["loadb2"].Count == 0 {
		t.Errorf("the address moved twice: %v", r)
	}

	two.host.Heal()
	two.start(c.addressOnly(1))
	lab.Eventually(t, "loadb2 is back", func() bool { return two.status().Ready && len(one.status().Cluster.Members) == 2 })
	c.oneHolder("loadb1")
	webs[0].Page("/", 500, "no")
	c.oneHolder("loadb2")
	webs[0].Page("/", 200, "loadb1")
	mustWrite(t, two.watched(), "-50\n")
	c.oneHolder("loadb1")

	// The first virtual service needs IPVS.
	virtual := c.addressOnly(0) + "[[virtual]]\naddress = \"" + vip4 + ":81\"\n[[virtual.real]]\n" + rs1 + "\n"
	one.hangUp(virtual)
	lab.Eventually(t, "the file is refused", func() bool {
		return strings.Contains(one.status().Config.Error, "the kernel has no IPVS")
	})
	restore()
	one.reload(virtual)
	lab.Eventually(t, "the virtual service is in the kernel", func() bool {
		s := one.status()
		return len(s.Virtuals) == 1 && len(s.Virtuals[0].Reals) == 1 && s.Virtuals[0].Reals[0].InKernel
	})
}
