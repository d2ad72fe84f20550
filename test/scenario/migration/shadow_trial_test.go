package migration

import (
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// laptop is a machine on which an ordinary user has built ipvsd in /run/trial, and has copied the files of a director there.
// Of their real servers, the second web server is down, and the check program for port 3306 is missing.
type laptop struct{ *farm.Farm }

func newLaptop(t *testing.T) laptop {
	f, webs := farm.NewDR(t, 2)
	webs[1].Close()
	f.Host.Private("/run")
	f.Host.Run("sh", "-ec", `chmod 755 /run; cp -r testdata/trial /run; cd /run/trial; install -D "$0" bin/ipvsd
		printf '#!/bin/sh\ntouch /run/trial/notified\n' >notify; chmod 755 notify; chown -R nobody .`, farm.Binary())
	return laptop{f}
}

func (laptop) asUser(script string) []string {
	return []string{"setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "sh", "-c", "cd /run/trial; " + script}
}

func (l laptop) output(script string) string {
	out, _ := l.Host.Try(l.asUser(script)...) // the status exits with 2, because servers are down
	return out
}

// try follows the README with this file. It returns the shadow, and what the second terminal shows.
func (l laptop) try(file string) (*lab.Proc, string) {
	l.T.Helper()
	command := strings.Replace(scenario.ShellBlock(l.T, "README.md", "trial"), "ldirectord.cf", file, 1)
	shadow := l.Host.Start(l.asUser("exec " + command)...)
	farm.LogOnFailure(l.T, file, shadow)
	lab.Eventually(l.T, "the shadow is ready", func() bool { return l.output("curl -s 127.0.0.1:9117/readyz") == "ready\n" })
	time.Sleep(5 * time.Second) // for a comparison, and for hooks that must not run
	return shadow, l.output(scenario.ShellBlock(l.T, "README.md", "trial-status"))
}

func TestShadowTrialWithoutIPVS(t *testing.T) {
	l := newLaptop(t)
	l.Host.Run("sh", "-c", `rmmod $(grep -o '^ip_vs_[a-z_]*' /proc/modules) ip_vs`)
	scenario.Says(t, l.output("bin/ipvsd director --shadow -c ldirectord.cf"), "--socket")
	falseClaim := regexp.MustCompile(`.*(standby|IPVS table|(steps?|weight) in the kernel|kernel was|are refused).*`)
	for _, file := range []string{"ldirectord.cf", "keepalived.conf"} {
		shadow, shown := l.try(file)
		scenario.Says(t, shown, "shadow (changes nothing)", "4 servers: 2 up, 2 down", "nothing is compared",
			`ipvsd_real_server_up{virtual="192.0.2.10:80",real="192.168.0.101:80"} 1`)
		scenario.Says(t, l.output("curl -s http://127.0.0.1:9117/"), "<title>")
		scenario.Says(t, l.output("bin/ipvsd director --shadow --socket trial.sock -c "+file), "is running", "--socket")
		if file == "keepalived.conf" {
			scenario.Says(t, l.output("bin/ipvsd doctor --socket trial.sock"), "a shadow with the file", "ipvsd config import", "nothing found")
		}

		explained := l.output("for about in --since=1h 192.168.0.102 192.0.2.77; do bin/ipvsd explain --socket trial.sock $about; done")
		scenario.Says(t, explained, "the shadow's table", "a shadow has no clients")
		if file == "ldirectord.cf" { // only this file removes a server that is down
			scenario.Says(t, explained, "added to the shadow's table", "not in the shadow's table")
		}
		events := l.output("curl -s 127.0.0.1:9117/api/v1/journal")
		scenario.Says(t, events, "steps in memory")
		for _, line := range falseClaim.FindAllString(shown+explained+events, -1) {
			t.Errorf("with %s, the shadow claims: %s", file, line)
		}
		if log := shadow.Output(); strings.Contains(log, `msg="sysctl`) {
			t.Errorf("with %s, the shadow minds sysctls that it doesn't use:\n%s", file, log)
		}
		shadow.Signal(syscall.SIGINT)
		lab.Eventually(t, "the shadow ends", func() bool { return !shadow.Running() })
	}
	if found := l.output("ls notified /proc/net/ip_vs 2>/dev/null"); found != "" {
		t.Errorf("a hook has run, or the module was loaded: %s", found)
	}
}

// TestShadowTrialWithIPVS: the module is loaded, as on a director, but the user may not read its table.
func TestShadowTrialWithIPVS(t *testing.T) {
	_, shown := newLaptop(t).try("ldirectord.cf")
	scenario.Says(t, shown, "4 servers: 2 up, 2 down", "run the shadow as root")
}
