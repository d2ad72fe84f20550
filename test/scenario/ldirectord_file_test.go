package scenario

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

// awaitLines waits until a file of the farm has exactly these lines.
func (f *farm) awaitLines(name string, lines ...string) {
	f.t.Helper()
	lab.Eventually(f.t, fmt.Sprintf("%s has %q", name, lines), func() bool {
		text, _ := os.ReadFile(filepath.Join(f.dir, name))
		return string(text) == strings.Join(lines, "\n")+"\n"
	})
}

// TestLdirectordFile runs a director with an ldirectord.cf, which is edited under traffic.
func TestLdirectordFile(t *testing.T) {
	f, webs := drFarm(t, 2)
	f.director.Private("/var/lib/ipvsd")
	// Perl also runs scripts without #!.
	tell := f.save("tell", "echo \"$*\" >>"+f.dir+"/told\n")
	check := f.save("check", "echo \"$*\" >"+f.dir+"/checked\n")
	edit := func(autoreload, more string) string {
		return f.save("web.cf", fmt.Sprintf(`checkinterval=1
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
%[5]s`, autoreload, tell, check, testPage, more))
	}
	file := edit("yes", "\treceive=\"(?!down)\"\n")
	for _, command := range [][]string{{"config", "check"}, {"plan"}, {"probe", "192.168.0.105:80"}, {"doctor"}} {
		out, code := f.try(append(command, "-c", file)...)
		if code == 0 || !strings.Contains(out, file+":19") || strings.Contains(f.table(), vip4) {
			t.Fatalf("%s: exit status %d, %s\n%s", command, code, out, f.table())
		}
	}

	edit("yes", "")
	if out, code := f.try("plan", "-c", file); code != 2 || !strings.Contains(out, "-A -t 192.168.0.105:80 -s wrr") {
		t.Errorf("plan: exit status %d, %s", code, out)
	}
	probed, _ := f.try("probe", "-c", file, "192.168.0.105:110")
	if !strings.Contains(probed, "192.168.0.101:80") {
		t.Errorf("probe: %s", probed)
	}
	f.proc = f.director.Start(os.Getenv(binaryVar), "director", "-c", file, "--socket", f.socket())
	f.awaitTable("-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 1")
	f.awaitLines("checked", "192.168.0.105 21 127.0.0.1 2121")
	if got := f.director.Run("sh", "-c", "ip address; ss -Hltn; sysctl net.ipv4.vs.expire_nodest_conn"); strings.Contains(got, vip4) ||
		strings.Contains(got, "LISTEN") || !strings.HasSuffix(strings.TrimSpace(got), "= 0") {
		t.Errorf("the director has changed the machine:\n%s", got)
	}
	f.director.AddAddr("eth0", vip4+"/32")
	load := f.client.Load("http://" + vip4 + "/")

	const second = "\treal=192.168.0.102 gate\n"
	edit("no", second) // the running file has autoreload
	if !load.WaitFor(func(r lab.Report) bool { return r.Servers["web2"].Count > 0 }, 10*time.Second) {
		t.Fatalf("the new server gets no clients:\n%s", f.proc.Output())
	}
	f.awaitLines("told", file)
	edit("no", second) // only the time changes
	time.Sleep(3 * time.Second)
	edit("no", "\tweight=2\n")
	f.awaitLines("told", file, file)
	if s := f.status().Config; s.Reloads["ok"] != 1 || s.Error != "" {
		t.Errorf("without autoreload: %+v", s)
	}
	f.proc.Signal(syscall.SIGHUP)
	f.eventually("the error is shown", func(s status.Status) bool { return strings.Contains(s.Config.Error, file+":19: ") })
	f.awaitTable("-a -t 192.168.0.105:80 -r 192.168.0.102:80 -g -w 1")
	for _, command := range [][]string{{"apply", "--confirm", "1m"}, {"rollback"}, {"apply", "--all", file}} {
		if out, code := f.try(append(command, "--socket", f.socket())...); code != 1 || !strings.Contains(out, "ldirectord") {
			t.Errorf("%s: exit status %d, %s", command, code, out)
		}
	}
	noneFailed(t, load.Stop())

	webs[0].Close()
	webs[1].Close()
	f.awaitLines("told", file, file, "fallback start 192.168.0.105:80 tcp")
	webs[1].Reopen()
	f.awaitLines("told", file, file, "fallback start 192.168.0.105:80 tcp", "fallback stop 192.168.0.105:80 tcp")

	shown, _ := f.try("status", "--json", "--socket", f.socket())
	f.proc.Signal(syscall.SIGTERM)
	if err := f.proc.Wait(10 * time.Second); err != nil || strings.Contains(probed+shown+f.proc.Output(), "hush") {
		t.Errorf("%v\n%s\n%s\n%s", err, probed, shown, f.proc.Output())
	}
	if got := f.table(); strings.Contains(got, ":80") || !strings.Contains(got, "-r 127.0.0.1:21") {
		t.Errorf("after the stop, only the service with cleanstop=no should be left:\n%s", got)
	}
}

// TestImportedRules imports what the real ipvsadm-save writes, with numbers and with names. A director with that file
// builds the same table.
func TestImportedRules(t *testing.T) {
	f, _ := drFarm(t, 2)
	f.director.Own("/etc")
	f.director.Run("sh", "-c", `cp "$0" /etc/hosts; echo 'hosts: files' >/etc/nsswitch.conf; ipvsadm-restore <"$1"`,
		f.save("hosts", "192.168.0.105 shop\n192.168.0.101 web1\nfd00::105 shop6\nfd00::101 web1\n"),
		f.save("rules", `-A -t 192.168.0.105:80 -s wrr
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
	saved := func(options ...string) string { return f.director.Run(append([]string{"ipvsadm-save"}, options...)...) }
	numbers, names := saved("-n"), saved()
	imported := func(rules string) string {
		return f.director.Run("sh", "-c", `"$0" config import "$1" 2>/dev/null`, os.Getenv(binaryVar), f.save("saved", rules))
	}
	file := imported(numbers)
	if diff := cmp.Diff(file, imported(names)); !strings.Contains(names, "[shop6]:https") || diff != "" {
		t.Errorf("from\n%s\n%s", names, diff)
	}
	f.director.Run("ipvsadm", "-C")
	f.start(file)
	if got := saved("-n"); got != numbers {
		t.Errorf("the table is\n%s\nwant\n%s", got, numbers)
	}
	if who, err := f.client.Get("http://"+vip4+"/", 2*time.Second); who != "web1" {
		t.Errorf("%q, %v", who, err)
	}
}

// TestImportedNotify runs the real keepalived, and then ipvsd with the imported file. Both run the same notify programs
// when they take the addresses and when they stop.
func TestImportedNotify(t *testing.T) {
	f := newFarm(t, 0)
	f.director.Private("/run")
	tell := f.save("tell", "#!/bin/sh\ncase $3 in BACKUP) exit;; esac\necho $1 $2 $3 >>"+f.dir+"/told\n")
	conf := f.save("keepalived.conf", fmt.Sprintf(`vrrp_instance WRITER {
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
	f.director.Run("sh", "-c", `chmod 644 "$0"; chmod -R go-w "$1"`, conf, f.dir)
	observe := func(p *lab.Proc) []string {
		time.Sleep(10 * time.Second)
		p.Signal(syscall.SIGTERM)
		if err := p.Wait(10 * time.Second); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		told := f.director.Run("sh", "-c", `cat "$0" && rm "$0"`, filepath.Join(f.dir, "told"))
		return slices.Sorted(strings.SplitSeq(strings.TrimSpace(told), "\n"))
	}
	want := observe(f.director.Start("keepalived", "--dont-fork", "--log-console", "--vrrp", "-f", conf))
	file, _ := f.director.Try("sh", "-c", `"$0" config import --join 192.168.0.103 "$1" 2>/dev/null`, os.Getenv(binaryVar), conf)
	got := observe(f.start(regexp.MustCompile(`(?m)^key_file = .*`).ReplaceAllString(file, "name = \"lb\"\ninsecure = true")))
	if !slices.Equal(got, want) || len(got) != 5 {
		t.Errorf("ipvsd ran %q, keepalived %q", got, want)
	}
}
