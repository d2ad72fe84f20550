package migration

import (
	"strings"
	"testing"
	"time"
)

// TestLdirectordHashOrder: when the start returns, sh has the healthy real servers in the order of the file, and no other.
func TestLdirectordHashOrder(t *testing.T) {
	const (
		silent, refusing = "192.168.0.109:80", "192.168.0.101:81"
		reals            = "\treal=192.168.0.102:80 gate 2\n\treal=" + silent + " gate\n\treal=" + refusing + " masq\n\treal=192.168.0.101:80 gate\n"
	)
	f := newLdFarm(t)
	f.put(defaultCF, "checktimeout=5\nvirtual=192.168.0.105:80\n"+reals+"\tscheduler=sh\n\tchecktype=connect\n")
	f.want(0, "ldirectord start")
	var order []string
	for line := range strings.Lines(f.read("/proc/thread-self/net/ip_vs")) {
		if words := strings.Fields(line); words[0] == "->" && words[1] != "RemoteAddress:Port" {
			order = append(order, words[1])
		}
	}
	if got, want := strings.Join(order, " "), "C0A80065:0050 C0A80066:0050"; got != want { // the newest is first
		t.Errorf("the kernel lists %q, want %q", got, want)
	}
	time.Sleep(10 * time.Second)
	log := f.read(defaultLdLog)
	for text, want := range map[string]int{"Added real server": 2, "Deleted real server: " + silent: 1, "Deleted real server: " + refusing: 1} {
		if got := strings.Count(log, text); got != want {
			t.Errorf("the log has %q %d times, want %d", text, got, want)
		}
	}
}
