//go:build debiankernel

package databases

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestDebianCutsOnDirector cuts the connections to a real server on the director itself, and no others of that server.
func TestDebianCutsOnDirector(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.Nodes[0].QuietServer(":9")
	for _, port := range []string{":9", ":10", ":11"} {
		f.Host.QuietServer(port)
	}
	health := f.Host.Web(":80", "director")
	health.Page(farm.TestPage, 200, farm.TestBody)
	f.Host.Run("iptables", "-t", "mangle", "-A", "PREROUTING", "-d", farm.VIP4, "-p", "tcp", "--dport", "11", "-j", "MARK", "--set-mark", "1")
	f.StartReady(`[check]
type = "on"
[[virtual]]
name = "db"
address = "192.168.0.105:9"
exclusive = true
check = { type = "http", port = 80, request = "` + farm.TestPage + `", interval = "1s", timeout = "1s" }
real = ["192.168.0.103", "192.168.0.101"]
[[virtual]]
name = "six"
address = "[fd00::105]:10"
real = ["fd00::103"]
[[virtual]]
name = "marked"
fwmark = 1
family = "ipv4"
real = ["192.168.0.103"]
`)
	awaitWriter(t, f.Director, "192.168.0.103:9")
	f.AwaitState("six", "[fd00::103]:10", status.StateUp)
	others := f.Client.Rest(3, "192.168.0.103:9", farm.VIP4+":10", "[fd00::103]:10")
	for _, step := range []struct {
		address string
		cut     func()
	}{
		{farm.VIP4 + ":9", func() { health.Page(farm.TestPage, 503, ""); awaitWriter(t, f.Director, scenario.Web1+":9") }},
		{"[fd00::105]:10", func() { f.WantExit(0, "drain", "fd00::103", "--deadline", "1s", "--wait") }},
		{farm.VIP4 + ":11", func() { f.WantExit(0, "disable", "192.168.0.103", "--virtual", "marked") }},
	} {
		conn := waitingClient(t, f.Client, step.address)
		step.cut()
		if countResets(time.Second, conn) != 1 {
			t.Errorf("the connection to %s was not cut", step.address)
		}
	}
	scenario.AtMostBroken(t, "other addresses and ports", others, 0)
	lab.Eventually(t, "the cut is no problem", func() bool { return f.Status().Virtuals[0].NotCut == "" })
}

// TestDebianCutsNothingAsShadow: a shadow that chooses another writer leaves the sockets of this machine alone.
func TestDebianCutsNothingAsShadow(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	f.Host.QuietServer(":7")
	pool := f.Client.Rest(2, farm.VIP4+":7")
	f.Write(strings.Replace(oneWriter, scenario.Web2, "192.168.0.103", 1))
	scenario.StartShadow(f, f.Config())
	awaitWriter(t, f.Director, scenario.Web1+":7")
	scenario.AtMostBroken(t, "beside the shadow", pool, 0)
}

// TestDebianCutSparesOtherService: the director is a real server of web and mail, and is disabled in one after the other.
func TestDebianCutSparesOtherService(t *testing.T) {
	const (
		webMark   = "fwmark = 1\nfamily = 'ipv4'"
		mailMark  = "fwmark = 2\nfamily = 'ipv4'"
		webPort   = "address = '" + farm.VIP4 + ":80'"
		mailPort  = "address = '" + farm.VIP4 + ":143'"
		allPorts  = "address = '" + farm.VIP4 + ":0'\npersistence = '5m'"
		exclusive = "\nexclusive = true"
		own       = "192.168.0.103"
		service   = "[[virtual]]\nname = %q\n%s\ncheck = { port = %d }\nreal = ['" + own + "']\n"
	)
	for _, tt := range []struct {
		name, web, mail string
		webCut, mailCut int // of 10 connections each
		note            string
	}{
		{"marks", webMark, mailMark, 0, 0, "left open: 20 connections on this machine that may belong to mail"},
		{"deadline", webMark, mailMark, 0, 0, "left open: 20 connections"},
		{"web has a mark", webMark, mailPort, 10, 0, "left open: 10 connections"},
		{"mail has a mark", webPort, mailMark, 10, 0, ""},
		{"all ports", allPorts, mailPort, 10, 0, "left open: 10 connections"},
		{"writer beside a port", webMark + exclusive, mailPort, 10, 0, "left open: 10 connections"},
		{"writer beside a mark", webMark + exclusive, mailMark, 10, 10, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f, _ := farm.NewDR(t, 1)
			for mark, port := range map[string]string{"1": "80", "2": "143"} {
				f.Host.QuietServer(":" + port)
				f.Host.Run("iptables", "-t", "mangle", "-A", "PREROUTING", "-d", farm.VIP4, "-p", "tcp", "--dport", port, "-j", "MARK", "--set-mark", mark)
			}
			f.StartReady("[[vip]]\naddress = '" + farm.VIP4 + "'\n" + fmt.Sprintf(service+service, "web", tt.web, 80, "mail", tt.mail, 143))
			lab.Eventually(t, "both serve", func() bool {
				v := f.Status().Virtuals
				return v[0].Serving && v[1].Serving
			})
			var web, mail []net.Conn
			for range 10 {
				web = append(web, waitingClient(t, f.Client, farm.VIP4+":80"))
				mail = append(mail, waitingClient(t, f.Client, farm.VIP4+":143"))
			}
			command := []string{"disable", own, "--virtual", "web"}
			if tt.name == "deadline" {
				command = []string{"drain", own, "--virtual", "web", "--deadline", "1s", "--wait"}
			}
			if out := f.WantExit(0, command...); !strings.Contains(out, tt.note) {
				t.Errorf("want %q in:\n%s", tt.note, out)
			}
			if got := countResets(time.Second, web...); got != tt.webCut {
				t.Errorf("%d connections of web were cut, want %d", got, tt.webCut)
			}
			if got := countResets(time.Second, mail...); got != tt.mailCut {
				t.Errorf("%d connections of mail were cut, want %d", got, tt.mailCut)
			}
			if problem := f.Status().Virtuals[0].NotCut; problem != "" {
				t.Errorf("the status has a problem: %s", problem)
			}
			f.WantExit(0, "disable", own, "--virtual", "mail")
			if got, want := countResets(time.Second, append(web, mail...)...), 20-tt.webCut-tt.mailCut; got != want {
				t.Errorf("the second cut ended %d connections, want the remaining %d", got, want)
			}
		})
	}
}

// TestDebianCutAfterStart: a standby that is a real server is stopped during its drain, and starts after the deadline.
func TestDebianCutAfterStart(t *testing.T) {
	c, _ := scenario.NewTwoMachines(t)
	one, two := c.Directors[0], c.Directors[1]
	two.Host.QuietServer(":9")
	file := func(i int) string {
		return twoMachinesWith(c, i, "[[virtual]]\naddress = '"+farm.VIP4+":9'\ncheck = { type = 'on' }\nreal = ['"+scenario.Web2+"']\n")
	}
	one.Reload(file(0))
	two.Reload(file(1))
	lab.Eventually(t, "the service serves", func() bool { return one.Status().Virtuals[0].Serving })
	pool := c.Client.Rest(5, farm.VIP4+":9")
	for _, canceled := range []bool{true, false} {
		one.WantExit(0, "drain", scenario.Web2, "--deadline", "6s")
		two.Stop()
		want := 0
		if canceled {
			one.WantExit(0, "enable", scenario.Web2)
			want = 5
		}
		time.Sleep(7 * time.Second)
		two.Start(file(1))
		time.Sleep(5 * time.Second)
		if sockets := two.Host.Run("ss", "-Htn", "src", farm.VIP4+":9"); strings.Count(sockets, "ESTAB") != want {
			t.Fatalf("canceled: %t; want %d connections, got:\n%s", canceled, want, sockets)
		}
		if canceled {
			scenario.AtMostBroken(t, "after a canceled drain", pool, 0)
		}
	}
}
