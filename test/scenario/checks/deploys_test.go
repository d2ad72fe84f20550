package checks

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestDeploys lets two deploys race on two directors, moves the drained server, and brings it back. No request fails.
func TestDeploys(t *testing.T) {
	c := farm.NewCluster(t, 2)
	file := func(i int, edits ...string) string {
		text, _, _ := strings.Cut(c.File(i, farm.Witnessed), "[[virtual]]\nname = \"echo\"")
		text = strings.NewReplacer(farm.Real1, farm.Real1+"\nname = 'web1'", farm.Real2, farm.Real2+"\nname = 'web2'").Replace(text)
		return strings.NewReplacer(edits...).Replace(text)
	}
	c.StartWith(func(i int) string { return file(i) })
	on := func(i int, command string) (string, int) {
		return c.Directors[i].Try(strings.Fields(command)...)
	}
	must := func(i int, command string, exit int, want ...string) {
		t.Helper()
		out, code := on(i, command)
		if scenario.Says(t, out, want...); code != exit {
			t.Fatalf("%s: exit %d\n%s", command, code, out)
		}
	}
	apply := func(i int, edits ...string) {
		t.Helper()
		c.Directors[i].Write(file(i, edits...))
		must(i, "apply", 0)
	}
	load := c.Client.Load("http://192.168.0.105/", lab.Every(100*time.Millisecond))

	must(1, "disable web1 web2 --keep 1", 1, "fewer than 1")
	var deploys sync.WaitGroup
	var codes [2]int
	for i, name := range []string{"web1", "web2"} {
		deploys.Go(func() { _, codes[i] = on(i, "drain --keep 1 --wait "+name) })
	}
	if deploys.Wait(); codes[0]+codes[1] != 1 {
		t.Fatalf("the deploys exit with %v", codes)
	}
	must(1, "enable web1 web2 --wait", 0, "web1 (192.168.0.101:80) of web gets clients on loadb1", "web2 (192.168.0.102:80) of web gets")

	must(1, "drain web1 --keep 1 --wait", 0, "drained after")
	must(0, "drain web1 --keep 2 --wait", 1, "fewer than 2")
	c.Nodes[0].Run("ip", "addr", "add", "192.168.0.103/24", "dev", "eth0")
	for i := range c.Directors {
		apply(i, "192.168.0.101", "192.168.0.103")
	}
	lab.Eventually(t, "web1 is up", func() bool { return farm.FindReal(c.Directors[0].Status(), "web", "192.168.0.103:80").Verdict == "up" })
	time.Sleep(time.Second)
	served := func() bool {
		return farm.FindReal(c.Directors[0].Status(), "web", "192.168.0.103:80").Counters.Connections > 0
	}
	if served() {
		t.Error("web1 gets clients at its new address")
	}
	must(1, "enable web1 --wait", 0, "web1 (192.168.0.103:80) of web gets clients on loadb1")
	lab.Eventually(t, "web1 gets clients", served)
	scenario.NoneFailed(t, load.Stop())

	must(0, "status", 0)
	apply(1, "192.168.0.101", "192.168.0.103", "web1", "web2", "web2", "web1")
	time.Sleep(2 * time.Second)
	for i := range c.Directors {
		must(i, "status --json", 2, "names_differ")
	}
}
