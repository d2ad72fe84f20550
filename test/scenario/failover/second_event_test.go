package failover

import (
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// restartTogether restarts directors as systemctl does. between runs while none of them has a process.
func restartTogether(between func(), lbs ...*farm.Director) {
	for _, l := range lbs {
		l.Proc.Signal(syscall.SIGUSR2)
	}
	for _, l := range lbs {
		l.AwaitExit(15 * time.Second)
	}
	if between != nil {
		between()
	}
	for _, l := range lbs {
		l.Launch()
	}
}

// The new process of the standby receives no advert from the holder, so it reads the length of its wait from the state file.
func TestDeathWhileStandbyRestarts(t *testing.T) {
	c := farm.NewCluster(t, 3)
	c.StartAll("")
	time.Sleep(5 * time.Second)
	restartTogether(c.Directors[0].PowerOff, c.Directors[2])
	began := time.Now()
	lab.Eventually(t, "another director has the VIP", func() bool { return c.Directors[1].HoldsVIP() || c.Directors[2].HoldsVIP() })
	if got, want := time.Since(began), 1500*time.Millisecond; got > want {
		t.Errorf("no holder for %v after the start, want at most %v", got, want)
	}
}

// duringFailover runs "ipvsd failover" under traffic, and event when lb2 has the VIP. The command must fail and leave it on lb1.
func (s *site) duringFailover(on *farm.Director, event func()) {
	s.T.Helper()
	load := s.Client.Load(siteURL, lab.Every(50*time.Millisecond))
	defer load.Stop()
	exit := make(chan int, 1)
	go func() {
		out, code := on.Try("failover")
		s.T.Log(out)
		exit <- code
	}()
	lab.Eventually(s.T, "lb2 has the VIP", func() bool { return s.has(s.two) })
	event()
	if got := <-exit; got != 1 {
		s.T.Errorf("exit status: got %d, want 1", got)
	}
	time.Sleep(10 * time.Second)
	s.expectHolder("after the command", s.one)
}

func TestSecondEventDuringFailover(t *testing.T) {
	s := newSite(t, "dr")
	s.pair("", "")
	undo := scenario.FilterInSwitch(s.two.Host, siteVIP)
	t.Log("the source restarts")
	s.duringFailover(s.two, func() { restartTogether(nil, s.one) })
	t.Log("the target restarts")
	s.duringFailover(s.one, func() { restartTogether(nil, s.two) })
	t.Log("the source restarts, and a hook delays the verdict")
	s.one.Reload(s.file(s.one, "hooks.active = [\"/bin/true\"]"))
	s.duringFailover(s.one, func() { restartTogether(nil, s.one) })
	undo()
	t.Log("the target stops")
	s.duringFailover(s.one, s.two.Stop)
}
