package inplace

import (
	"strings"
	"testing"
	"time"
)

// Parts of keepalived's file.
const (
	defineScript = "vrrp_script check {\n script " + scriptFile + "\n interval 2\n fall 2\n}\n"
	trackScript  = " track_script {\n  check\n }\n"
	useVMAC      = " use_vmac\n"
)

func TestWithoutVirtualServers(t *testing.T) { switchAndGoBack(t, setup{old: keepalived, proxy: true}) }

// No command takes a slow script, or the child that it leaves behind, for a server.
func TestSlowScript(t *testing.T) {
	const slow = "vrrp_script check {\n script " + scriptFile + "\n interval 9\n}\n"
	switchAndGoBack(t, setup{old: keepalived, script: "sleep 20 >/dev/null 2>&1 &\nsleep 7", global: slow, instance: trackScript})
}

func TestScriptNeedsRoot(t *testing.T) {
	f := newFarm(t, setup{old: keepalived, proxy: true, script: "killall -0 haproxy", global: defineScript, instance: trackScript})
	c := f.startClients()
	c.watchSteps(1, 1)
	f.lb2.wantRefusal("stop-old", scriptFile, "Programs that need root")
	f.lb2.sh("! systemctl is-active ipvsd")
	for _, d := range f.directors {
		d.writeScript("pgrep -x haproxy")
	}
	c.watchSteps(2, 9)
	f.wantOldProgramBack(c)
}

func TestCheckFailsOnStandby(t *testing.T) {
	f := newFarm(t, setup{old: keepalived})
	c := f.startClients()
	c.watchSteps(1, 1)
	server := f.realServers()[0]
	f.lb2.Run("ip", "route", "add", "prohibit", server)
	f.lb2.wantRefusal("stop-old", server, "is down")
	f.lb2.Run("ip", "route", "del", "prohibit", server)
	c.watchSteps(9, 9)
	f.wantOldProgramBack(c)
}

func TestScriptStartsNginx(t *testing.T) {
	const script = `echo 'pid /run/nginx.pid; events {} http { server { listen 8080; } }' >/etc/nginx/nginx.conf
		pgrep -x nginx || /usr/sbin/nginx`
	f := newFarm(t, setup{old: keepalived, script: script, global: defineScript, instance: trackScript})
	c := f.startClients()
	f.writeConfiguration()
	const cure = "a unit of its own"
	f.lb1.wantRefusal("check", "nginx", cure)
	f.lb2.wantRefusal("stop-old", "nginx", cure)
	f.lb1.wantRefusal("kill-old", "nginx", cure)
	for _, d := range f.directors {
		d.writeScript("true")
		d.sh("sleep 1; nginx -s stop; sleep 1; systemctl start nginx")
	}
	for _, d := range f.directors {
		d.run("check")
	}
	c.watchSteps(2, 4)
	f.lb1.sh("systemctl is-active nginx")
	c.stop()
}

func TestVIPOnStandby(t *testing.T) {
	f := newFarm(t, setup{old: keepalived, ownVIP: true})
	own := address{standbyVIP, "32", "eth0"}
	f.await("only lb2 has its own VIP", func() bool { return f.lb2.has(own) && !f.lb1.has(own) })
	c := f.startClients()
	c.watchSteps(1, 1)
	f.lb2.wantRefusal("stop-old", standbyVIP, "move all VIPs")
	time.Sleep(pause)
	if !f.lb2.has(own) {
		t.Errorf("lb2 has lost %s", standbyVIP)
	}
	c.stop()
}

// The operator installs the importer's drop-in for root, and disables the script for steps 7 and 8.
func TestNotifyStopsProxy(t *testing.T) {
	const script = "case $3 in MASTER) systemctl start haproxy ;; *) systemctl stop haproxy ;; esac"
	f := newFarm(t, setup{old: keepalived, proxy: true, script: script, instance: " notify " + scriptFile + "\n"})
	c := f.startClients()
	c.watchSteps(1, 1)
	f.lb2.wantRefusal("stop-old", "hook", "Programs that need root")
	for _, d := range f.directors {
		_, dropIn, _ := strings.Cut(d.importNotes, "\nmkdir")
		d.sh("mkdir" + dropIn)
	}
	c.watchSteps(2, 6)
	f.lb1.writeScript("true")
	c.watchSteps(7, 8)
	f.lb1.writeScript(script)
	c.watchSteps(9, 9)
	f.wantOldProgramBack(c)
}

// After the refusal, the page promises a working switch, but not one without a loss.
func TestVirtualMAC(t *testing.T) {
	f := newFarm(t, setup{old: keepalived, instance: useVMAC})
	c := f.startClients()
	f.writeConfiguration()
	const cure = " --only-vips vrrp.54"
	f.lb1.wantRefusal("check", cure)
	f.lb1.wantRefusal("kill-old", cure)
	c.stop()
	f.adoptFlags = cure
	for _, d := range f.directors {
		d.run("check")
	}
	for _, step := range f.steps()[1:] {
		step.do()
		time.Sleep(pause)
	}
	f.wantOldProgramOnly()
	f.wantOldFailover()
}

func TestStep7WithoutStep6(t *testing.T) {
	f := newFarm(t, setup{old: keepalived})
	c := f.startClients()
	c.watchSteps(1, 5)
	for _, block := range []string{"start-keepalived", "release"} {
		f.lb1.wantRefusal(block, "has no VIP")
		f.lb2.wantRefusal(block, "runs on another director")
	}
	c.watchSteps(6, 9)
	f.wantOldProgramBack(c)
}

// The trial on lb2 can't show that a script needs root only on lb1.
func TestBackWithoutHolder(t *testing.T) {
	const script = `[ "$(hostname)" = lb2 ] || [ "$(id -u)" = 0 ]`
	f := newFarm(t, setup{old: keepalived, script: script, global: defineScript, instance: trackScript})
	f.prepare()
	f.stopOldStandby()
	f.lb1.run("kill-old")
	f.lb1.run("adopt")
	f.await("no machine has the VIP", func() bool { return len(f.holders()) == 0 })
	f.lb1.wantRefusal("start-keepalived", "has no VIP", "Go back")
	for _, block := range []string{"stop-standby", "start-old"} {
		for _, d := range f.directors {
			d.run(block)
		}
	}
	f.wantOldProgramOnly()
}

// If lb1 reboots while ipvsd is on trial, its keepalived is the only holder afterward.
func TestRebootDuringTrial(t *testing.T) {
	const slow = "vrrp_script check {\n script " + scriptFile + "\n interval 1\n timeout 40\n}\n"
	f := newFarm(t, setup{old: keepalived, script: "true", global: slow, instance: trackScript})
	f.prepare()
	trial := f.lb2.Start(f.lb2.Enter("bash", "-ec", f.commands("stop-old"))...)
	f.await("ipvsd runs on lb2", func() bool { return f.lb2.succeeds("systemctl is-active ipvsd") })
	f.lb1.powerOff()
	f.await("the trial has ended", func() bool { return !trial.Running() })
	if out := trial.Output(); !strings.Contains(out, "took the VIPs") {
		t.Errorf("the trial doesn't report the takeover:\n%s", out)
	}
	f.lb1.powerOn()
	f.wantHolderAfterReboot(2)
}
