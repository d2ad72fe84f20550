package migration

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// awaitLines waits until a file of the farm has exactly these lines.
func awaitLines(f *farm.Farm, name string, lines ...string) {
	f.T.Helper()
	lab.Eventually(f.T, fmt.Sprintf("%s has %q", name, lines), func() bool {
		text, _ := os.ReadFile(f.Path(name))
		return string(text) == strings.Join(lines, "\n")+"\n"
	})
}

// TestLdirectordFile runs a director with an ldirectord.cf, which is edited under traffic.
func TestLdirectordFile(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	f.Host.Private("/var/lib/ipvsd")
	// Perl also runs scripts without #!.
	tell := f.Save("tell", "echo \"$*\" >>"+f.Dir+"/told\n")
	check := f.Save("check", "echo \"$*\" >"+f.Dir+"/checked\n")
	edit := func(autoreload, more string) string {
		return f.Save("web.cf", fmt.Sprintf(`checkinterval=1
autoreload=%s
callback=%q
virtual=192.168.0.105:21
	real=localhost:2121 gate
	checktype=external
	checkcommand=%s
	cleanstop=no
virtual=192.168.0.105:110
	real=192.168.0.101:80 gate
	login="ann"
	passwd="hush hush"
	checktimeout=1
	emailalertstatus=none
virtual=192.168.0.105:80
	request=%q
	fallbackcommand=%[2]s fallback
	real=192.168.0.101 gate
%[5]s`, autoreload, tell, check, farm.TestPage, more))
	}
	file := edit("yes", "\treceive=\"(?!down)\"\n")
	for _, command := range [][]string{{"config", "check"}, {"plan"}, {"probe", "192.168.0.105:80"}, {"doctor"}} {
		out, code := farm.TryOn(t, f.Host, append(command, "-c", file)...)
		if code == 0 || !strings.Contains(out, file+":19") || strings.Contains(f.Table(), farm.VIP4) {
			t.Fatalf("%s: exit status %d, %s\n%s", command, code, out, f.Table())
		}
	}

	edit("yes", "")
	if out, code := farm.TryOn(t, f.Host, "plan", "-c", file); code != 2 || !strings.Contains(out, "-A -t 192.168.0.105:80 -s wrr") {
		t.Errorf("plan: exit status %d, %s", code, out)
	}
	probed, _ := farm.TryOn(t, f.Host, "probe", "-c", file, "192.168.0.105:110")
	if !strings.Contains(probed, "192.168.0.101:80") {
		t.Errorf("probe: %s", probed)
	}
	f.Launch("-c", file)
	f.AwaitTable("-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 1")
	awaitLines(f, "checked", "192.168.0.105 21 127.0.0.1 2121")
	if got := f.Host.Run("sh", "-c", "ip address; ss -Hltn; sysctl net.ipv4.vs.expire_nodest_conn"); strings.Contains(got, farm.VIP4) ||
		strings.Contains(got, "LISTEN") || !strings.HasSuffix(strings.TrimSpace(got), "= 0") {
		t.Errorf("the director has changed the machine:\n%s", got)
	}
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	load := f.Client.Load("http://" + farm.VIP4 + "/")

	const second = "\treal=192.168.0.102 gate\n"
	edit("no", second) // the running file has autoreload
	if !load.WaitFor(func(r lab.Report) bool { return r.Servers["web2"].Count > 0 }, 10*time.Second) {
		t.Fatalf("the new server gets no clients:\n%s", f.Proc.Output())
	}
	awaitLines(f, "told", file)
	edit("no", second) // only the time changes
	time.Sleep(3 * time.Second)
	edit("no", "\tweight=2\n")
	awaitLines(f, "told", file, file)
	if s := f.Status().Config; s.Reloads["ok"] != 1 || s.Error != "" {
		t.Errorf("without autoreload: %+v", s)
	}
	f.Proc.Signal(syscall.SIGHUP)
	f.Await("the error is shown", func(s status.Status) bool { return strings.Contains(s.Config.Error, file+":19: ") })
	f.AwaitTable("-a -t 192.168.0.105:80 -r 192.168.0.102:80 -g -w 1")
	for _, command := range [][]string{{"apply", "--confirm", "1m"}, {"rollback"}, {"apply", "--all", file}} {
		scenario.Says(t, f.WantExit(1, command...), "ldirectord")
	}
	scenario.NoneFailed(t, load.Stop())

	webs[0].Close()
	webs[1].Close()
	awaitLines(f, "told", file, file, "fallback start 192.168.0.105:80 tcp")
	webs[1].Reopen()
	awaitLines(f, "told", file, file, "fallback start 192.168.0.105:80 tcp", "fallback stop 192.168.0.105:80 tcp")

	shown, _ := f.Try("status", "--json")
	f.Proc.Signal(syscall.SIGTERM)
	if err := f.Proc.Wait(10 * time.Second); err != nil || strings.Contains(probed+shown+f.Proc.Output(), "hush") {
		t.Errorf("%v\n%s\n%s\n%s", err, probed, shown, f.Proc.Output())
	}
	if got := f.Table(); strings.Contains(got, ":80") || !strings.Contains(got, "-r 127.0.0.1:21") {
		t.Errorf("after the stop, only the service with cleanstop=no should be left:\n%s", got)
	}
}

// TestImportedRules imports what the real ipvsadm-save writes, with numbers and with names. A director with that file
// builds the same table.
func TestImportedRules(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	f.Host.Own("/etc")
	f.Host.Run("sh", "-c", `cp "$0" /etc/hosts; echo 'hosts: files' >/etc/nsswitch.conf; ipvsadm-restore <"$1"`,
		f.Save("hosts", "192.168.0.105 shop\n192.168.0.101 web1\nfd00::105 shop6\nfd00::101 web1\n"),
		f.Save("rules", `-A -t 192.168.0.105:80 -s wrr
-a -t 192.168.0.105:80 -r 192.168.0.101 -g -w 3
-a -t 192.168.0.105:80 -r 192.168.0.102 -g -w 0
-A -t 192.168.0.105:25 -s mh -b mh-port -p 300 -M 255.255.255.0
-a -t 192.168.0.105:25 -r 192.168.0.101:8080 -m
-a -t 192.168.0.105:25 -r 192.168.0.102 -i --tun-type gue --tun-port 6080 --tun-remcsum
-a -t 192.168.0.105:25 -r [fd00::102]:25 -i
-A -u 192.168.0.105:5060 -s rr -o -p --pe sip
-A --sctp-service 192.168.0.105:9
-A -t [fd00::105]:443 -p 10 -M 64
-a -t [fd00::105]:443 -r [fd00::101]:443
-A -f 6 -6
-a -f 6 -6 -r [fd00::101]:0
-A -f 5
-a -f 5 -r 192.168.0.101:81 -m
`))
	saved := func(options ...string) string { return f.Host.Run(append([]string{"ipvsadm-save"}, options...)...) }
	numbers, names := saved("-n"), saved()
	imported := func(rules string) string {
		return f.Host.Run("sh", "-c", `"$0" config import "$1" 2>/dev/null`, farm.Binary(), f.Save("saved", rules))
	}
	file := imported(numbers)
	if diff := cmp.Diff(file, imported(names)); !strings.Contains(names, "[shop6]:https") || diff != "" {
		t.Errorf("from\n%s\n%s", names, diff)
	}
	f.Host.Run("ipvsadm", "-C")
	f.StartReady(file)
	if got := saved("-n"); got != numbers {
		t.Errorf("the table is\n%s\nwant\n%s", got, numbers)
	}
	if who, err := f.Client.Get("http://"+farm.VIP4+"/", 2*time.Second); who != "web1" {
		t.Errorf("%q, %v", who, err)
	}
}

// TestImportedNotify runs the real keepalived, and then ipvsd with the imported file. Both run the same notify programs
// when they take the addresses and when they stop.
func TestImportedNotify(t *testing.T) {
	f := farm.New(t, 0)
	f.Host.Private("/run")
	tell := f.Save("tell", "#!/bin/sh\ncase $3 in BACKUP) exit;; esac\necho $1 $2 $3 >>"+f.Dir+"/told\n")
	conf := f.Save("keepalived.conf", fmt.Sprintf(`vrrp_instance WRITER {
	interface eth0
	virtual_router_id 5
	priority 100
	virtual_ipaddress {
		192.168.0.105
	}
	notify_master "%s promote"
	notify_stop "%[1]s demote"
}
vrrp_instance READER {
	interface eth0
	virtual_router_id 6
	priority 150
	virtual_ipaddress {
		192.168.0.106
	}
	notify_master "%[1]s read"
	notify %[1]s
}
`, tell))
	f.Host.Run("sh", "-c", `chmod 644 "$0"; chmod -R go-w "$1"`, conf, f.Dir)
	observe := func(p *lab.Proc) []string {
		time.Sleep(10 * time.Second)
		p.Signal(syscall.SIGTERM)
		if err := p.Wait(10 * time.Second); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		told := f.Host.Run("sh", "-c", `cat "$0" && rm "$0"`, f.Path("told"))
		return slices.Sorted(strings.SplitSeq(strings.TrimSpace(told), "\n"))
	}
	want := observe(f.Host.Start("keepalived", "--dont-fork", "--log-console", "--vrrp", "-f", conf))
	file, _ := f.Host.Try("sh", "-c", `"$0" config import --join 192.168.0.103 "$1" 2>/dev/null`, farm.Binary(), conf)
	got := observe(f.StartReady(withoutKey(file)))
	if !slices.Equal(got, want) || len(got) != 5 {
		t.Errorf("ipvsd ran %q, keepalived %q", got, want)
	}
}
