package cluster

import (
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func TestLossStandard(t *testing.T) {
	sufferLoss(t, 2, farm.Witnessed, core.PacketLoss)
}

func TestLossFast(t *testing.T) {
	sufferLoss(t, 2, farm.Witnessed+"\nprofile = \"fast\"", core.PacketLoss)
}

func TestLossMajority(t *testing.T) {
	sufferLoss(t, 3, "", core.LateConfirmations)
}

// sufferLoss loses 20 % of the packets of each director, and stops the active process for
// 100 ms again and again. The address must stay, and the directors must report what they
// notice. At the end the active machine dies. `make soak-loss` runs it for an hour.
func sufferLoss(t *testing.T, directors int, settings string, note core.Code) {
	tr := scenario.NewTrial(farm.NewCluster(t, directors))
	tr.StartWith(func(i int) string { // with frequent checks, the loss would fill the log
		return strings.ReplaceAll(tr.File(i, settings), `"500ms"`, `"30s"`)
	})
	active := tr.Directors[0]
	before := active.Group("default")
	for _, l := range tr.Directors {
		l.Host.LossOut(20)
	}
	pause := func() {
		time.Sleep(time.Second + rand.N(100*time.Millisecond))
		active.Proc.Signal(syscall.SIGSTOP)
		time.Sleep(100 * time.Millisecond)
		active.Proc.Signal(syscall.SIGCONT)
	}
	for began := time.Now(); time.Since(began).Minutes() < *scenario.LossMinutes; {
		pause()
	}
	tr.Await("the active director reports "+string(note), func() bool {
		pause()
		return strings.Contains(active.Proc.Output(), "code="+string(note))
	})
	if after := active.Group("default"); after.Term != before.Term || !after.Since.Equal(before.Since) {
		t.Fatalf("the address moved: %+v, before: %+v", after, before)
	}

	died := time.Now()
	active.PowerOff()
	lab.Within(t, 5*time.Second, "a takeover", func() bool { return slices.ContainsFunc(tr.Directors[1:], (*farm.Director).HoldsVIP) })
	t.Logf("no false takeover in %v minutes; a real one after %v", *scenario.LossMinutes, time.Since(died))
	for _, l := range tr.Directors[1:] {
		l.Host.LossOut(0)
	}
	tr.Await("clients are served", func() bool {
		_, err := tr.Client.Get("http://"+farm.VIP4+"/", time.Second)
		return err == nil
	})
}
