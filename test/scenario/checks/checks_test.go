package checks

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestSeveralChecks takes a real server out while one of its two checks fails, although
// clients' requests to it succeed.
func TestSeveralChecks(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	health := f.Nodes[0].Web(":8080", "health of web1")
	f.Nodes[1].Web(":8080", "health of web2")
	f.StartReady(`
[check]
interval = "500ms"
[[virtual]]
name = "web"
address = "192.168.0.105:80"
scheduler = "rr"
real = [{ address = "192.168.0.101" }, { address = "192.168.0.102" }]
  [[virtual.check]]
  type = "http"
  request = "/ldirector.html"
  [[virtual.check]]
  port = 8080
`)
	one := f.Node(0, false)
	f.AwaitState("web", one, status.StateUp)
	load := f.Client.Load("http://192.168.0.105/")
	served := func(r lab.Report) bool { return r.Servers["web1"].Count > 0 && r.Servers["web2"].Count > 0 }
	if !load.WaitFor(served, 5*time.Second) {
		t.Errorf("both serve: %v", load.Report())
	}

	health.Close()
	f.AwaitState("web", one, status.StateDown)
	f.AwaitTable("-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 0")
	const reason = "check 2 (connect 8080): connection refused"
	r := farm.FindReal(f.Status(), "web", one)
	if r.Reason != reason || len(r.Checks) != 2 || r.Checks[0].State != "up" || r.Checks[1].State != "down" {
		t.Errorf("status: %+v", r)
	}
	scenario.Says(t, f.WantExit(2, "probe", "web", one), "check 1 (http 80 /ldirector.html)\n")
	if out, _ := f.Try("explain", one); !strings.Contains(out, reason) {
		t.Errorf("explain does not name the check:\n%s", out)
	}

	health.Reopen()
	f.AwaitState("web", one, status.StateUp)
	scenario.NoneFailed(t, load.Stop())
}

// TestCheckSource checks real servers that accept only packets from the address in
// source, one of them at an address of its own.
func TestCheckSource(t *testing.T) {
	f := farm.New(t, 2)
	f.StartWebs()
	f.Host.AddAddr("eth0", "192.168.0.113/24")
	f.Nodes[1].AddAddr("eth0", "192.168.0.202/24")
	for _, h := range f.Nodes {
		h.Run("iptables", "-I", "INPUT", "-s", "192.168.0.103", "-j", "DROP")
	}
	f.Nodes[1].Run("iptables", "-I", "INPUT", "-s", "192.168.0.113", "-d", "192.168.0.102", "-j", "DROP")
	file := `
[check]
interval = "500ms"
timeout = "500ms"
[[virtual]]
name = "web"
address = "192.168.0.105:80"
check = [{ type = "http", request = "/ldirector.html" }, { type = "connect" }, { type = "ping" }]
real = [{ address = "192.168.0.101" }, { address = "192.168.0.102", check = { address = "192.168.0.202" } }]
`
	f.StartReady(file)
	for i := range f.Nodes {
		f.AwaitState("web", f.Node(i, false), status.StateDown)
	}
	f.Reload(strings.Replace(file, "[check]\n", "[check]\nsource = \"192.168.0.113\"\n", 1))
	for i := range f.Nodes {
		f.AwaitState("web", f.Node(i, false), status.StateUp)
	}
}

// TestDynamicWeight sets weights by the exit status of a program and by a file.
func TestDynamicWeight(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	weights := t.TempDir()
	set := func(name, text string) {
		t.Helper()
		farm.WriteFile(t, filepath.Join(weights, name), text, 0o644)
	}
	set("status", "52") // half the weight
	f.StartReady(fmt.Sprintf(`
[check]
interval = "500ms"
[[virtual]]
name = "web"
address = "192.168.0.105:80"
scheduler = "wrr"
real = [{ address = "192.168.0.101", weight = 100 }, { address = "192.168.0.102", weight = 100 }]
check = [
  { type = "external", command = ["/bin/sh", "-c", "exit $(cat %[1]s/status)"], dynamic_weight = true },
  { type = "file", file = "%[1]s/" },
]
`, weights))
	const one, two = "-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w ", "-a -t 192.168.0.105:80 -r 192.168.0.102:80 -g -w "
	f.AwaitTable(one+"50", two+"50")
	set("192.168.0.101", "drain # new kernel\n")
	f.AwaitTable(one+"0", two+"50")
	load := f.Client.Load("http://192.168.0.105/")
	if !load.WaitFor(func(r lab.Report) bool { return r.Servers["web2"].Count > 20 }, 10*time.Second) {
		t.Error("web2 does not serve")
	}
	r := load.Stop()
	scenario.NoneFailed(t, r)
	if r.Servers["web1"].Count > 0 {
		t.Errorf("the drained real server got new connections: %v", r)
	}
	set("192.168.0.101", "")
	set("status", "0") // up, weight unchanged
	f.AwaitTable(one+"50", two+"50")
	set("status", "1")
	f.AwaitTable(one+"0", two+"0")
}
