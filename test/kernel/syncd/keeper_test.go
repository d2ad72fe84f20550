package syncd

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestForeignHand: what another program stops or replaces is put right at the
// next comparison.
func TestForeignHand(t *testing.T) {
	h := lab.New(t).Host("director", "192.0.2.11/24")
	want := onLoopback(3)
	p := start(t, h, want)
	mustRun(t, h, p, want, 5*time.Second)
	h.Run("ipvsadm", "--stop-daemon", "master")
	h.Run("ipvsadm", "--stop-daemon", "backup")
	h.Run("ipvsadm", "--start-daemon", "backup", "--mcast-interface", "eth0", "--syncid", "9")
	mustRun(t, h, p, want, 15*time.Second)
	for _, part := range []string{"runs as backup --mcast-interface eth0 --syncid 9", "--start-daemon master --mcast-interface lo --syncid 3"} {
		lab.Eventually(t, part, func() bool { return strings.Contains(p.Output(), part) })
	}
}

// last is the last status that a director told.
func last(p *lab.Proc) string {
	out := p.Output()
	i := strings.LastIndex(out, "status ")
	return out[max(i, 0):]
}

// TestBackupOnly: where it may not be cleared there is no backup, so that the
// director goes on serving.
func TestBackupOnly(t *testing.T) {
	p := newPair(t, "rr")
	p.dirs[0].SetSysctl("net.ipv4.vs.backup_only", "1")
	want := onLoopback(8)
	proc := start(t, p.dirs[0], want)
	lab.Eventually(t, "a master", func() bool { return len(daemons(t, p.dirs[0])) == 1 })
	lab.Eventually(t, "the problem", func() bool {
		return strings.Contains(last(proc), "net.ipv4.vs.backup_only is 1")
	})
	if r := p.client.Hold("tcp", echo).Stop(); r.Answered == 0 {
		t.Errorf("the director doesn't serve: %v", r)
	}
	// The reason for all this.
	p.dirs[0].Run("ipvsadm", "--start-daemon", "backup", "--mcast-interface", "eth0", "--syncid", "8")
	if c, err := p.client.Dial("tcp", echo, time.Second); err == nil {
		c.Close()
		t.Error("with both daemons and backup_only the director serves all the same")
	}
	lab.Eventually(t, "the backup is stopped", func() bool { return len(daemons(t, p.dirs[0])) == 1 })
	p.dirs[0].SetSysctl("net.ipv4.vs.backup_only", "0")
	mustRun(t, p.dirs[0], proc, want, 15*time.Second)
}
