package manual

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// must runs a text in the shell of a machine of the tutorial, and returns its output.
func (w *walk) must(name, text string) string {
	w.t.Helper()
	out, err := w.command(w.t.Context(), w.hosts[name], text).CombinedOutput()
	if err != nil {
		w.t.Fatalf("%s# %s: %v\n%s\n%s", name, text, err, out, w.logs())
	}
	return string(out)
}

// paste runs the commands that `ipvsd init` has printed on lb1, each where its step says.
func (w *walk) paste(printed string) {
	w.t.Helper()
	names := map[string]string{"101": "web1", "102": "web2", "104": "lb2"}
	var where []string
	for line := range strings.Lines(printed) {
		if command, ok := strings.CutPrefix(line, "    "); ok {
			for _, name := range where {
				w.must(name, command)
			}
		} else if strings.Contains(line, "n this machine") {
			where = []string{"lb1"}
		} else if strings.Contains(line, ". On each ") {
			where = nil
			for _, m := range regexp.MustCompile(`192\.168\.0\.(\d+)`).FindAllStringSubmatch(line, -1) {
				where = append(where, names[m[1]])
			}
		}
	}
}

// interruptInit sends a signal to `ipvsd init` on lb1 while it waits for its second answer.
func (w *walk) interruptInit(signal syscall.Signal) {
	w.t.Helper()
	lb1 := w.hosts["lb1"]
	cmd := w.command(w.t.Context(), lb1, "exec ipvsd init")
	answers, err := cmd.StdinPipe()
	if err != nil {
		w.t.Fatal(err)
	}
	p := lb1.StartCmd(cmd)
	fmt.Fprintln(answers, "192.168.0.105:80")
	lab.Eventually(w.t, "the second question", func() bool { return strings.Count(p.Output(), "\n> ") == 2 })
	p.Signal(signal)
	lab.Eventually(w.t, "the end of ipvsd init", func() bool { return !p.Running() })
	if !strings.HasSuffix(p.Output(), "interrupted; nothing was written\n") {
		w.t.Errorf("after the signal %q:\n%s", signal, p.Output())
	}
}

// TestInit goes from bare machines to a farm with two directors, by answering the questions and pasting the commands.
func TestInit(t *testing.T) {
	w := newWalk(t)
	self := httptest.NewUnstartedServer(nil) // for its certificate, which no director trusts
	self.StartTLS()
	defer self.Close()
	for _, name := range []string{"web1", "web2", "lb1", "lb2"} {
		if h := w.hosts[name]; name[0] == 'w' {
			web := h.Web(":80", name)
			web.Page("/", http.StatusMovedPermanently, "")
			web.Page("/page", http.StatusOK, name)
			h.WebTLS(":443", name, self.TLS.Certificates[0])
			h.Echo("tcp", ":7", name)
		}
		w.must(name, "apt install -y ./ipvsd_*.deb")
	}
	w.interruptInit(syscall.SIGINT)
	w.interruptInit(syscall.SIGTERM)
	out := w.must("lb1", "! echo 192.168.0.105:80 | ipvsd init; ls -A /etc/ipvsd")
	if !strings.HasSuffix(out, "nothing was written\nconf.d\ndiscover\n") {
		t.Errorf("after signals and the end of the input:\n%s", out)
	}
	printed := w.must("lb1", `umask 077; printf '%s\n' 192.168.0.105:80,443,7 '192.168.0.101, 192.168.0.102' lb2 192.168.0.104 | ipvsd init`)
	if strings.Contains(printed, "warning") {
		t.Errorf("a warning about a good farm:\n%s", printed)
	}
	const want = "ipvsd 600\nipvsd 640\n/etc/ipvsd/ipvsd.toml: fine: 3 virtual services, 6 real servers\n"
	if got := w.must("lb1", "stat -c '%U %a' /etc/ipvsd/cluster.key /etc/ipvsd/ipvsd.toml; ipvsd config check"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	w.paste(printed)
	for _, name := range []string{"lb1", "lb2"} {
		w.run(&block{text: "ipvsd status", again: true}, name)
	}
	w.must("lb1", "echo '# changed' >>/etc/ipvsd/ipvsd.toml; ipvsd apply --all --confirm 5m; ipvsd confirm")
	w.must("lb2", "grep -q '# changed' /etc/ipvsd/ipvsd.toml")

	client := w.hosts["client"]
	load, hold := client.Load("http://192.168.0.105/page"), client.Hold("tcp", "192.168.0.105:7")
	time.Sleep(scenario.SyncDelay)
	w.run(&block{text: "ipvsd failover", again: true}, "lb1")
	time.Sleep(time.Second)
	r := load.Stop()
	if scenario.NoneFailed(t, r); len(r.Servers) != 2 {
		t.Errorf("want answers from both real servers: %v", r)
	}
	active := "lb1"
	if farm.HasAddress(w.hosts["lb2"], "eth0", "192.168.0.105/32") {
		active = "lb2"
	}
	w.must(active, "systemctl poweroff -ff")
	lab.Eventually(t, "the other director serves", func() bool {
		_, err := client.Get("http://192.168.0.105/page", 500*time.Millisecond)
		return err == nil
	})
	w.must("client", "curl -fsk https://192.168.0.105/")
	if r := hold.Stop(); r.Broken != nil {
		t.Errorf("held connection: %v", r)
	}
}
