//go:build debiankernel

package scenario

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestDebianCutsOnDirector cuts the connections to a real server on the director itself, and no others of that server.
func TestDebianCutsOnDirector(t *testing.T) {
	f, _ := drFarm(t, 1)
	f.nodes[0].QuietServer(":9")
	for _, port := range []string{":9", ":10", ":11"} {
		f.director.QuietServer(port)
	}
	health := f.director.Web(":80", "director")
	health.Page(testPage, 200, testBody)
	f.director.Run("iptables", "-t", "mangle", "-A", "PREROUTING", "-d", vip4, "-p", "tcp", "--dport", "11", "-j", "MARK", "--set-mark", "1")
	f.start(`[check]
type = "on"
[[virtual]]
name = "db"
address = "192.168.0.105:9"
exclusive = true
check = { type = "http", port = 80, request = "` + testPage + `", interval = "1s", timeout = "1s" }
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
	awaitWriter(t, f, "192.168.0.103:9")
	f.awaitState("six", "[fd00::103]:10", status.StateUp)
	others := f.client.Rest(3, "192.168.0.103:9", vip4+":10", "[fd00::103]:10")
	for _, step := range []struct {
		address string
		cut     func()
	}{
		{vip4 + ":9", func() { health.Page(testPage, 503, ""); awaitWriter(t, f, web1+":9") }},
		{"[fd00::105]:10", func() { f.must("drain", "fd00::103", "--deadline", "1s", "--wait") }},
		{vip4 + ":11", func() { f.must("disable", "192.168.0.103", "--virtual", "marked") }},
	} {
		conn := waitingClient(t, f.client, step.address)
		step.cut()
		if countResets(time.Second, conn) != 1 {
			t.Errorf("the connection to %s was not cut", step.address)
		}
	}
	atMostBroken(t, "other addresses and ports", others, 0)
	lab.Eventually(t, "the cut is no problem", func() bool { return f.status().Virtuals[0].NotCut == "" })
}

// TestDebianCutsNothingAsShadow: a shadow that chooses another writer leaves the sockets of this machine alone.
func TestDebianCutsNothingAsShadow(t *testing.T) {
	f, _ := drFarm(t, 1)
	f.director.AddAddr("eth0", vip4+"/32")
	f.director.QuietServer(":7")
	pool := f.client.Rest(2, vip4+":7")
	f.write(strings.Replace(oneWriter, web2, "192.168.0.103", 1))
	f.shadow(f.file())
	awaitWriter(t, f, web1+":7")
	atMostBroken(t, "beside the shadow", pool, 0)
}

// TestDebianCutSparesOtherService: the director is a real server of web and mail, and is disabled in one after the other.
func TestDebianCutSparesOtherService(t *testing.T) {
	const (
		webMark   = "fwmark = 1\nfamily = 'ipv4'"
		mailMark  = "fwmark = 2\nfamily = 'ipv4'"
		webPort   = "address = '" + vip4 + ":80'"
		mailPort  = "address = '" + vip4 + ":143'"
		allPorts  = "address = '" + vip4 + ":0'\npersistence = '5m'"
		exclusive = "\nexclusive = true"
		own       = "192.168.0.103"
		service   = "[[virtual]]\nname = %q\n%s\ncheck = { port = %d }\nreal = ['" + own + "']\n"
	)
	for _, tt := range []struct {
		name, web, mail string
		webCut, mailCut int // of 10 connections each
		note            string
	}{
		{"marks", webMark, mailMark, 0, 0, "spared 20 connections on this machine that may belong to mail"},
		{"deadline", webMark, mailMark, 0, 0, "spared 20 connections"},
		{"web has a mark", webMark, mailPort, 10, 0, "spared 10 connections"},
		{"mail has a mark", webPort, mailMark, 10, 0, ""},
		{"all ports", allPorts, mailPort, 10, 0, "spared 10 connections"},
		{"writer beside a port", webMark + exclusive, mailPort, 10, 0, "spared 10 connections"},
		{"writer beside a mark", webMark + exclusive, mailMark, 10, 10, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f, _ := drFarm(t, 1)
			for mark, port := range map[string]string{"1": "80", "2": "143"} {
				f.director.QuietServer(":" + port)
				f.director.Run("iptables", "-t", "mangle", "-A", "PREROUTING", "-d", vip4, "-p", "tcp", "--dport", port, "-j", "MARK", "--set-mark", mark)
			}
			f.start("[[vip]]\naddress = '" + vip4 + "'\n" + fmt.Sprintf(service+service, "web", tt.web, 80, "mail", tt.mail, 143))
			lab.Eventually(t, "both serve", func() bool {
				v := f.status().Virtuals
				return v[0].Serving && v[1].Serving
			})
			var web, mail []net.Conn
			for range 10 {
				web = append(web, waitingClient(t, f.client, vip4+":80"))
				mail = append(mail, waitingClient(t, f.client, vip4+":143"))
			}
			command := []string{"disable", own, "--virtual", "web"}
			if tt.name == "deadline" {
				command = []string{"drain", own, "--virtual", "web", "--deadline", "1s", "--wait"}
			}
			if out := f.must(command...); !strings.Contains(out, tt.note) {
				t.Errorf("want %q in:\n%s", tt.note, out)
			}
			if got := countResets(time.Second, web...); got != tt.webCut {
				t.Errorf("%d connections of web were cut, want %d", got, tt.webCut)
			}
			if got := countResets(time.Second, mail...); got != tt.mailCut {
				t.Errorf("%d connections of mail were cut, want %d", got, tt.mailCut)
			}
			if problem := f.status().Virtuals[0].NotCut; problem != "" {
				t.Errorf("the status has a problem: %s", problem)
			}
			f.must("disable", own, "--virtual", "mail")
			if got, want := countResets(time.Second, append(web, mail...)...), 20-tt.webCut-tt.mailCut; got != want {
				t.Errorf("the second cut ended %d connections, want the remaining %d", got, want)
			}
		})
	}
}

// TestDebianCutAfterStart: a standby that is a real server is stopped during its drain, and starts after the deadline.
func TestDebianCutAfterStart(t *testing.T) {
	c, _ := newTwoMachines(t)
	one, two := c.lbs[0], c.lbs[1]
	two.host.QuietServer(":9")
	file := func(i int) string {
		return c.twoMachinesWith(i, "[[virtual]]\naddress = '"+vip4+":9'\ncheck = { type = 'on' }\nreal = ['"+web2+"']\n")
	}
	one.reload(file(0))
	two.reload(file(1))
	lab.Eventually(t, "the service serves", func() bool { return one.status().Virtuals[0].Serving })
	pool := c.client.Rest(5, vip4+":9")
	for _, canceled := range []bool{true, false} {
		one.must("drain", web2, "--deadline", "6s")
		two.stop()
		want := 0
		if canceled {
			one.must("enable", web2)
			want = 5
		}
		time.Sleep(7 * time.Second)
		two.start(file(1))
		time.Sleep(5 * time.Second)
		if sockets := two.host.Run("ss", "-Htn", "src", vip4+":9"); strings.Count(sockets, "ESTAB") != want {
			t.Fatalf("canceled: %t; want %d connections, got:\n%s", canceled, want, sockets)
		}
		if canceled {
			atMostBroken(t, "after a canceled drain", pool, 0)
		}
	}
}
