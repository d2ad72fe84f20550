package reload

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	newVIP     = "192.168.0.200"
	newVIPText = "[[vip]]\naddress = \"" + newVIP + "\"\n"
)

// tryOnPair starts a pair, and begins a trial on both that removes a real server and adds more.
func tryOnPair(t *testing.T, keys, more, limit string) (active, standby *farm.Director) {
	c := farm.NewCluster(t, 2)
	c.StartAll(keys)
	active, standby = c.Directors[0], c.Directors[1]
	standby.AwaitState("web", scenario.Web1+":80", status.StateUp)
	active.Write(withoutSecond(c.File(0, keys)) + more)
	active.Must("apply", "--all", "--confirm", limit)
	return active, standby
}

// silence drops all packets of a director, whose link stays up.
func silence(d *farm.Director) (heal func()) {
	d.Host.LossIn(100)
	d.Host.LossOut(100)
	return func() { d.Host.LossIn(0); d.Host.LossOut(0) }
}

// mute drops the packets that a director sends. It still hears the other one.
func mute(d *farm.Director) (heal func()) {
	d.Host.LossOut(100)
	return func() { d.Host.LossOut(0) }
}

// outlastsCut cuts the standby off for longer than any failure needs to end a trial, and wants the trial to go on.
func outlastsCut(active, standby *farm.Director, cut func(*farm.Director) func(), takesVIP bool) {
	t := active.T
	t.Helper()
	heal := cut(standby)
	time.Sleep(10 * time.Second)
	if got := standby.HoldsVIP(); got != takesVIP {
		t.Errorf("the standby has the VIP: %v, want %v", got, takesVIP)
	}
	heal()
	standby.AwaitState("web", scenario.Web1+":80", status.StateUp)
	time.Sleep(2 * time.Second) // the directors compare their files each second
	for _, d := range []*farm.Director{active, standby} {
		if c := d.Status().Config; c.Trial == nil {
			t.Fatalf("%s has rolled back: %s", d.Name, c.Error)
		}
	}
}

// TestCutStandbyTakesVIPInTrial: without a witness, a standby that hears nothing takes the VIP, and all its checks fail.
func TestCutStandbyTakesVIPInTrial(t *testing.T) {
	active, standby := tryOnPair(t, "", newVIPText, "1h")
	outlastsCut(active, standby, silence, true)
	active.Must("confirm")
}

// TestCutStandbyInTrialOfAddresses: a standby that is cut off sees no holder of the addresses.
func TestCutStandbyInTrialOfAddresses(t *testing.T) {
	active, standby := tryOnPair(t, farm.Witnessed, newVIPText, "1h")
	outlastsCut(active, standby, silence, false)
	active.Must("confirm")
	if !active.Holds(newVIP) {
		t.Error("the active director lacks the new VIP")
	}
}

// TestMuteStandbyInTrial: it knows the holder, but all its checks fail.
func TestMuteStandbyInTrial(t *testing.T) {
	active, standby := tryOnPair(t, farm.Witnessed, "", "1h")
	outlastsCut(active, standby, mute, false)
	active.Must("confirm")
}

// TestCutStandbyMissesConfirmation: it rolls back at the deadline, and then learns that the other one has kept the file.
func TestCutStandbyMissesConfirmation(t *testing.T) {
	active, standby := tryOnPair(t, farm.Witnessed, newVIPText, "15s")
	standby.Host.Cut()
	time.Sleep(8 * time.Second)
	if standby.Status().Config.Trial == nil {
		t.Fatal("the standby has rolled back before the deadline")
	}
	active.Must("confirm")
	hasNewFile := func() bool { return strings.Contains(farm.ReadFile(t, standby.Config()), newVIP) }
	lab.Eventually(t, "the standby rolls back", func() bool { return !hasNewFile() })
	standby.Host.Heal()
	lab.Eventually(t, "the standby follows", func() bool { return hasNewFile() && standby.Status().Config.Trial == nil })
}

// TestTrialOfRouteThatCutsOff: the other director is dead, and the route of a VIP hides the real server. The checks
// of the previous file fail, too, but that is no sign of a cut.
func TestTrialOfRouteThatCutsOff(t *testing.T) {
	active, standby := tryOnPair(t, farm.Witnessed, "", "1h")
	standby.PowerOff()
	time.Sleep(3 * time.Second)
	active.Write(farm.ReadFile(t, active.Config()) + newVIPText + `routes = ["192.168.0.101/32 via 192.168.0.250"]` + "\n")
	active.Must("apply")
	active.Await("the trial is rolled back", func(s status.Status) bool { return s.Config.Trial == nil })
	active.AwaitState("web", scenario.Web1+":80", status.StateUp)
}
