package scenario

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

// awaitProblem waits until each director shows a problem of one of them, in the JSON, the exit status and --nagios.
func (c *cluster) awaitProblem(code string, of *lb, nagios string) {
	c.t.Helper()
	for _, l := range c.lbs {
		lab.Eventually(c.t, l.name+" shows "+code+" of "+of.name, func() bool {
			return slices.ContainsFunc(l.status().Problems, func(p status.Problem) bool { return p.Code == code && p.Director == of.name })
		})
		if out, exit := tryOn(c.t, l.host, "status", "--socket", l.socket()); exit != 2 {
			c.t.Errorf("%s: status on %s exits with %d:\n%s", code, l.name, exit, out)
		}
		out, _ := tryOn(c.t, l.host, "status", "--nagios", "--socket", l.socket())
		says(c.t, out, "IPVSD "+nagios)
	}
}

func (c *cluster) awaitNoProblem() {
	c.t.Helper()
	for _, l := range c.lbs {
		lab.Eventually(c.t, l.name+" shows no problem", func() bool { return len(l.status().Problems) == 0 })
	}
}

// TestOneTruth causes faults that only some outputs, or only one director, used to show.
func TestOneTruth(t *testing.T) {
	c := newCluster(t, 2)
	share := c.dir + "/share"
	ask := func(text string) {
		if err := os.WriteFile(share, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	ask("100")
	file := func(i int) string {
		return c.file(i, witnessed) + "[[virtual]]\nname = \"shop\"\naddress = \"192.168.0.105:81\"\nscheduler = \"wlc\"\n" +
			"check = { type = \"agent\", port = 82 }\nreal = [{ " + rs1 + ", weight = 10 }]\n"
	}
	c.nodes[0].Web(":81", "shop")
	agent, err := c.nodes[0].Listen("tcp", ":82")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { agent.Close() })
	go func() {
		for conn, err := agent.Accept(); err == nil; conn, err = agent.Accept() {
			text, _ := os.ReadFile(share)
			_, _ = conn.Write(append(text, "%\n"...))
			conn.Close()
		}
	}()
	c.startWith(file)
	one, two := c.lbs[0], c.lbs[1]
	c.awaitNoProblem()

	ask("0")
	c.awaitProblem("not_serving", one, "CRITICAL")
	if _, err := c.client.Get("http://192.168.0.105:81/", time.Second); err == nil || one.status().Virtuals[2].Serving {
		t.Errorf("the agent asks for 0 %%: the client gets %v, and the status has %+v", err, one.status().Virtuals[2])
	}
	ask("50")
	c.awaitNoProblem()
	planned := c.dir + "/planned.toml"
	if err := os.WriteFile(planned, []byte(strings.Replace(file(0), "weight = 10", "weight = 0", 1)), 0o644); err != nil {
		t.Fatal(err)
	}
	out, _ := tryOn(t, one.host, "plan", "-c", planned, "--socket", one.socket())
	says(t, out, "-e -t 192.168.0.105:81 -r 192.168.0.101:81 -g -w 0")

	for text, code := range map[string]string{file(1) + "typo": "file_refused", file(1) + "quiescent = false\n": "files_differ"} {
		for _, text := range []string{text, file(1)} {
			if err := os.WriteFile(two.config(), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
			two.proc.Signal(syscall.SIGHUP)
			if text != file(1) {
				c.awaitProblem(code, two, "WARNING")
			}
		}
		c.awaitNoProblem()
	}

	for _, h := range c.nodes {
		h.Run("ip", "addr", "del", vip4+"/32", "dev", "lo")
	}
	defer c.client.Load("http://192.168.0.105/").Stop()
	c.awaitProblem("clients_fail", one, "CRITICAL")
}
