package monitoring

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// awaitReported waits until a director reports these problems with a code, each as "director severity about".
func awaitReported(d *farm.Director, code string, want ...string) {
	d.T.Helper()
	var got []string
	reported := func() bool {
		s := d.Status()
		got = nil
		for _, p := range slices.Concat(s.Problems, s.Notices) {
			if p.Code == code {
				got = append(got, strings.TrimSpace(p.Director+" "+p.Severity+" "+p.About))
			}
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	}
	if !scenario.Poll(time.Minute, reported) {
		d.T.Fatalf("%s reports %s as %q, want %q", d.Name, code, got, want)
	}
}

func awaitNoProblems(directors ...*farm.Director) {
	for _, d := range directors {
		d.Await("the status has no problem", func(s status.Status) bool { return !s.Failed() })
	}
}

// TestFailedWork lets hooks, notifications and a task fail. Only the hook active changes the exit status.
func TestFailedWork(t *testing.T) {
	c := farm.NewCluster(t, 2)
	active, standby := c.Directors[0], c.Directors[1]
	hook := farm.Witnessed + fmt.Sprintf(`
[cluster.hooks]
active = ["/usr/bin/test", "-e", %q]
retries = 0
`, active.Path("api"))
	const closedPorts = `
[hooks]
reload = "/bin/false"
[email]
to = ["ops@example.org"]
smtp = "127.0.0.1:1"
role_changes = true
[webhook]
url = "http://127.0.0.1:1/"
`
	c.StartAll(hook + closedPorts)
	dir := active.Path("maintenance")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	active.Reload(strings.Replace(c.File(0, hook+closedPorts), "[director]\n", fmt.Sprintf("[director]\nmaintenance_dir = %q\n", dir), 1))
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	farm.WriteFile(t, dir, "not a directory", 0o644)
	awaitReported(active, "hook_failed", "loadb1 info reload", "loadb1 warning active")
	awaitReported(active, "notification_failed", "loadb1 info mail", "loadb1 info webhook")
	awaitReported(active, "task_failed", "loadb1 info maintenance_dir")
	time.Sleep(2 * time.Minute)
	awaitReported(standby, "hook_failed", "loadb1 warning active")
	if got := active.Status().Problems; len(got) != 1 {
		t.Errorf("got the problems %+v, want only that of the hook active", got)
	}
	const want = "the hook active has failed"
	if got, _ := active.Try("status"); !strings.Contains(got, want) {
		t.Errorf("the status lacks %q:\n%s", want, got)
	}

	active.Reload(c.File(0, hook+"required = true"))
	awaitReported(standby, "required_hook_failed", "loadb1 critical active")
	for _, code := range []string{"hook_failed", "notification_failed", "task_failed"} {
		awaitReported(active, code)
	}
	active.Save("api", "")
	awaitReported(active, "required_hook_failed")
	awaitNoProblems(active, standby) // although only one file has the key
}

func TestSilentWitnessIsReported(t *testing.T) {
	c := farm.NewCluster(t, 2)
	first := c.Directors[0]
	reload := func(keys string) {
		for i, d := range c.Directors {
			d.Reload(c.File(i, keys))
		}
	}
	for _, d := range c.Directors {
		d.Host.Run("ip", "route", "replace", "default", "via", "192.168.0.9")
	}
	c.StartAll("")
	awaitReported(first, "gateway_silent", "loadb1 info")
	awaitNoProblems(c.Directors...)

	reload(`witnesses = ["192.168.0.8", "192.168.0.9"]`)
	awaitReported(first, "witnesses_silent", "loadb1 warning", "loadb2 warning")

	c.Net.Host("gateway", "192.168.0.9/24") // one answer is enough
	awaitReported(first, "witnesses_silent")
}
