package monitoring

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestOperatorIsTold follows a pair through the death of a real server and a failover, by mail, webhook and monitoring
// plug-in. During the failover the chat doesn't answer.
func TestOperatorIsTold(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	c := farm.ClusterOf(f, 2)
	mail := newMailbox(t, f.Client, "192.168.0.1:25")
	var mu sync.Mutex
	var posts []string
	hangs := false
	l, err := f.Client.Listen("tcp", "192.168.0.1:8065")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		_ = http.Serve(l, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			mu.Lock()
			hang := hangs
			if hangs = false; !hang && r.URL.Path == "/hooks/SECRET" {
				posts = append(posts, string(body))
			}
			mu.Unlock()
			if hang {
				<-r.Context().Done()
			}
		}))
	}()
	posted := func(text string) int {
		mu.Lock()
		defer mu.Unlock()
		return strings.Count(strings.Join(posts, ""), text)
	}
	plugin := func(l *farm.Director, code int, want string) {
		t.Helper()
		out, got := l.Try("status", "--nagios")
		if got != code || !strings.HasPrefix(out, "IPVSD "+want) {
			t.Errorf("%s: exit %d, %swant %d, %s", l.Name, got, out, code, want)
		}
	}
	c.StartAll(farm.Witnessed + `
[email]
to = ["ops@example.org"]
smtp = "192.168.0.1:25"
role_changes = true
[webhook]
url = "http://192.168.0.1:8065/hooks/SECRET"
timeout = "3s"`)
	one, two := c.Directors[0], c.Directors[1]
	lab.Eventually(t, "both roles are posted", func() bool {
		return posted("`loadb1` is now active") > 0 && posted("`loadb2` is now") > 0
	})
	plugin(one, 0, "OK - active")
	plugin(two, 0, "OK - standby")

	webs[1].Page(farm.TestPage, 500, "no")
	down := "real server `192.168.0.102:80` of `web` is down"
	lab.Eventually(t, "the real server is posted", func() bool { return posted(down) > 0 })
	plugin(one, 1, "WARNING - web: 192.168.0.102:80 is down")
	time.Sleep(6 * time.Second)

	mu.Lock()
	hangs = true
	mu.Unlock()
	takeover, mails := "`loadb2` is now active for group `default`", len(mail.got())
	before := posted(takeover)
	load := f.Client.Load("http://192.168.0.105/")
	one.Proc.Kill()
	one.Host.Cut()
	lab.Within(t, 2*time.Second, "loadb2 has the address", two.HoldsVIP)
	lab.Eventually(t, "the second attempt has the failover", func() bool { return posted(takeover) > before })
	if r := load.Stop(); r.Outage.Duration() > 2*time.Second {
		t.Errorf("clients waited for the chat: %v", r)
	}
	lab.Eventually(t, "mail about the failover", func() bool {
		return slices.ContainsFunc(mail.got()[mails:], func(m string) bool {
			return strings.Contains(m, "Subject: [ipvsd loadb2] now active for group default") && strings.Contains(m, "from loadb1")
		})
	})
	if n := posted(down); n != 1 {
		t.Errorf("the real server was posted %d times", n)
	}
	plugin(one, 2, "CRITICAL - no director is running")
	plugin(two, 1, "WARNING - director loadb1 is")
	webs[0].Page(farm.TestPage, 500, "no")
	lab.Eventually(t, "the virtual service is posted", func() bool { return posted(`"event":"virtual_down"`) == 1 })
	plugin(two, 2, "CRITICAL - web: no real server is up")

	st, _ := two.Try("status", "--json")
	if log := two.Proc.Output(); !strings.Contains(log, "no answer within 3s") ||
		strings.Contains(log+st, "SECRET") || strings.Contains(log+st, ":8065") {
		t.Errorf("the log lacks the timeout, or has the URL; status:\n%s", st)
	}
}
