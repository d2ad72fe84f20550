package cluster

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestClusterFaults hurts one cluster in many ways, each time until it is whole
// again.
func TestClusterFaults(t *testing.T) {
	tr := startTwo(t, farm.Witnessed)
	home := map[string]string{"default": "loadb1"}
	unmoved(tr)
	arrange(tr, "nobody moved", home)
	returns(tr)
	arrange(tr, "both are back", home)
	split(tr)
	tr.End()
}

// returns freezes the active director for 10 s and kills the next one with -9:
// who comes back never takes the address back, and never holds it beside the
// other.
func returns(tr *scenario.Trial) {
	t := tr.T
	one, two := tr.Directors[0], tr.Directors[1]

	one.Proc.Signal(syscall.SIGSTOP)
	frozen := time.Now()
	lab.Eventually(t, "loadb2 holds the address of the frozen one", func() bool { return two.HoldsVIP() && !one.HoldsVIP() })
	time.Sleep(10*time.Second - time.Since(frozen))
	one.Proc.Signal(syscall.SIGCONT)
	if d := tr.Both(tr.Places[0], 3*time.Second); d > time.Second {
		t.Errorf("after it went on, both held the address for %v", d)
	}
	tr.Whole("frozen for 10 s", "loadb2", core.HolderDead)
	tr.Because("frozen for 10 s", one, "default", core.LeaseLapsed, core.Refuted)
	tr.Logged(one, "code="+string(core.LeaseLapsed))

	two.Proc.Kill()
	tr.Whole("killed", "loadb1", core.HolderDead)
	two.Start(tr.File(1, farm.Witnessed))
	tr.Whole("started again", "loadb1", core.HolderDead)
	tr.Because("started again", two, "default", core.HolderKnown, core.Recovered, core.Refuted)
}

// unmoved does what mustn't move the address: a wrong clock, packets lost one
// way and now and then, a busy processor.
func unmoved(tr *scenario.Trial) {
	t := tr.T
	one := tr.Directors[0]

	// All hosts of the lab have one clock. Where it is the machine's own, it
	// isn't ours to set.
	if os.Getenv("IPVSD_LAB_INSIDE") == "uml" {
		for _, step := range []time.Duration{time.Hour, -2 * time.Hour, time.Hour} {
			tr.Steady("the clock steps by "+step.String(), func() {
				stepClock(t, step)
				time.Sleep(2 * time.Second)
			})
		}
	}

	// The other way is in TestClusterPartition.
	tr.Steady("the active director receives nothing from the standby", func() {
		one.Host.Run("iptables", "-I", "INPUT", "-s", "192.168.0.112", "-j", "DROP")
		time.Sleep(5 * time.Second)
		one.Host.Run("iptables", "-F", "INPUT")
	})

	// A director whose checks fail for seconds hands over, and rightly so.
	checkEvery := func(interval string) {
		for i, l := range tr.Directors {
			l.Reload(strings.Replace(tr.File(i, farm.Witnessed), `interval = "500ms"`, `interval = "`+interval+`"`, 1))
		}
	}
	tr.Steady("a fifth of all packets is lost", func() {
		checkEvery("1m")
		defer checkEvery("500ms")
		one.Host.LossIn(20)
		one.Host.LossOut(20)
		time.Sleep(20 * time.Second)
		one.Host.LossIn(0)
		one.Host.LossOut(0)
	})

	tr.Steady("the processor is busy", func() {
		var loops []*lab.Proc
		for range 4 {
			loops = append(loops, one.Host.Start("sh", "-c", "while :; do :; done"))
		}
		time.Sleep(2 * time.Second)
		for _, p := range loops {
			p.Kill()
		}
	})
}

// stepClock sets the lab kernel's clock, as `date -s` does.
func stepClock(t *testing.T, by time.Duration) {
	t.Helper()
	var now unix.Timespec
	err := unix.ClockGettime(unix.CLOCK_REALTIME, &now)
	if err == nil {
		now = unix.NsecToTimespec(now.Nano() + by.Nanoseconds())
		err = unix.ClockSettime(unix.CLOCK_REALTIME, &now)
	}
	if err != nil {
		t.Fatalf("step the clock by %v: %v", by, err)
	}
}

// split cuts two directors apart completely, each on its side, as the policies
// have it (cluster/core/testdata/partitions.md).
func split(tr *scenario.Trial) {
	t := tr.T
	one, two := tr.Directors[0], tr.Directors[1]
	vip := tr.Places[0]
	// Frames are lost and the carrier stays: a cable that is pulled is a fault
	// that its owner sees.
	cut := func(l *farm.Director) { l.Host.LossIn(100); l.Host.LossOut(100) }
	heal := func(l *farm.Director) time.Time { l.Host.LossIn(0); l.Host.LossOut(0); return time.Now() }
	healed := func(what string, from time.Time) {
		t.Helper()
		lab.Eventually(t, what+": one holder", func() bool { return vip.IsOn(one) != vip.IsOn(two) })
		t.Logf("%s: one holder %v after healing", what, time.Since(from).Round(10*time.Millisecond))
	}

	// A standby without witness doesn't rise.
	tr.Steady("the standby is cut off", func() {
		cut(two)
		time.Sleep(5 * time.Second)
		if two.HoldsVIP() {
			t.Error("the standby that was cut off took the address")
		}
		heal(two)
		time.Sleep(2 * time.Second)
	})
	tr.Logged(two, "this director keeps its role for now", "code="+string(core.NoWitness))

	// The other one, which has the witness, takes over. The active one doesn't
	// give up: it can't know that somebody else serves.
	cut(one)
	lab.Eventually(t, "loadb2 takes over", two.HoldsVIP)
	time.Sleep(2 * time.Second)
	if !one.HoldsVIP() {
		t.Error("the active one that was cut off gave up, which the policy doesn't say")
	}
	healed("the active one was cut off", heal(one))
	tr.Whole("the active one was cut off", "loadb2", core.HolderDead)
	tr.Because("the active one was cut off", one, "default", core.HigherTerm, core.OtherHealthy, core.Refuted)

	// The adverts of a director that receives nothing must not keep the address there.
	two.Host.LossIn(100)
	lab.Within(t, 3*time.Second, "loadb1 takes over", one.HoldsVIP)
	tr.Served("the active one receives nothing")
	tr.Logged(one, "cluster issue detected", "code="+string(core.PeerReceivesNothing))
	healed("the active one received nothing", heal(two))
	tr.Whole("the active one received nothing", "loadb1", core.HolderDead)

	// Without a quorum both hold it, whoever is cut off.
	const none = `quorum = "none"`
	for i, l := range tr.Directors {
		l.Reload(tr.File(i, none))
	}
	cut(one)
	lab.Eventually(t, "both hold it", func() bool { return one.HoldsVIP() && two.HoldsVIP() })
	time.Sleep(time.Second)
	healed(`quorum = "none"`, heal(one))
	holder := "loadb2"
	if one.HoldsVIP() {
		holder = "loadb1"
	}
	tr.Whole(`quorum = "none"`, holder, core.HolderDead)
}
