package scenario

import (
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// restartTogether restarts directors as systemctl does. between runs while none of them has a process.
func restartTogether(between func(), lbs ...*lb) {
	for _, l := range lbs {
		l.proc.Signal(syscall.SIGUSR2)
	}
	for _, l := range lbs {
		if err := l.proc.Wait(15 * time.Second); err != nil {
			l.t.Fatalf("%s: restart: %v", l.name, err)
		}
	}
	if between != nil {
		between()
	}
	for _, l := range lbs {
		l.start(mustRead(l.t, l.config()))
	}
}

// The new process of the standby never hears the holder, so only its state file tells it how long to wait.
func TestDeathWhileStandbyRestarts(t *testing.T) {
	c := newCluster(t, 3)
	c.startAll("")
	time.Sleep(5 * time.Second)
	restartTogether(c.lbs[0].die, c.lbs[2])
	began := time.Now()
	lab.Eventually(t, "another director has the VIP", func() bool { return c.lbs[1].hasVIP() || c.lbs[2].hasVIP() })
	if got, want := time.Since(began), 1500*time.Millisecond; got > want {
		t.Errorf("no holder for %v after the start, want at most %v", got, want)
	}
}
