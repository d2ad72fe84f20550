package migration

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// ldStep is a call of ldirectord, or something that happens to its daemon.
type ldStep struct {
	name   string
	before func(*ldFarm)
	args   string // "": no call

	// A step with a difference has the name of its row in docs/ldirectord.md, and a pattern for each part of our result
	// that differs.
	difference string
	ours       map[string]string
}

func ldSteps() []ldStep {
	const (
		head     = "autoreload=yes\nquiescent=yes\n" + cfHead
		fallback = "\tfallback=127.0.0.1:80 gate\n"
		good     = head + cfWeb + fallback
		removing = "virtual=7\n\tprotocol=fwm\n\treal=192.168.0.101:80 gate\n\tscheduler=rr\n\tchecktype=connect\n\tquiescent=no\n" +
			"\tcleanstop=no\n"
		usage  = `^Usage:\n    ldirectord \[-d`
		failed = `^Error \[PID\] reading file /etc/ha.d/ldirectord.cf at line 11: .*\n`
		starts = `^Added fallback .*\nAdded real server: 192.168.0.101:80 .*\nAdded real server: 192.168.0.102:80 .*\n` +
			`Added virtual server: 192.168.0.105:80\nDeleted fallback .*\nStarting .* as daemon$`
		adopts = `^Changed virtual server: 192.168.0.105:80\nLinux Director Daemon terminated on signal: USR2\nStarting .* as daemon$`
	)
	file := func(text string) func(*ldFarm) { return func(f *ldFarm) { f.put(defaultCF, text) } }
	kill := func(f *ldFarm) { f.kill(f.pid("ldirectord.cf"), syscall.SIGKILL); time.Sleep(time.Second) }
	type parts = map[string]string
	return []ldStep{
		{name: "version", args: "-v", difference: "version and usage", ours: parts{"stdout": `^Linux Director v1.186-ha\n.*ipvsd`}},
		{name: "unknown action", args: "ldirectord.cf begin", difference: "version and usage", ours: parts{"stdout": usage}},
		{name: "unknown option", args: "-x start", difference: "version and usage", ours: parts{"stdout": usage}},
		{name: "missing file", args: "none.cf status"},
		{name: "status when stopped", before: file(good), args: "status"},
		{name: "reload when stopped", args: "ldirectord.cf reload"},
		{name: "try-restart when stopped", args: "ldirectord.cf try-restart"},
		{name: "stop when stopped", args: "ldirectord.cf stop"},
		{name: "start", args: "ldirectord.cf start", difference: "first check", ours: parts{"log": starts}},
		{name: "status", args: defaultCF + " status"},
		{name: "second start", args: "ldirectord.cf start"},
		{
			name: "status by the other name", args: "status", difference: "one daemon for a file",
			ours: parts{"status": "^0$", "stdout": "^$", "stderr": "is running with pid: PID\n$"},
		},
		{name: "a server fails", before: func(f *ldFarm) { f.web[0].Close() }},
		{name: "all have failed", before: func(f *ldFarm) { f.web[1].Close() }},
		{name: "one is back", before: func(f *ldFarm) { f.web[1].Reopen() }},
		{name: "all are back", before: func(f *ldFarm) { f.web[0].Reopen() }},
		{name: "weight 0 by hand", before: func(f *ldFarm) {
			f.Host.Run("ipvsadm", "-e", "-t", farm.VIP4+":80", "-r", "192.168.0.101:80", "-g", "-w", "0")
		}},
		{name: "that server fails", before: func(f *ldFarm) { f.web[0].Close() }},
		{name: "and gets its weight back", before: func(f *ldFarm) { f.web[0].Reopen() }},
		{name: "reload", args: "ldirectord.cf force-reload"},
		{
			name: "autoreload adds a service", before: file(good + removing), difference: "first check",
			ours: parts{"log": `^ - reread new configuration\nAdded real server: 192.168.0.101:80 \(7\) .*\nAdded virtual server: 7\n` +
				`Changed virtual server: 192.168.0.105:80\nConfiguration file '/etc/ha.d/ldirectord.cf' has changed on disk$`},
		},
		{name: "a server is deleted", before: func(f *ldFarm) { f.web[0].Close() }},
		{name: "and added", before: func(f *ldFarm) { f.web[0].Reopen() }},
		{name: "autoreload removes", before: file(strings.Replace(good, "\treal=192.168.0.102:80 gate 2\n", "", 1) + removing)},
		{name: "stop", args: "ldirectord.cf stop"},
		{
			name: "restart when stopped", before: func(f *ldFarm) { f.Host.Run("ipvsadm", "-C"); f.put(defaultCF, good) },
			args: "ldirectord.cf restart", difference: "first check", ours: parts{"log": starts},
		},
		{name: "restart", args: "ldirectord.cf restart", difference: "restart", ours: parts{"log": adopts}},
		{name: "status after SIGKILL", before: kill, args: "ldirectord.cf status"},
		{name: "start after SIGKILL", args: "ldirectord.cf start"},
		{
			name: "status with an error", before: func(f *ldFarm) { f.put(defaultCF, good+"\tcolour=blue\n"); time.Sleep(4 * time.Second) },
			args: "ldirectord.cf status", difference: "error in the file",
			ours: parts{"status": "^0$", "stderr": failed + ".*is running with pid: PID\n$", "log": `Error \[PID\] .* line 11: `},
		},
		{
			name: "stop with an error", args: "ldirectord.cf stop", difference: "error in the file",
			ours: parts{"status": "^0$", "stderr": failed + "$", "log": "Purged virtual server", "table": "^$"},
		},
	}
}

var (
	ldLogLine = regexp.MustCompile(`^\[\w{3} \w{3} [ \d]\d \d\d:\d\d:\d\d \d{4}\|(ldirectord|\w+\.cf)\|\d+\] (.*)\n$`)
	ldPID     = regexp.MustCompile(`(pid: |Error \[)\d+`)

	// ldOneSided are the log lines that only one of the programs writes, in many steps.
	ldOneSided = map[string]*regexp.Regexp{
		"calls in the log": regexp.MustCompile(`^(Invoking |Exiting |ldirectord for |ldirectord stale |Config file )`),
		"counted failures": regexp.MustCompile(`^(Resetting soft failure count|Soft failure)`),
		"reasons":          regexp.MustCompile(`^ipvsd: `),
	}
)

// runLdSteps returns the parts of the result of each step, and adds the names of one-sided lines to seen.
func runLdSteps(t *testing.T, original bool, seen map[string]bool) (results []map[string]string) {
	f := newLdFarm(t)
	program, logged := f.ours, 0
	if original {
		program = originalLdirectord
	}
	for _, step := range ldSteps() {
		var status int
		var stdout, stderr string
		if step.before != nil {
			step.before(f)
		}
		if step.args != "" {
			status, stdout, stderr = f.call(append([]string{program}, strings.Fields(step.args)...)...)
		}
		time.Sleep(5 * time.Second)
		log := f.read(defaultLdLog)
		var lines []string
		for line := range strings.Lines(log[logged:]) {
			m := ldLogLine.FindStringSubmatch(line)
			if m == nil {
				lines = append(lines, "without the prefix: "+line)
				continue
			}
			lines = append(lines, m[2])
			for name, pattern := range ldOneSided {
				if pattern.MatchString(m[2]) {
					lines, seen[name] = lines[:len(lines)-1], true
				}
			}
		}
		logged = len(log)
		result := map[string]string{
			"status": fmt.Sprint(status), "stdout": stdout, "stderr": stderr,
			"log":   strings.Join(slices.Sorted(slices.Values(lines)), "\n"),
			"table": strings.Join(slices.Sorted(slices.Values(strings.Split(f.Table(), "\n"))), "\n"),
		}
		for part, text := range result {
			result[part] = ldPID.ReplaceAllString(text, "${1}PID")
		}
		results = append(results, result)
	}
	if m := regexp.MustCompile(`\|(\d+)\] Error `).FindStringSubmatch(f.read(defaultLdLog)); original && m != nil {
		f.put("/run/ldirectord.ldirectord.cf.pid", m[1]) // it has lost its pid file, and must end with the test
	}
	return results
}

// TestLdirectordComparison makes the same calls to Debian's ldirectord and to ours. The differences in exit status,
// output, log and table are exactly those of the first table in the section "Differences" of docs/ldirectord.md.
func TestLdirectordComparison(t *testing.T) {
	var theirs, ours []map[string]string
	seen := map[string]bool{}
	if !t.Run("original", func(t *testing.T) { theirs = runLdSteps(t, true, seen) }) ||
		!t.Run("ours", func(t *testing.T) { ours = runLdSteps(t, false, seen) }) {
		return
	}
	for i, step := range ldSteps() {
		for part, got := range ours[i] {
			want := theirs[i][part]
			switch pattern, differs := step.ours[part]; {
			case !differs && got != want:
				t.Errorf("%s: %s is\n%s\nand that of the original\n%s", step.name, part, got, want)
			case differs && (got == want || !regexp.MustCompile(pattern).MatchString(got)):
				t.Errorf("%s: %s is\n%s\nand must match %s and differ from that of the original\n%s", step.name, part, got, pattern, want)
			case differs:
				seen[step.difference] = true
			}
		}
	}
	page, err := os.ReadFile("../../../docs/ldirectord.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "\n| difference | ldirectord | ipvsd |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	var listed []string
	for _, m := range regexp.MustCompile(`(?m)^\| (.+?) \|`).FindAllStringSubmatch(table, -1) {
		listed = append(listed, m[1])
	}
	if slices.Sort(listed); !slices.Equal(listed, slices.Sorted(maps.Keys(seen))) {
		t.Errorf("the page lists %q, the test found %q", listed, slices.Sorted(maps.Keys(seen)))
	}
}
