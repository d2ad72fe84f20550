package instance

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func FuzzParsePID(f *testing.F) {
	for _, text := range []string{"", "123\n", " 7 \r\n8", "-1\n", "stale\n", "4294967295", "99999999999999999999"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		pid := parsePID(text)
		if pid < 0 || pid > math.MaxInt32 {
			t.Fatalf("%q gives %d, which kill(2) takes for many processes", text, pid)
		}
		if pid != 0 && !strings.HasPrefix(strings.TrimLeft(strings.TrimSpace(text), "0"), strconv.Itoa(pid)) {
			t.Fatalf("%q gives %d", text, pid)
		}
	})
}

func FuzzCommandLine(f *testing.F) {
	for _, line := range []string{"", "/usr/bin/perl -w /usr/sbin/ldirectord start ", "ldirectord -d -- web.cf restart", "ldirectord start stop", " "} {
		f.Add(strings.ReplaceAll(line, " ", "\x00"))
	}
	f.Fuzz(func(t *testing.T, line string) {
		p := Process{PID: -1, args: parseCommandLine(line)}
		file, action := p.command()
		if action != "" && !slices.Contains(Actions, action) {
			t.Fatalf("%q has the action %q", line, action)
		}
		if file != "" && !slices.Contains(p.args, file) {
			t.Fatalf("%q has the file %q", line, file)
		}
		if p.isDaemon() && !strings.Contains(line, Program) {
			t.Fatalf("%q is a daemon", line)
		}
	})
}

// FuzzStatusField: a user chooses the name of a process, in which the kernel escapes only line breaks and backslashes.
func FuzzStatusField(f *testing.F) {
	f.Add("Uid:\t0\t0\t0\t0")
	f.Add("\nUid:\t0\t0\t0\t0\n")
	f.Fuzz(func(t *testing.T, name string) {
		const ids = "1000\t0\t0\t0"
		status := "Name:\t" + strings.ReplaceAll(name, "\n", `\n`) + "\nPPid:\t1\nUid:\t" + ids + "\nGid:\t0\t0\t0\t0\n"
		if got := statusField(status, "Uid"); got != ids {
			t.Fatalf("with the name %q, the IDs are %q", name, got)
		}
	})
}
