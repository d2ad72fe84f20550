package monitoring

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// awaitProblemOnAll waits until each director shows a problem of one of them, in the JSON, the exit status and --nagios.
func awaitProblemOnAll(c *farm.Cluster, code string, of *farm.Director, nagios string) {
	c.T.Helper()
	for _, l := range c.Directors {
		lab.Eventually(c.T, l.Name+" shows "+code+" of "+of.Name, func() bool {
			return slices.ContainsFunc(l.Status().Problems, func(p status.Problem) bool { return p.Code == code && p.Director == of.Name })
		})
		if out, exit := l.Try("status"); exit != 2 {
			c.T.Errorf("%s: status on %s exits with %d:\n%s", code, l.Name, exit, out)
		}
		out, _ := l.Try("status", "--nagios")
		scenario.Says(c.T, out, "IPVSD "+nagios)
	}
}

func awaitNoProblem(c *farm.Cluster) {
	c.T.Helper()
	for _, l := range c.Directors {
		lab.Eventually(c.T, l.Name+" shows no problem", func() bool { return len(l.Status().Problems) == 0 })
	}
}

// TestOneTruth causes faults that only some outputs, or only one director, used to show.
func TestOneTruth(t *testing.T) {
	c := farm.NewCluster(t, 2)
	share := t.TempDir() + "/share"
	ask := func(text string) {
		farm.WriteFile(t, share, text, 0o644)
	}
	ask("100")
	file := func(i int) string {
		return c.File(i, farm.Witnessed) + "[[virtual]]\nname = \"shop\"\naddress = \"192.168.0.105:81\"\nscheduler = \"wlc\"\n" +
			"check = { type = \"agent\", port = 82 }\nreal = [{ " + farm.Real1 + ", weight = 10 }]\n"
	}
	c.Nodes[0].Web(":81", "shop")
	agent, err := c.Nodes[0].Listen("tcp", ":82")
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
	c.StartWith(file)
	one, two := c.Directors[0], c.Directors[1]
	awaitNoProblem(c)

	ask("0")
	awaitProblemOnAll(c, "not_serving", one, "CRITICAL")
	if _, err := c.Client.Get("http://192.168.0.105:81/", time.Second); err == nil || one.Status().Virtuals[2].Serving {
		t.Errorf("the agent asks for 0 %%: the client gets %v, and the status has %+v", err, one.Status().Virtuals[2])
	}
	ask("50")
	awaitNoProblem(c)
	planned := t.TempDir() + "/planned.toml"
	farm.WriteFile(t, planned, strings.Replace(file(0), "weight = 10", "weight = 0", 1), 0o644)
	out, _ := one.Try("plan", "-c", planned)
	scenario.Says(t, out, "-e -t 192.168.0.105:81 -r 192.168.0.101:81 -g -w 0")

	for text, code := range map[string]string{file(1) + "typo": "file_refused", file(1) + "quiescent = false\n": "files_differ"} {
		for _, text := range []string{text, file(1)} {
			two.HangUp(text)
			if text != file(1) {
				awaitProblemOnAll(c, code, two, "WARNING")
			}
		}
		awaitNoProblem(c)
	}

	for _, h := range c.Nodes {
		h.Run("ip", "addr", "del", farm.VIP4+"/32", "dev", "lo")
	}
	defer c.Client.Load("http://192.168.0.105/").Stop()
	awaitProblemOnAll(c, "clients_fail", one, "CRITICAL")
}
