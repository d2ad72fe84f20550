package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestClusterRotate changes the key while a client asks: nobody moves, nothing
// fails, and each director has the new key in a file of its own.
func TestClusterRotate(t *testing.T) {
	c := farm.NewCluster(t, 2)
	shared := c.Key
	text := farm.ReadFile(t, shared)
	var files []string
	own := func(i int) string {
		return strings.Replace(c.File(i, farm.Witnessed), shared, files[i], 1)
	}
	for _, l := range c.Directors {
		files = append(files, l.Path("cluster.key"))
		farm.WriteFile(t, files[len(files)-1], text, 0o600)
	}
	c.StartWith(own)
	load := c.Client.Load("http://192.168.0.105/")
	out, code := c.Directors[1].Try("cluster", "rotate")
	t.Logf("%s", out)
	if code != 0 || !strings.Contains(out, "all directors use the new key") {
		t.Errorf("exit %d:\n%s", code, out)
	}
	time.Sleep(2 * time.Second)
	scenario.NoneFailed(t, load.Stop())
	c.AwaitHolder("loadb1")
	first, second := farm.ReadFile(t, files[0]), farm.ReadFile(t, files[1])
	if first != second || first == text || strings.Count(first, "\n") != 1 {
		t.Errorf("the key files have %d and %d bytes, alike: %v, new: %v", len(first), len(second), first == second, first != text)
	}
	for _, l := range c.Directors {
		for _, secret := range []string{first, text} {
			if strings.Contains(l.Proc.Output(), strings.TrimSpace(secret)) || strings.Contains(out, strings.TrimSpace(secret)) {
				t.Errorf("%s shows a key", l.Name)
			}
		}
	}
	// With a director missing nothing is changed.
	c.Directors[0].Proc.Kill()
	out, code = c.Directors[1].Try("cluster", "rotate")
	if code != 1 || !strings.Contains(out, "Nothing was changed: loadb1") || farm.ReadFile(t, files[1]) != second {
		t.Errorf("exit %d:\n%s", code, out)
	}
}

// TestClusterFewerReals cuts the active director from a web server that the
// standby still reaches: the addresses go to the standby, and the status says
// why; with preempt they come back once that is mended.
func TestClusterFewerReals(t *testing.T) {
	c := farm.NewCluster(t, 2)
	const track = `
preempt = true
[[cluster.track]]
fewer_reals = 1
interval = "500ms"
`
	c.StartAll(farm.Witnessed + track)
	a := c.Directors[0].Host
	a.Run("iptables", "-I", "INPUT", "-s", "192.168.0.102", "-j", "DROP")
	lab.Eventually(t, "loadb1 says why its priority is lower", func() bool {
		for _, l := range c.Directors {
			found := false
			for _, m := range l.Status().Cluster.Members {
				found = found || m.Name == "loadb1" && strings.Contains(m.Faults, "on loadb2 (priority -20)")
			}
			if !found {
				return false
			}
		}
		return true
	})
	lab.Eventually(t, "loadb2 has the address", c.Directors[1].HoldsVIP)
	c.AwaitHolder("loadb2")
	a.Run("iptables", "-F")
	lab.Eventually(t, "loadb1 has it back", c.Directors[0].HoldsVIP)
	c.AwaitHolder("loadb1")
	s := c.Directors[0].Status().Cluster
	if last := s.Groups[0].Last; last == nil || last.From != "loadb2" {
		t.Errorf("the last failover: %+v", last)
	}
}
