package install

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// leavingNodeFiles put nginx before an application that needs 2 s to start.
var leavingNodeFiles = map[string]string{
	"/etc/nginx/nginx.conf": `pid /run/nginx.pid; events {} http { server {
		location / { proxy_pass http://127.0.0.1:8080; }
		location /health { if (-f /run/ipvsd-leave) { return 410; } proxy_pass http://127.0.0.1:8080; } } }`,
	"/etc/app.conf": `pid /run/app.pid; daemon off; events {} http { server { listen 127.0.0.1:8080; return 200 app; } }`,
	"/etc/systemd/system/app.service": "[Service]\nExecStartPre=sleep 2\nExecStart=nginx -c /etc/app.conf\nExecStartPost=sleep 1\n" +
		"Restart=on-failure\n",
}

// bootLeavingNode boots 192.168.0.103 with the package's example unit.
func bootLeavingNode(t *testing.T, n *lab.Net, name string) *machine {
	t.Helper()
	unit, err := os.ReadFile(filepath.Join(os.Getenv(folderVar), newer, "usr/share/doc/ipvsd/examples/ipvsd-leave.service"))
	if err != nil {
		t.Fatal(err)
	}
	h := n.Host(name, "192.168.0.103/24")
	h.SetSysctl("net.ipv4.conf.all.arp_ignore", "1")
	h.SetSysctl("net.ipv4.conf.all.arp_announce", "2")
	h.AddAddr("lo", vip+"/32")
	m := boot(t, h)
	m.write("/etc/systemd/system/ipvsd-leave.service", string(unit))
	for path, text := range leavingNodeFiles {
		m.write(path, text)
	}
	m.run("systemctl", "enable", "ipvsd-leave")
	m.run("systemctl", "start", "nginx", "app")
	return m
}

// bootLeavingDirector boots a director for that node and 192.168.0.101, with more keys for their virtual service.
func bootLeavingDirector(t *testing.T, n *lab.Net, name, keys string) *machine {
	t.Helper()
	lb := boot(t, n.Host(name, "192.168.0.104/24"))
	lb.run("ln", "-sf", unpacked(newer), "/usr/bin/ipvsd")
	lb.run("mkdir", "-p", "/etc/ipvsd")
	lb.write("/etc/ipvsd/ipvsd.toml", fmt.Sprintf(`hooks = { real_down = ["/bin/touch", "/run/paged"] }
		[[virtual]]
		address = "%s:80"
		scheduler = "rr"
		%s
		check = { type = "http", request = "/health", drain_status = 410 }
		real = [{ address = "192.168.0.101", request = "/" }, { address = "192.168.0.103" }]`, vip, keys))
	lb.AddAddr("eth0", vip+"/32")
	director := lb.Start(lb.Enter("ipvsd", "director")...)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(director.Output())
		}
	})
	return lb
}

// TestStickyNodeLeaves: the user of a node that asks for a drain moves before the application stops.
func TestStickyNodeLeaves(t *testing.T) {
	n, client := farm(t)
	node := bootLeavingNode(t, n, "sticky-leaver")
	lb := bootLeavingDirector(t, n, "sticky-lb", `persistence = "30m"`)
	lab.Within(t, patience, "both nodes have weight", func() bool {
		s := lb.status()
		return s.Ready && s.Virtuals[0].Reals[0].Weight > 0 && s.Virtuals[0].Reals[1].Weight > 0
	})
	lb.run("ipvsd", "drain", "192.168.0.101")
	if got, err := client.Get("http://"+vip+"/", 5*time.Second); got != "app" {
		t.Fatalf("the user reaches %q, want the node's application; error: %v", got, err)
	}
	lb.run("ipvsd", "enable", "192.168.0.101", "--wait")
	load := client.Load("http://"+vip+"/", lab.Every(200*time.Millisecond), lab.Deadline(5*time.Second))
	node.run("systemctl", "restart", "app")
	if r := load.Stop(); len(r.Failed) > 0 || len(r.Servers) != 2 {
		t.Errorf("want no failed request, and answers of both nodes: %v", r)
	}
}

// TestNodeLeaves: with the example unit and default checks, no request fails, and nobody is paged.
func TestNodeLeaves(t *testing.T) {
	n, client := farm(t)
	node := bootLeavingNode(t, n, "leaver")
	lb := bootLeavingDirector(t, n, "leaver-lb", "")
	await := func(when string, weight uint32) {
		t.Helper()
		lab.Within(t, patience, fmt.Sprintf("%s: the node has weight %d", when, weight), func() bool {
			s := lb.status()
			return s.Ready && s.Virtuals[0].Reals[1].Weight == weight
		})
	}
	quiet := func(when string) {
		t.Helper()
		if out, err := lb.try("ipvsd", "status"); err != nil || lb.Has("/run/paged") {
			t.Errorf("%s: real_down has run: %t; status: %v\n%s", when, lb.Has("/run/paged"), err, out)
		}
		metrics, _ := lb.Get("http://127.0.0.1:9117/metrics", time.Second)
		for line := range strings.Lines(metrics) { // the alerts about real servers rest on these
			down := strings.HasPrefix(line, "ipvsd_real_server_up{") && !strings.HasSuffix(line, " 1\n")
			failed := strings.HasPrefix(line, "ipvsd_real_server_failures_total{") && !strings.HasSuffix(line, " 0\n")
			if down || failed {
				t.Errorf("%s: %s", when, line)
			}
		}
		if !strings.Contains(metrics, "ipvsd_real_server_up{") {
			t.Errorf("%s: the metrics are %q", when, metrics)
		}
	}
	await("at the start", 1)
	load := client.Load("http://"+vip+"/", lab.Every(200*time.Millisecond), lab.Deadline(5*time.Second))

	node.run("systemctl", "restart", "--no-block", "app")
	await("before the restart", 0)
	quiet("before the restart")
	await("after the restart", 1)

	node.run("systemctl", "stop", "app")
	time.Sleep(30 * time.Second)
	quiet("without the application")
	node.run("systemctl", "start", "app")
	await("after the application's start", 1)

	node.run("systemctl", "reboot", "--no-block")
	lab.Within(t, patience, "the node is off", func() bool { return !node.Init.Running() })
	node.Run("ip", "link", "set", "eth0", "down")
	time.Sleep(time.Minute)
	quiet("during the reboot")
	if out := lb.run("ipvsd", "explain", "192.168.0.103"); !strings.Contains(out, "It has asked for a drain") {
		t.Errorf("explain says:\n%s", out)
	}
	node = bootLeavingNode(t, n, "leaver-again")
	await("after the reboot", 1)
	time.Sleep(5 * time.Second)
	quiet("after the reboot")
	if r := load.Stop(); len(r.Failed) > 0 || r.OK == 0 {
		t.Errorf("want no failed request: %v", r)
	} else {
		t.Log(r)
	}

	node.run("systemctl", "kill", "--signal", "KILL", "app")
	time.Sleep(time.Second)
	lab.Within(t, 10*time.Second, "the unit doesn't delay the restart after a crash", func() bool {
		return node.is("systemctl", "is-active", "app")
	})
}
