package inplace

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestKeepalived(t *testing.T) { switchAndGoBack(t, setup{old: keepalived}) }

func TestKeepalivedIPv6(t *testing.T) { switchAndGoBack(t, setup{old: keepalived, ipv6: true}) }

func TestKeepalivedNAT(t *testing.T) {
	switchAndGoBack(t, setup{old: keepalived, nat: true, syncDaemon: true})
}

func TestKeepalivedSingle(t *testing.T) { switchAndGoBack(t, setup{old: keepalived, single: true}) }

func TestKeepalivedUnit(t *testing.T) { switchAndGoBack(t, setup{old: keepalived, unit: true}) }

func TestKeepalivedDropIn(t *testing.T) {
	switchAndGoBack(t, setup{old: keepalived, unit: true, dropIn: true})
}

func TestKeepalivedHalfWay(t *testing.T) {
	switchAndGoBack(t, setup{old: keepalived, skip: []int{5, 6}})
}

func TestKeepalivedBackAfterTrial(t *testing.T) {
	switchAndGoBack(t, setup{old: keepalived, skip: []int{3, 4, 5, 6, 7, 8}})
}

func TestKeepalivedBackAfterKill(t *testing.T) {
	switchAndGoBack(t, setup{old: keepalived, ipv6: true, skip: []int{4, 5, 6}})
}

func TestHeartbeatBackAfterKill(t *testing.T) {
	switchAndGoBack(t, setup{old: heartbeat, skip: []int{4, 5, 6}})
}

func TestPacemakerBackAfterKill(t *testing.T) {
	switchAndGoBack(t, setup{old: pacemaker, skip: []int{4, 5, 6}})
}

func TestHeartbeat(t *testing.T) { switchAndGoBack(t, setup{old: heartbeat}) }

func TestHeartbeatDropIn(t *testing.T) {
	switchAndGoBack(t, setup{old: heartbeat, dropIn: true, nat: true, addressLast: true})
}

func TestPacemaker(t *testing.T) { switchAndGoBack(t, setup{old: pacemaker, addressLast: true}) }

func TestPacemakerDropIn(t *testing.T) {
	switchAndGoBack(t, setup{old: pacemaker, dropIn: true, nat: true})
}

// pause is the operator's time between two steps. It is longer than the lifetime of a VIP in a cluster.
const pause = 5 * time.Second

// switchAndGoBack takes all steps of the page while clients use the farm.
func switchAndGoBack(t *testing.T, s setup) {
	f := newFarm(t, s)
	c := f.startClients()
	c.watchSteps(1, 9)
	f.wantOldProgramBack(c)
}

// watchSteps takes some steps of the page, and ends the test at the first loss.
func (c *clients) watchSteps(first, last int) {
	for _, step := range c.farm.steps() {
		if step.number < first || step.number > last {
			continue
		}
		step.do()
		c.openIdle()
		time.Sleep(pause)
		c.wantUnharmed(fmt.Sprint("after step ", step.number))
	}
}

func (f *farm) wantOldProgramBack(c *clients) {
	for _, d := range f.directors {
		d.sh("ipvsd clean") // as removing the package does
	}
	time.Sleep(pause)
	c.stop()
	f.wantOldProgramOnly()
	f.wantOldChecks()
	f.wantOldFailover()
}

func (f *farm) wantOldProgramOnly() {
	f.awaitOnlyHolder(f.lb1)
	for _, d := range f.directors {
		if out, _ := d.try("systemctl is-enabled ipvsd || systemctl is-active ipvsd"); out != "disabled\ninactive\n" {
			f.t.Errorf("%s: ipvsd is %q, want disabled and inactive", d.name, out)
		}
		if out := d.Run("ip", "-o", "address"); strings.Contains(out, "dynamic") || strings.Contains(out, "7760240") {
			f.t.Errorf("%s has an address with ipvsd's lifetime or mark:\n%s", d.name, out)
		}
		if out := d.Run("ipvsadm", "-L", "--daemon"); strings.Contains(out, "mcast=lo") || (out != "") != f.syncDaemon {
			f.t.Errorf("%s: want only the old program's sync daemons, got:\n%s", d.name, out)
		}
	}
}

func (f *farm) wantOldChecks() {
	if f.proxy {
		return
	}
	f.webs[1].Close()
	f.await(f.old.name+" takes the dead server out", func() bool { return !f.lb1.uses(f.realServers()[1], webPort) })
	f.webs[1].Reopen()
	f.awaitOnlyHolder(f.lb1)
}

func (f *farm) wantOldFailover() {
	if f.single {
		return
	}
	f.lb1.powerOff()
	f.await("lb2 takes over", func() bool { return f.serves(f.lb2) })
}
