package migration

import (
	"bytes"
	"errors"
	"fmt"
	"net/textproto"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	originalLdirectord = "/usr/sbin/ldirectord"
	defaultCF          = "/etc/ha.d/ldirectord.cf"
	defaultLdLog       = "/var/log/ldirectord.log"

	cfHead = "checktimeout=1\ncheckinterval=1\n"
	cfWeb  = "virtual=192.168.0.105:80\n\treal=192.168.0.101:80 gate\n\treal=192.168.0.102:80 gate 2\n" +
		"\tscheduler=wrr\n\tchecktype=connect\n"
	cfOther = "virtual=192.168.0.106:80\n\treal=192.168.0.101:80 gate\n\tscheduler=rr\n\tchecktype=connect\n"

	cfWeb1  = "-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 1"
	cfWeb2  = "-a -t 192.168.0.105:80 -r 192.168.0.102:80 -g -w 2"
	cfThird = "-a -t 192.168.0.106:80 -r 192.168.0.101:80 -g -w 1"
)

// ldFarm is a farm whose director has ldirectord's directories for itself, and the VIP from another program.
type ldFarm struct {
	*farm.Farm
	web  []*lab.Web
	ours string // the link to ipvsd
}

func newLdFarm(t *testing.T) *ldFarm {
	t.Helper()
	f := &ldFarm{Farm: farm.New(t, 2)}
	f.web, f.ours = f.StartWebs(), f.Path("ldirectord")
	for _, h := range f.Nodes {
		farm.SetUpNodeByHand(h, farm.VIP4)
	}
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	f.Host.Private("/run", "/etc/ha.d", "/var/log", "/var/lib/ipvsd-ldirectord")
	if err := os.Symlink(farm.Binary(), f.ours); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("log:\n%s\ntable:\n%s", f.read(defaultLdLog), f.Table())
		}
		for _, name := range f.pidFiles() { // daemons leave the process group that the lab ends
			pid := f.pid(name)
			if line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); bytes.HasSuffix(line, []byte("start\x00")) {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
		}
	})
	return f
}

func (f *ldFarm) do(action func() error) {
	f.T.Helper()
	if err := f.Host.Do(action); err != nil {
		f.T.Fatal(err)
	}
}

func (f *ldFarm) put(path, text string) {
	f.T.Helper()
	f.do(func() error { return os.WriteFile(path, []byte(text), 0o755) })
}

// read returns "" for a missing file.
func (f *ldFarm) read(path string) (text string) {
	f.do(func() error { data, _ := os.ReadFile(path); text = string(data); return nil })
	return text
}

func (f *ldFarm) pid(name string) int {
	pid, _ := strconv.Atoi(strings.TrimSpace(f.read("/run/ldirectord." + name + ".pid")))
	return pid
}

// pidFiles returns the names in the names of the pid files.
func (f *ldFarm) pidFiles() (names []string) {
	f.do(func() (err error) { names, err = filepath.Glob("/run/ldirectord.*.pid"); return err })
	for i, path := range names {
		names[i] = strings.TrimSuffix(strings.TrimPrefix(path, "/run/ldirectord."), ".pid")
	}
	return names
}

func (f *ldFarm) kill(pid int, sig syscall.Signal) {
	f.T.Helper()
	if pid <= 0 || syscall.Kill(pid, sig) != nil {
		f.T.Fatalf("no process %d", pid)
	}
}

func hasEnded(pid int) bool {
	line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return len(line) == 0
}

// call runs a command on the director. It fails if a daemon keeps the pipes of the command.
func (f *ldFarm) call(argv ...string) (status int, stdout, stderr string) {
	f.T.Helper()
	var out, errs strings.Builder
	cmd := f.Host.Command(f.T.Context(), argv...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	return farm.ExitStatus(f.T, cmd.Run()), out.String(), errs.String()
}

// want runs a command, checks its exit status and that its output has the texts, and returns the output.
func (f *ldFarm) want(status int, command string, texts ...string) string {
	f.T.Helper()
	argv := strings.Fields(command)
	argv[0] = map[string]string{"ldirectord": f.ours, "original": originalLdirectord, "ipvsd": farm.Binary()}[argv[0]]
	got, stdout, stderr := f.call(argv...)
	if got != status || slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(stdout+stderr, s) }) {
		f.T.Fatalf("%s: exit status %d, want %d and %q:\n%s%s", command, got, status, texts, stdout, stderr)
	}
	return stdout + stderr
}

func (f *ldFarm) awaitText(path, pattern string) {
	f.T.Helper()
	re := regexp.MustCompile("(?m)" + pattern)
	lab.Eventually(f.T, path+" has "+pattern, func() bool { return re.MatchString(f.read(path)) })
}

// TestLdirectordCommand: what cluster managers rely on, and where the command is better than the original.
func TestLdirectordCommand(t *testing.T) {
	f := newLdFarm(t)
	good := cfHead + cfWeb
	f.put(defaultCF, good)
	f.want(3, "ldirectord status", "ldirectord is stopped for "+defaultCF)
	f.want(0, "ldirectord "+defaultCF+" start")
	f.AwaitTable(cfWeb1, cfWeb2)
	pid := f.pid("ldirectord.cf")
	process := func(name string) string { return f.read(fmt.Sprintf("/proc/%d/%s", pid, name)) }
	if comm, line := process("comm"), process("cmdline"); comm != "ldirectord\n" || line != f.ours+"\x00"+defaultCF+"\x00start\x00" {
		t.Errorf("the daemon is %q with %q", comm, line)
	}
	for link, want := range map[string]string{"cwd": "/", "fd/0": "/dev/null", "fd/1": "/dev/null", "fd/2": "/dev/null"} {
		if got, _ := os.Readlink(fmt.Sprintf("/proc/%d/%s", pid, link)); got != want {
			t.Errorf("%s of the daemon is %s", link, got)
		}
	}
	if ports := f.Host.Run("ss", "-Htuln"); ports != "" {
		t.Errorf("open ports:\n%s", ports)
	}

	// All names of the file lead to one daemon, also without a pid file.
	f.do(func() error { return os.Symlink(defaultCF, "/etc/ha.d/link.cf") })
	running := fmt.Sprintf("is running with pid: %d\n", pid)
	for _, file := range []string{"", "ldirectord.cf", "link.cf"} {
		f.want(0, "ipvsd ldirectord "+file+" status", running)
	}
	f.want(0, "ldirectord link.cf start")
	if f.pid("link.cf") != pid || f.pid("ldirectord") != pid {
		t.Errorf("pid files of %d: %v", pid, f.pidFiles())
	}
	// Another file with the name of the second pid file is another instance.
	f.want(0, "ldirectord stop")
	f.want(0, "ldirectord start")
	f.put("/run/ldirectord.cf", cfHead+cfOther)
	f.want(3, "ldirectord /run/ldirectord.cf status")

	load := f.Client.Load("http://" + farm.VIP4 + "/")
	pid = f.pid("ldirectord")
	f.want(0, "ldirectord restart")
	if !hasEnded(pid) || hasEnded(f.pid("ldirectord")) {
		t.Errorf("after a restart of %d, the pid file has %d", pid, f.pid("ldirectord"))
	}
	pid = f.pid("ldirectord")
	f.put(defaultCF, good+"\tcolour=blue\n")
	for action, status := range map[string]int{"status": 0, "restart": 2, "reload": 2} {
		f.want(status, "ldirectord "+action, "] reading file "+defaultCF+" at line 8: ")
	}
	f.kill(pid, syscall.SIGHUP)
	f.awaitText(defaultLdLog, `\] Error \[\d+\] reading file /etc/ha.d/ldirectord.cf at line 8: `)
	scenario.NoneFailed(t, load.Stop())

	f.do(func() error { return os.Remove(defaultCF) })
	f.want(0, "ldirectord stop", "Config file ldirectord.cf not found")
	if table, files := f.Table(), f.pidFiles(); table != "" || len(files) > 0 || !hasEnded(pid) {
		t.Errorf("after stop: pid files %v, table:\n%s", files, table)
	}

	// A pid file that names another process is stale, and that process gets no signal.
	f.put(defaultCF, good)
	tail := f.Host.Start("tail", "-f", defaultLdLog)
	f.put("/run/ldirectord.ldirectord.pid", fmt.Sprintln(tail.PID()))
	f.want(1, "ldirectord status", "ldirectord stale pid file /var/run/ldirectord.ldirectord.pid")
	f.want(0, "ldirectord restart")
	if !tail.Running() {
		t.Error("restart has ended another program")
	}
	f.kill(f.pid("ldirectord"), syscall.SIGQUIT)
	f.awaitText(defaultLdLog, `terminated on signal: QUIT$`)
	f.AwaitTable("!" + cfWeb1)

	f.put(defaultCF, "logfile=\"/no/such/log\"\n"+good)
	lab.Eventually(t, "no pid file", func() bool { return len(f.pidFiles()) == 0 })
	f.want(2, "ldirectord start", "at line 1: unable to open logfile: /no/such/log")
	f.want(3, "ldirectord status")
}

// TestLdirectordTakeover: restart replaces the original daemon and its workers, and loses no request.
func TestLdirectordTakeover(t *testing.T) {
	f := newLdFarm(t)
	f.put(defaultCF, "fork=yes\nquiescent=yes\n"+cfHead+cfWeb)
	f.want(0, "original ldirectord.cf start")
	f.awaitText(defaultLdLog, `Spawned child \S+ PID=\d+$`)
	f.AwaitTable(cfWeb1, cfWeb2)
	original := f.pid("ldirectord.cf")
	worker, _ := strconv.Atoi(regexp.MustCompile(`PID=(\d+)`).FindStringSubmatch(f.read(defaultLdLog))[1])
	f.web[1].Close()
	f.AwaitTable(strings.Replace(cfWeb2, "-w 2", "-w 0", 1))

	load := f.Client.Load("http://" + farm.VIP4 + "/")
	f.want(0, "ldirectord ldirectord.cf status", fmt.Sprint("running with pid: ", original))
	f.do(func() error { return os.Remove("/run/ldirectord.ldirectord.cf.pid") }) // as it does after an error in the file
	f.want(0, "ldirectord status", fmt.Sprint("running with pid: ", original))
	f.want(0, "ldirectord try-restart")
	if !hasEnded(original) || !hasEnded(worker) {
		t.Errorf("the original daemon %d or its worker %d is still running", original, worker)
	}
	time.Sleep(3 * time.Second)
	f.web[1].Reopen()
	f.AwaitTable(cfWeb1, cfWeb2)

	f.kill(f.pid("ldirectord"), syscall.SIGKILL)
	time.Sleep(time.Second)
	f.want(1, "ldirectord status", "stale pid file")
	f.want(0, "ldirectord start")
	time.Sleep(2 * time.Second)
	scenario.NoneFailed(t, load.Stop())

	// The original's stop returns while its daemon still runs.
	f.want(0, "ldirectord stop")
	ending := f.Host.Start("perl", "-e", `$SIG{TERM} = sub { sleep 1 }; print "ready\n"; close STDOUT; sleep 100`, originalLdirectord, "start")
	lab.Eventually(t, "it handles SIGTERM", func() bool { return ending.Output() != "" })
	f.put("/run/ldirectord.ldirectord.pid", fmt.Sprintln(ending.PID()))
	f.kill(ending.PID(), syscall.SIGTERM)
	f.want(0, "ldirectord start")
	f.AwaitTable(cfWeb1, cfWeb2)

	// A daemon that doesn't react is killed in time, and its services go, too.
	f.want(0, "ldirectord stop")
	deaf := f.Host.Start("perl", "-e", `$SIG{TERM} = "IGNORE"; print "ready\n"; close STDOUT; sleep 100`, originalLdirectord, "start")
	lab.Eventually(t, "it ignores SIGTERM", func() bool { return deaf.Output() != "" })
	f.put("/run/ldirectord.ldirectord.pid", fmt.Sprintln(deaf.PID()))
	f.Host.Run("ipvsadm", "-A", "-t", farm.VIP4+":80")
	began := time.Now()
	f.want(0, "ldirectord stop", "killing pid")
	if took, table := time.Since(began), f.Table(); took > 10*time.Second || table != "" || !hasEnded(deaf.PID()) {
		t.Errorf("stop took %v and left:\n%s", took, table)
	}
}

// TestLdirectordInstances: execute= starts and stops other instances, and ipvsd's commands find all of them.
func TestLdirectordInstances(t *testing.T) {
	f := newLdFarm(t)
	f.put(defaultCF, "execute=other.cf\n"+cfHead+cfWeb)
	f.put("/etc/ha.d/other.cf", "execute=ldirectord.cf\n"+cfHead+cfOther)
	f.put("/etc/ha.d/other.cf.toml", "[http]\nlisten = \"127.0.0.1:9118\"\n")
	f.want(0, "ldirectord start")
	f.AwaitTable(cfWeb1, cfWeb2, cfThird)
	f.want(0, "ldirectord status", "for "+defaultCF+" is running", "for /etc/ha.d/other.cf is running")
	if text, err := f.Host.Get("http://127.0.0.1:9118/metrics", time.Second); !strings.Contains(text, "192.168.0.106:80") {
		t.Errorf("metrics: %v\n%s", err, text)
	}

	f.want(0, "ipvsd status", defaultCF, "/etc/ha.d/other.cf", "192.168.0.105:80", "192.168.0.106:80")
	f.want(0, "ipvsd drain 192.168.0.101 --wait")
	f.AwaitTable("!"+cfWeb1, cfWeb2, "!"+cfThird)
	other := f.pid("other.cf")
	f.want(0, "ldirectord ldirectord.cf restart")
	if !hasEnded(other) || hasEnded(f.pid("other.cf")) {
		t.Errorf("the restart has not replaced %d", other)
	}
	f.AwaitTable("!"+cfWeb1, cfWeb2, "!"+cfThird)
	f.want(0, "ipvsd enable 192.168.0.101:80 --virtual 192.168.0.106:80")
	f.AwaitTable("!"+cfWeb1, cfThird)
	f.want(0, "ipvsd enable 192.168.0.101")
	f.want(1, "ipvsd drain 192.168.0.9", "no real server")
	f.want(0, "ipvsd probe 192.168.0.106:80")
	f.want(1, "ipvsd apply", "--socket /run/ipvsd-ldirectord/other.cf.sock")
	f.web[1].Close()
	f.AwaitTable("!" + cfWeb2)
	f.want(2, "ipvsd status")
	f.want(0, "ipvsd explain 192.168.0.102", "connection refused")

	// Beside an ordinary director, whose JSON stays one object.
	f.Write("[http]\nlisten = \"\"\n[[virtual]]\naddress = \"192.168.0.107:80\"\n[[virtual.real]]\naddress = \"192.168.0.101:80\"\n")
	f.Host.Start(farm.Binary(), "director", "-c", f.Config())
	const fourth = "-a -t 192.168.0.107:80 -r 192.168.0.101:80 -g -w 1"
	f.AwaitTable(fourth)
	f.want(2, "ipvsd status", "192.168.0.105:80", "192.168.0.106:80", "192.168.0.107:80")
	_, text, _ := f.call(farm.Binary(), "status", "--json")
	if strings.Count(text, "\n}\n") != 1 || !strings.Contains(text, ".107:80") {
		t.Errorf("status --json:\n%s", text)
	}
	f.want(0, "ipvsd plan -c /etc/ha.d/other.cf", "Nothing to do")
	f.want(0, "ipvsd plan --socket /run/ipvsd-ldirectord/other.cf.sock", "Nothing to do")

	f.put(defaultCF, cfHead+cfWeb)
	f.want(0, "ldirectord reload")
	f.AwaitTable(cfWeb1, "!"+cfThird)
	f.put(defaultCF, "execute=other.cf\n"+cfHead+cfWeb)
	f.want(0, "ldirectord reload")
	f.AwaitTable(cfWeb1, cfThird)
	f.want(0, "ldirectord stop")
	f.AwaitTable("!"+cfWeb1, "!"+cfThird, fourth)
	if files := f.pidFiles(); len(files) > 0 {
		t.Errorf("pid files after the stop: %v", files)
	}
	f.want(0, "ipvsd explain 192.168.0.102 --socket /run/none -c "+defaultCF, "connection refused")
}

// subjects starts a mail server on the director, and returns a function that returns the subjects so far.
func (f *ldFarm) subjects() func() []string {
	l, err := f.Host.Listen("tcp", "127.0.0.1:25")
	if err != nil {
		f.T.Fatal(err)
	}
	f.T.Cleanup(func() { l.Close() })
	var mu sync.Mutex
	var list []string
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			c := textproto.NewConn(conn)
			_ = c.PrintfLine("220 ready")
			for line, err := c.ReadLine(); err == nil; line, err = c.ReadLine() {
				if line == "DATA" {
					_ = c.PrintfLine("354 continue")
					text, _ := c.ReadDotBytes()
					mu.Lock()
					list = append(list, string(regexp.MustCompile(`(?m)^Subject: (.*)`).FindSubmatch(text)[1]))
					mu.Unlock()
				}
				_ = c.PrintfLine("250 done")
			}
			c.Close()
		}
	}()
	return func() []string { mu.Lock(); defer mu.Unlock(); return slices.Clone(list) }
}

// TestLdirectordReports: each kind of log, the monitor file and mail, also with `ipvsd director`.
func TestLdirectordReports(t *testing.T) {
	f := newLdFarm(t)
	const (
		date  = `\[\w{3} \w{3} [ \d]\d \d\d:\d\d:\d\d \d{4}`
		added = `Added real server: 192.168.0.101:80 \(192.168.0.105:80\) \(Weight set to 1\)$`
	)
	subjects := f.subjects()
	f.web[1].Close()
	f.put("/etc/ha.d/other.cf", cfHead+cfOther)
	f.put(defaultCF, "logfile=\"/var/log/own.log\"\nexecute=other.cf\nemailalert=ops@example.org\nemailalertfreq=20\nquiescent=yes\n"+
		cfHead+cfWeb+"\tservicename=shop\n\tmonitorfile=/var/log/checks\n")
	p := f.Launch("-c", defaultCF)
	f.awaitText("/var/log/own.log", `^`+date+`\|ldirectord.cf\|`+strconv.Itoa(p.PID())+`\] `+added)
	f.awaitText("/var/log/checks", `^`+date+`\] \[\d+\] connect tcp 192.168.0.101 80 1 gate /  \[up\] -$`)
	f.awaitText("/var/log/checks", `\] connect tcp 192.168.0.102 80 2 gate /  \[down\] connection refused$`)
	f.AwaitTable(cfThird)
	time.Sleep(30 * time.Second)
	f.do(func() error { return os.Rename("/var/log/own.log", "/var/log/own.log.1") })
	f.web[1].Reopen()
	f.awaitText("/var/log/own.log", `\] Restored real server: 192.168.0.102:80 `)
	time.Sleep(10 * time.Second)
	p.Signal(syscall.SIGTERM)
	if err := p.Wait(10 * time.Second); err != nil {
		t.Fatalf("%v\n%s", err, p.Output())
	}
	f.AwaitTable("!" + cfThird)
	want := []string{
		"[shop] Added real server: 192.168.0.101:80 (192.168.0.105:80) (Weight set to 1)",
		"[shop] Inaccessible real server: 192.168.0.102:80 (192.168.0.105:80)",
		"[shop] Purged real server (stop): 192.168.0.101:80 (192.168.0.105:80)",
		"[shop] Purged real server (stop): 192.168.0.102:80 (192.168.0.105:80)",
		"[shop] Quiescent real server: 192.168.0.102:80 (192.168.0.105:80) (Weight set to 0)",
		"[shop] Restored real server: 192.168.0.102:80 (192.168.0.105:80) (Weight set to 2)",
	}
	if got := slices.Sorted(slices.Values(subjects())); !slices.Equal(got, want) {
		t.Errorf("subjects:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}

	for _, foreground := range []struct{ head, option, redirect, line string }{
		{"supervised=yes\n", "", ">", `^` + date + `\] ` + added},
		{"", "-d", "2>", `^` + added},
	} {
		f.put(defaultCF, foreground.head+cfHead+cfWeb)
		p := f.Host.Start("sh", "-c", fmt.Sprintf("exec %s %s start %s/var/log/stream", f.ours, foreground.option, foreground.redirect))
		f.awaitText("/var/log/stream", foreground.line)
		if files := f.pidFiles(); len(files) > 0 {
			t.Errorf("pid files of a daemon in the foreground: %v", files)
		}
		p.Signal(syscall.SIGINT)
		if err := p.Wait(5 * time.Second); err != nil || p.Output() != "" {
			t.Errorf("%v\n%s", err, p.Output())
		}
	}

	syslog, err := f.Host.ListenPacket("unixgram", "/run/log")
	if err != nil {
		t.Fatal(err)
	}
	defer syslog.Close()
	f.put(defaultCF, "logfile=\"local0\"\n"+cfHead+cfWeb)
	f.want(0, "ldirectord start")
	line, packet := regexp.MustCompile(`(?m)^<134>.* ldirectord\[`+strconv.Itoa(f.pid("ldirectord"))+`\]: `+added), make([]byte, 1024)
	err = syslog.SetReadDeadline(time.Now().Add(5 * time.Second))
	for n := 0; err == nil && !line.Match(packet[:n]); {
		n, _, err = syslog.ReadFrom(packet)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("syslog got no line %s", line)
	}
}

func TestLdirectordStartWithoutRoot(t *testing.T) {
	scenario.Says(t, newLaptop(t).output("bin/ipvsd ldirectord ./ldirectord.cf start"), "permission denied; run it as root")
}
