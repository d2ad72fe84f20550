package ordinary

import (
	"slices"
	"syscall"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// pastChores make up a history. Unlike chores, they begin and end with any director as the holder.
var pastChores = []chore{
	{name: "failover", do: func(f *testFarm) { f.holder().Must("failover") }},
	{name: "upgrade", do: upgrade},
	{name: "restart", do: restartInTurn},
	{name: "restart-together", do: restartTogether},
	{name: "restart-during-failover", do: restartDuringFailover},
	{name: "reboot", do: func(f *testFarm) {
		d := f.holder()
		d.StopWith(syscall.SIGTERM, stopLimit)
		d.Host.ForgetIPVS()
		d.startAndJoin()
	}},
	{name: "crash", do: func(f *testFarm) {
		d := f.holder()
		d.PowerOff()
		time.Sleep(3 * time.Second)
		d.Host.Heal()
		d.startAndJoin()
	}},
	{name: "blink", do: blink},
	{name: "failed-track", do: func(f *testFarm) {
		d := f.holder()
		sh(d.Host, "ip link set uplink down")
		lab.Within(f.t, 15*time.Second, "the VIP leaves "+d.Name, func() bool { return f.holder() != d })
		sh(d.Host, "ip link set uplink up")
	}},
	{name: "replace-director", do: replaceDirector},
	{name: "restore-standby", do: restoreStandby},
	{name: "add-server", needs: realServers, do: func(f *testFarm) { f.useServers(0, 1, 2) }},
	{name: "drain", needs: realServers, do: drain},
}

// holder waits until one director has the VIP.
func (f *testFarm) holder() *director {
	f.t.Helper()
	lab.Within(f.t, 15*time.Second, "one director has the VIP", func() bool {
		f.active = f.holders(f.vip)
		return len(f.active) == 1
	})
	return f.active[0]
}

func (f *testFarm) lastStandby() *director {
	last := len(f.directors) - 1
	if f.directors[last] == f.holder() {
		last--
	}
	return f.directors[last]
}

// startAndJoin waits for a status without problems, as the manual tells an operator to.
func (d *director) startAndJoin() {
	d.Launch()
	time.Sleep(3 * time.Second)
	d.farm.expectCleanStatus()
}

// upgrade runs the commands of the package on each director.
func upgrade(f *testFarm) {
	for _, d := range slices.Backward(f.directors) {
		if d != f.holder() {
			d.restart()
			continue
		}
		_, code := d.Try("failover", "--lossless")
		d.restart()
		if code == 0 {
			_, _ = d.Try("failover", "--unpin")
		}
	}
}

func restartDuringFailover(f *testFarm) {
	d := f.holder()
	command := d.Host.Start(d.Argv("failover")...)
	time.Sleep(300 * time.Millisecond)
	d.restart()
	lab.Eventually(f.t, "the command has ended", func() bool { return !command.Running() })
}

func blink(f *testFarm) {
	for _, d := range f.directors {
		d.Host.Cut()
	}
	time.Sleep(300 * time.Millisecond)
	for _, d := range f.directors {
		d.Host.Heal()
	}
	time.Sleep(5 * time.Second) // until a standby may be chosen again
}

// replaceDirector replaces a dead standby by a machine with another name and address.
func replaceDirector(f *testFarm) {
	dead := f.lastStandby()
	dead.PowerOff()
	time.Sleep(2 * time.Second)
	next := f.newDirector(dead.priority)
	f.directors[slices.Index(f.directors, dead)] = next
	for _, d := range f.directors {
		d.configure()
		if d != next {
			d.Must("apply")
		}
	}
	next.startAndJoin()
}

// restoreStandby starts a director with its state from before a failover and back, and with the present file.
func restoreStandby(f *testFarm) {
	holder, d := f.holder(), f.lastStandby()
	d.StopWith(syscall.SIGTERM, stopLimit)
	sh(d.Host, "cp -a %s %[1]s.backup", d.StateDir())
	d.startAndJoin()
	for _, to := range []*director{d, holder} {
		if f.holder() != to {
			d.Must("failover", "--to", to.Name)
		}
	}
	d.StopWith(syscall.SIGTERM, stopLimit)
	d.Host.ForgetIPVS()
	sh(d.Host, "rm -r %s; mv %[1]s.backup %[1]s", d.StateDir())
	d.startAndJoin()
}
