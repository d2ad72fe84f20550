package stopscript

import (
	"fmt"
	"io/fs"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

type files map[string]string

func (f files) read(path string, o safefile.ReadOptions) ([]byte, error) {
	text, ok := f[path]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return []byte(text[:min(len(text), int(o.Limit))]), nil
}

func (f files) places(argv ...string) string {
	var list []string
	for _, stop := range NewFinder(f.read).Find(argv).Stops {
		list = append(list, fmt.Sprintf("%s:%d", stop.File, stop.Line))
	}
	return strings.Join(list, " ")
}

const stoppingShell = `systemctl stop keepalived
/usr/bin/systemctl --no-block restart nginx keepalived.service >/dev/null 2>&1
systemctl disable --now "keepalived"
systemctl kill keepalived # gives up
sudo -n -u root /sbin/service keepalived stop
/etc/rc.d/init.d/keepalived restart &
sh /etc/init.d/keepalived stop
invoke-rc.d keepalived stop
start-stop-daemon --stop --pidfile /run/keepalived.pid
docker stop keepalived
killall -9 keepalived
killall -0 nginx || killall keepalived
pkill -15 -f /usr/sbin/keepalived
pkill keepalive
pkill -F /run/keepalived.pid
kill $(cat /var/run/keepalived.pid)
kill -TERM "$(</run/keepalived/keepalived.pid)"
kill -9 ` + "`pidof keepalived`" + `
ps -ef | grep keepalived | grep -v grep | awk '{print $2}' | xargs -r kill -9
kill $(ps ax | awk '/[k]eepalived/ {print $1}')
pgrep keepalived | xargs -I {} kill {}
pgrep keepalived | while read -r p; do kill $p; done
for p in $(pgrep -x keepalived); do kill "$p"; done
F=/run/keepalived.pid; P=$(cat $F); kill ${P}
local unit="keepalived"; systemctl stop "$unit"
systemctl stop ${UNIT:-keepalived}
STOP="sudo service keepalived stop"; $STOP
CTL=$(which systemctl); $CTL stop keepalived
if [ $# -eq 0 ];then LANG=C timeout 5 systemctl stop keepalived;fi
test -e /a || { echo "it's #1"; pkill keepalived; }
case $1 in FAULT) (pkill keepalived);; esac
out=$(systemctl stop keepalived 2>&1)
bash -ec 'sleep 1; systemctl stop keepalived'
su - root -c "pkill keepalived"
ssh -p 22 root@peer "systemctl stop keepalived"
stop_service keepalived`

const harmlessShell = `# systemctl stop keepalived
exit 1 # before: true; killall keepalived
killall -0 keepalived
killall -s 0 keepalived
kill -0 $(cat /run/keepalived.pid)
kill -HUP $(pidof keepalived)
pkill -USR1 keepalived
kill -s $(keepalived --signum=DATA) $(cat /run/keepalived.pid)
systemctl status keepalived
systemctl is-active keepalived || systemctl stop nginx
systemctl reload keepalived
systemctl enable --now keepalived
systemctl stop keepalived-exporter
systemctl restart nginx >> /var/log/keepalived
/etc/init.d/keepalived status
/etc/keepalived/nginx stop
echo systemctl stop keepalived
echo "dead; systemctl stop keepalived" | mail -s 'killall keepalived' root
echo 'run $(pkill keepalived)'
sudo logger -t keepalived stop keepalived
sh -c 'echo "a; pkill keepalived"'
kill $(cat /etc/keepalived/nginx.pid)
pkill -f /etc/keepalived/helper
ps ax | grep nginx | grep -v keepalived | xargs kill
pidof keepalived && kill $(pidof nginx)
P=$(pidof keepalived); P=$(pidof nginx); kill $P
TEXT="systemctl stop keepalived"; echo $TEXT`

const stoppingPython = `os.system("systemctl stop keepalived")
subprocess.run(['sudo', '/bin/systemctl', 'stop', 'keepalived'], check=True)
command = "/etc/init.d/keepalived stop"
print("down"); os.popen('pkill keepalived')
pid = int(open("/run/keepalived.pid").read()); os.kill(pid, signal.SIGTERM)`

const harmlessPython = `# os.system("pkill keepalived")
"""killall keepalived"""
subject = "stop keepalived"
logging.warning("systemctl stop keepalived")
subprocess.call(["systemctl", "is-active", "keepalived"])
os.kill(int(open("/run/keepalived.pid").read()), 0)
os.kill(nginx, signal.SIGTERM)`

func TestLines(t *testing.T) {
	for _, tt := range []struct{ interpreter, lines, want string }{
		{"/bin/bash", stoppingShell, "/s:2"},
		{"/bin/bash", harmlessShell, ""},
		{"/usr/bin/env python3", stoppingPython, "/s:2"},
		{"/usr/bin/env python3", harmlessPython, ""},
		{"/usr/bin/perl -w", "`killall keepalived`;\nsystem 'service', 'keepalived', 'stop';", "/s:2"},
	} {
		for line := range strings.Lines(tt.lines) {
			if got := (files{"/s": "#!" + tt.interpreter + "\n" + line}).places("/s"); got != tt.want {
				t.Errorf("%q: found %q, want %q", line, got, tt.want)
			}
		}
	}
}

func TestScripts(t *testing.T) {
	for text, want := range map[string]string{
		"\ufeff#!/bin/sh\r\n\r\npkill keepalived\r\n":                         "/s:3",
		"# \xb9\xd8 don't\npkill keepalived\n# isn't\nkillall keepalived":     "/s:2 /s:4",
		"systemctl \\\n  stop keepalived":                                     "/s:1",
		"pidof keepalived |\n  xargs kill":                                    "/s:2",
		"mail root <<-'END'\nit's\npkill keepalived\n\tEND\npkill keepalived": "/s:5",
		"echo 'a\npkill keepalived\n'\npkill keepalived":                      "/s:4",
		". /settings\nservice $UNIT stop":                                     "/s:2",
		"/helper nginx\n/helper keepalived":                                   "/helper:1",
		"/s a$1\n/s b$1\npkill keepalived":                                    "/s:3",
		"\x7fELF\npkill keepalived":                                           "",

		"a=x\n" + strings.Repeat("a=$a$a\n", 100) + "pkill keepalived": "/s:102",
	} {
		machine := files{"/s": text, "/settings": "UNIT=keepalived", "/helper": "systemctl stop $1"}
		if got := machine.places("/s"); got != want {
			t.Errorf("%q: found %q, want %q", text, got, want)
		}
	}
}

func TestCommandLines(t *testing.T) {
	machine := files{"/s": "pkill keepalived", "/p": "os.system('pkill keepalived')", "/usr/local/bin/watch": "pkill keepalived"}
	for line, want := range map[string]string{
		"/usr/bin/env,killall,keepalived":              ":0",
		"/bin/bash,-c,pidof nginx || pkill keepalived": ":0",
		"/usr/bin/env,bash,-x,/s,-c,3":                 "/s:1",
		"/usr/bin/sudo,/s":                             "/s:1",
		"/usr/bin/python3,-u,/p":                       "/p:1",
		"/usr/bin/env,watch":                           "/usr/local/bin/watch:1",
		"/bin/sh,-c,case $A in a|b) exec /s;; esac":    "/s:1",
		"/usr/bin/test,-f,/s":                          "",
	} {
		if got := machine.places(strings.Split(line, ",")...); got != want {
			t.Errorf("%s: found %q, want %q", line, got, want)
		}
	}
}

func TestUnread(t *testing.T) {
	machine := files{
		"/usr/bin/curl": "\x7fELF", "/opt/own": "\x7fELF", "/calls": "/usr/sbin/nginx; /gone.sh",
		"/lua":   "os.execute('pkill keepalived')",
		"/large": strings.Repeat("#"+strings.Repeat(" ", 1023)+"\n", maxScript/1024),
	}
	for program, want := range map[string][]string{
		"curl": nil, "/opt/own": {"/opt/own"}, "/gone": {"/gone"}, "gone": {"gone"}, "/calls": {"/gone.sh"}, "/large": {"/large"},
		"/lua": {"/lua"},
	} {
		if got := NewFinder(machine.read).Find([]string{program}).Unread; !slices.Equal(got, want) {
			t.Errorf("%s: unread %q, want %q", program, got, want)
		}
	}
}

func TestSuspects(t *testing.T) {
	const unparsable = "let n+=1 # one more try\n"
	for text, want := range map[string][]string{
		unparsable + "systemctl stop keepalived":                {"/s"},
		"/helper":                                               {"/helper"},
		unparsable + "systemctl stop nginx":                     nil,
		"logger keepalived":                                     nil,
		"logger keepalived\n#" + strings.Repeat(" ", maxScript): {"/s"},
	} {
		machine := files{"/s": text, "/helper": "os.execute('pkill keepalived')"}
		if got := NewFinder(machine.read).Find([]string{"/s"}).Suspects; !slices.Equal(got, want) {
			t.Errorf("%.60q: suspects %q, want %q", text, got, want)
		}
	}
}

func TestNesting(t *testing.T) {
	defer debug.SetMaxStack(debug.SetMaxStack(16 << 20)) // more ends the test
	for _, tt := range []struct{ begin, level, end string }{
		{"", "(", ""},
		{"", "( ", ""},
		{"", "{ ", ""},
		{"", "$(", ""},
		{"", `"$(`, ""},
		{"", "${a:-", ""},
		{"", "<(", ""},
		{"", "if ", ""},
		{"", "time ", ""},
		{"", "f() ", ""},
		{"[[ ", "! ", ""},
		{"$((", "!", ""},
		{"$((", "a=", ""},
		{"", "a|", "a"},
		{"", "a&&", "a"},
		{"echo $((", "1+", "1))"},
	} {
		text := "pkill keepalived\n" + tt.begin + strings.Repeat(tt.level, 250_000/len(tt.level)) + tt.end
		found := NewFinder(files{"/s": text}.read).Find([]string{"/s"})
		if len(found.Stops) != 1 || len(found.Suspects) != 1 {
			t.Errorf("%q: found %+v, want the first line, and the script as a suspect", tt, found)
		}
	}
	ordinary := strings.Repeat("if a; then ", 50) + strings.Repeat("a && ", 100) + "pkill keepalived" + strings.Repeat("; fi", 50)
	if found := NewFinder(files{"/s": ordinary}.read).Find([]string{"/s"}); len(found.Stops) != 1 || found.Unread != nil {
		t.Errorf("50 levels: found %+v, want the command", found)
	}
}

func TestFilesAreReadOnce(t *testing.T) {
	machine := files{"/usr/bin/check": ". /lib.sh\n/p $1\nsystemctl stop $1", "/lib.sh": "a=1", "/p": "#!/usr/bin/perl\nexit"}
	reads := 0
	finder := NewFinder(func(path string, o safefile.ReadOptions) ([]byte, error) {
		reads++
		return machine.read(path, o)
	})
	if found := finder.Find([]string{"check", "nginx"}); found.Stops != nil {
		t.Errorf("with nginx: found %+v", found)
	}
	reads = 0
	if found := finder.Find([]string{"check", "keepalived"}); len(found.Stops) != 1 {
		t.Errorf("with keepalived: found %+v", found)
	}
	if reads > 0 {
		t.Errorf("another argument caused %d reads", reads)
	}
}

func FuzzFind(f *testing.F) {
	for line := range strings.Lines(stoppingShell) {
		f.Add(line)
	}
	f.Add("#!/usr/bin/python\n" + stoppingPython)
	f.Fuzz(func(t *testing.T, text string) {
		for _, stop := range NewFinder(files{"/s": text}.read).Find([]string{"/s"}).Stops {
			if stop.Line < 1 {
				t.Errorf("no line: %+v", stop)
			}
		}
	})
}
