package migration

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestLdirectordStalePIDFile: a process that has only the number and the command line of a killed daemon is none.
func TestLdirectordStalePIDFile(t *testing.T) {
	f := newLdFarm(t)
	f.put(defaultCF, cfHead+cfWeb)
	const asNobody = "exec setpriv --reuid=65534 --regid=65534 --clear-groups "
	for _, script := range []string{
		asNobody + `perl -e 'sleep 999' ldirectord start`,
		asNobody + `bash -c 'exec -a ldirectord sleep 999'`,
		`exec setpriv --ruid=65534 perl -e 'sleep 999' ldirectord start`,
		`exec -a ldirectord sleep 999`, // as a set-user-ID program that a user has started
	} {
		other := f.Host.Start("bash", "-c", script)
		lab.Eventually(t, "it has its command line", func() bool {
			return !strings.Contains(f.read(fmt.Sprintf("/proc/%d/cmdline", other.PID())), "exec")
		})
		time.Sleep(time.Second)
		for _, action := range []string{"stop", "start"} {
			f.put("/run/ldirectord.ldirectord.pid", fmt.Sprintln(other.PID()))
			f.want(1, "ldirectord status", "stale pid file")
			f.want(0, "ldirectord "+action)
		}
		if _, err := f.Client.Get("http://"+farm.VIP4+"/", time.Second); err != nil || !other.Running() {
			t.Fatalf("%s: a client: %v; the process runs: %t", script, err, other.Running())
		}
		pid := f.pid("ldirectord")
		f.kill(pid, syscall.SIGKILL)
		lab.Eventually(t, "the daemon has ended", func() bool { return hasEnded(pid) })
		f.want(0, "ldirectord stop")
		if files := f.pidFiles(); len(files) > 0 {
			t.Fatalf("stop has left the pid files %v", files)
		}
		f.Host.Run("ipvsadm", "-C")
	}

	// Other users still find the daemon, and root does so if its lock file was removed.
	f.want(0, "ldirectord start")
	f.Host.Run("sh", "-ec", `install "$0" /run/ldirectord; rm /run/ipvsd-ldirectord/*.lock
		`+asNobody+"/run/ldirectord status", farm.Binary())
	f.want(0, "ldirectord status", "is running")
}

func checkTOML(command string) string {
	return "[director]\nautoreload = true\n[[virtual]]\naddress = \"" + farm.VIP4 + ":80\"\nscheduler = \"rr\"\n" +
		"check = { type = \"external\", interval = \"2s\", timeout = \"2s\", command = [" + command + "] }\n" +
		"real = [{ address = \"192.168.0.101\" }]\n"
}

func checkKeepalived(global, check string) string {
	return "global_defs {\n" + global + "\n}\nvirtual_server " + farm.VIP4 + " 80 {\ndelay_loop 2\nlb_algo rr\nlb_kind DR\nprotocol TCP\n" +
		"real_server 192.168.0.101 80 {\nMISC_CHECK {\n" + check + "\n}\n}\n}\n"
}

// TestShadowGivesUpRoot: no program runs as root that another user can change or choose, or that keepalived runs as
// another user. The shadow still reads the kernel's table.
func TestShadowGivesUpRoot(t *testing.T) {
	f := scenario.NewShadowUsers(t)
	load := f.Client.Load("http://"+farm.VIP4+"/", lab.Every(time.Second))
	const root, ipvsd, mon, nobody = "0", "4001", "4002", "65534"
	const own = "misc_path /run/check"
	f.Put("/run/list.json", `[{"targets": ["192.168.0.101:80"]}]`)
	discovered := strings.Replace(checkTOML(`"/run/mon/check"`), `real = [{ address = "192.168.0.101" }]`, `discover = { file = "/run/list.json" }`, 1)
	f.Put("/run/mon/included.conf", checkKeepalived("", own))
	for _, c := range []struct{ name, text, script, want string }{
		{"roots.toml", checkTOML(`"/run/check", "/tmp/flag"`), "", ipvsd},
		{"ipvsds.toml", checkTOML(`"/run/check"`), "chown ipvsd /run/ipvsds.toml", ipvsd},
		{"mons.toml", checkTOML(`"/run/check"`), "chown mon /run/mons.toml", mon},
		{"program.toml", checkTOML(`"/run/mon/check"`), "", mon},
		{"two.toml", checkTOML(`"/bin/sh", "-c", "/run/mon/check && /run/bob"`), "", nobody},
		{"discovered.toml", discovered, "", mon},
		{"program.cf", "checkinterval=2\nvirtual=" + farm.VIP4 + ":80\n\treal=192.168.0.101:80 gate\n\tscheduler=rr\n\tchecktype=external\n" +
			"\tcheckcommand=/run/mon/check\n", "", mon},
		{"roots.conf", checkKeepalived("", own), "", root},
		{"user.conf", checkKeepalived("script_user bob", own+"\nuser mon"), "chmod 600 /run/user.conf", mon},
		{"script_user.conf", checkKeepalived("script_user mon", own), "", mon},
		{"arguments.conf", checkKeepalived("", `misc_path "/run/mon/check 192.168.0.101"`), "", mon},
		{"include.conf", "global_defs {\n}\ninclude /run/mon/included.conf\n", "", mon},
		{"default.conf", checkKeepalived("", own), "echo keepalived_script:x:4004:4004::/:/bin/false >>/etc/passwd", "4004"},
	} {
		f.Put("/run/"+c.name, c.text)
		f.Sh(c.script)
		scenario.StartShadow(f.Farm, "/run/"+c.name)
		got, s := f.Users(), f.Status().Shadow
		if got != c.want || s.Error != "" || s.Differing != 0 {
			t.Errorf("%s: the checks ran as %q, want %s; %+v", c.name, got, c.want, s)
		}
		scenario.EndDirector(f.Farm, syscall.SIGTERM)
		f.Sh("rm -f /run/out/ran")
	}
	scenario.NoneFailed(t, load.Stop())

	f.Put("/run/unknown.conf", checkKeepalived("script_user eve", own))
	scenario.Says(t, f.WantExit(1, "director", "--shadow", "-c", "/run/unknown.conf"), `"eve"`)
}

// TestShadowReloadGivesNoRights: a reload brings no program of a user whose rights the shadow doesn't have.
func TestShadowReloadGivesNoRights(t *testing.T) {
	f := scenario.NewShadowUsers(t)
	const file = "/run/shadow.toml"
	for _, c := range []struct{ first, before, between, second, refusal, want string }{
		{first: `"/bin/true"`, before: "chown ipvsd " + file, second: `"/run/check"`, want: "4001"},
		{first: `"/bin/true"`, second: `"/run/check"`, want: "4001"},
		{first: `"/bin/true"`, between: "chown ipvsd " + file, second: `"/run/check"`, refusal: "belongs to the user ipvsd"},
		{first: `"/bin/true"`, second: `"/run/mon/check"`, refusal: "belongs to the user mon"},
		{first: `"/bin/true", "/run/mon/check"`, second: `"/run/bob"`, refusal: "belongs to the user bob"},
		{first: `"/bin/true", "/run/mon/check"`, between: "chmod 600 " + file, second: `"/run/check"`, refusal: "who can't read it"},
	} {
		f.Put(file, checkTOML(c.first))
		f.Sh(c.before)
		scenario.StartShadow(f.Farm, file)
		f.Sh(c.between)
		f.Put(file, checkTOML(c.second))
		f.Await("the shadow has read the file", func(s status.Status) bool { return s.Config.Reloads["ok"]+s.Config.Reloads["refused"] > 0 })
		got, refusal := f.Users(), f.Status().Config.Error
		if got != c.want || !strings.Contains(refusal, c.refusal) {
			t.Errorf("%+v: the checks ran as %q; error %q", c, got, refusal)
		}
		scenario.EndDirector(f.Farm, syscall.SIGTERM)
		f.Sh("rm -f /run/out/ran " + file)
	}
}

// TestSocketInDirectoryOfAnother: root follows no link that the owner of the directory has put there.
func TestSocketInDirectoryOfAnother(t *testing.T) {
	f := scenario.NewShadowUsers(t)
	f.Put("/run/own.toml", checkTOML(`"/bin/true"`))
	f.Sh("mkdir /etc/closed; cd /run/ipvsd; ln -s /etc/closed/file a.sock.lock; ln -s /etc/closed link; chown -h ipvsd *")
	for _, command := range [][]string{{"director"}, {"director", "--shadow"}} {
		for socket, want := range map[string]string{"a.sock": "is a symbolic link", "link/a.sock": "can replace", "link/new/a.sock": "can replace"} {
			argv := append([]string{"timeout", "10", farm.Binary()}, append(command, "-c", "/run/own.toml", "--socket", "/run/ipvsd/"+socket)...)
			out, _ := f.Host.Try(argv...)
			if made := f.Sh("ls /etc/closed"); made != "" || !strings.Contains(out, want) {
				t.Fatalf("%v with %s has made %q:\n%s", command, socket, made, out)
			}
		}
	}
	f.Host.Start(farm.Binary(), "director", "--shadow", "-c", "/run/own.toml", "--socket", "/run/ipvsd/b.sock")
	lab.Eventually(t, "the shadow answers", func() bool {
		_, code := farm.TryOn(t, f.Host, "status", "--socket", "/run/ipvsd/b.sock")
		return code != 1
	})
	if got := f.Sh("stat -c '%U:%G %a' /run/ipvsd/b.sock"); got != "root:ipvsd 660" {
		t.Errorf("the socket: %s", got)
	}
}

// TestNoteOnRightsFollowsADenial: root is told that it has the rights of the user ipvsd only if they fell short.
func TestNoteOnRightsFollowsADenial(t *testing.T) {
	f := scenario.NewShadowUsers(t)
	f.Sh("echo secret >/run/closed; chmod 700 /run/closed")
	for text, want := range map[string]bool{
		checkTOML(`"/run/closed"`):            true,
		`include = ["/run/closed"]`:           true,
		checkTOML(`"/run/check-permissions"`): false,
	} {
		f.Put("/run/own.toml", text)
		f.Sh("chown ipvsd /run/own.toml")
		out, _ := farm.TryOn(t, f.Host, "config", "check", "-c", "/run/own.toml")
		if got := strings.Contains(out, "only the rights of the user ipvsd"); got != want {
			t.Errorf("has the note: %t, want %t\n%s", got, want, out)
		}
	}
}
